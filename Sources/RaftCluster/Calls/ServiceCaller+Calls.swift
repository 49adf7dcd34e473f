package import Raft

extension ServiceCaller {
  /// Sends a request once, and decodes the response.
  package func call<Request, Response>(
    _ call: ServiceCall<Request, Response>, with request: Request, at address: String,
    member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> Response {
    let bytes = try await self.call(
      call.name, [UInt8](message: request), at: address, member: member, within: limit)
    do { return try bytes.decoded() } catch { throw .malformed("\(error)") }
  }

  /// Asks all these servers at once; the results are in the same order.
  ///
  /// - Parameter own: The calling server with its handler, if it may be among them.
  package func ask<Request, Response>(
    _ call: ServiceCall<Request, Response>,
    of servers: [(id: NodeID?, address: String, request: Request)], within limit: Duration,
    own: (id: NodeID, respond: @Sendable (Request) async throws -> Response)? = nil
  ) async -> [Result<Response, TransportError>] {
    await withTaskGroup(of: (Int, Result<Response, TransportError>).self) { group in
      for (index, (id, address, request)) in servers.enumerated() {
        group.addTask {
          do {
            // Swift 6.3 can lose the index if a call is inside the returned tuple.
            let response =
              if let own, own.id == id { try await own.respond(request) } else {
                try await self.call(call, with: request, at: address, member: id, within: limit)
              }
            return (index, .success(response))
          } catch {
            return (index, .failure(error as? TransportError ?? .remote("\(error)")))
          }
        }
      }
      return await group.reduce(into: []) { $0.append($1) }.sorted { $0.0 < $1.0 }.map(\.1)
    }
  }
}

extension ClusterError {
  /// The error of a service call, which says whether that may have been delivered.
  ///
  /// - Parameter changesState: Whether the call has an effect if it was delivered.
  package init(_ error: TransportError, _ message: String, changesState: Bool = true) {
    switch error {
    case .unsupported: self.init(.unsupported, message)
    case .tooLarge: self.init(.tooLarge, message)
    case .unreachable: self.init(.unavailable, message)
    default: self.init(changesState ? .outcomeUnknown : .unavailable, message)
    }
  }
}
