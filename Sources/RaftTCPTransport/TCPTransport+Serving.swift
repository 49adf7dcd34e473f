public import Raft
internal import RaftCodec
internal import RaftConcurrency
package import RaftSockets

extension TCPTransport: ServerTransport, SharingTransport {
  /// Opens the port of a server, until ``close()``.
  ///
  /// - Throws: ``TCPTransportError`` if the port cannot be opened.
  public func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
    try await self.serve(endpoint, at: address) { _ in }
  }

  /// Opens the port of a server; `securing` adds details for the check of peers' certificates.
  package func serve(
    _ endpoint: ServerEndpoint, at address: String, securing: (inout SecuredServer) -> Void
  ) async throws -> String {
    func open(for node: some AnyRaftNode) async throws -> RaftPort {
      try await self.open(address, for: node.typed, groups: endpoint.groups, securing: securing) {
        try await endpoint.respond(to: $0)
      }
    }
    let port = try await open(for: endpoint.node)
    self.port.withLock { $0 = port }
    return port.address
  }

  package func sharedConnection(to member: Member) -> (any SharedConnection)? {
    self.frameConnection(to: member, as: .host)
  }
}

extension WireMessage {
  /// The frame with the handler's response to a service call.
  init(respondingTo request: ServiceRequest, by handler: ServiceRequest.Handler) async {
    do {
      self =
        try await handler(request).map(WireMessage.callReply)
        ?? .refusal(.unsupported("the call '\(request.name.prefix(100))'"))
    } catch RequestError.busy {
      self = .refusal(.overloaded)
    } catch {
      self = .refusal(.failed("\("\(error)".prefix(1000))"))
    }
  }
}
