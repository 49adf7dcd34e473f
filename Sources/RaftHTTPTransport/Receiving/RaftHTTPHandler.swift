public import Raft
public import RaftHTTP
internal import RaftJSON

/// Handles the requests of other servers at a node's raft port.
///
/// Create one for each node, and pass it to an HTTP server that accepts large bodies:
/// ```swift
/// let handler = RaftHTTPHandler(node)
/// let server = try await HTTPServer.bind(to: address, on: loop, .raftPort()) {
///   await handler.respond(to: $0)
/// }
/// ```
/// The response to a handled request has the status 200 and the body `{"Ok":…}`. Otherwise the body
/// is `{"Err":…}` with a `RequestError`, and the status is 421 if the message is for another node
/// or cluster (with a text if it is for an unknown group), 400 if it is malformed, 500 if the
/// reception of a snapshot failed, and 503 if the node is busy or does not run. Unknown paths get
/// 404, methods other than POST 405. No input can cause more than an error.
public struct RaftHTTPHandler: Sendable {
  private let endpoint: NodeEndpoint
  private let incoming: IncomingSnapshots
  private let group: UInt64

  /// Creates a handler.
  ///
  /// - Parameters:
  ///   - node: The node that handles the messages.
  ///   - group: The group that the messages to and from the node name; the same on all its servers.
  public init<Machine>(_ node: RaftNode<Machine>, group: UInt64 = 0) {
    self.endpoint = NodeEndpoint(of: node)
    self.incoming = IncomingSnapshots(install: self.endpoint.snapshot)
    self.group = group
    node.setGroup(group)
  }

  /// Handles a request; returns when the node has responded.
  public func respond(to request: HTTPRequest) async -> HTTPResponse {
    guard let route = RaftRoute(rawValue: String(request.path)) else {
      return .text("not found", .notFound)
    }
    guard request.method == .post else {
      return HTTPResponse(.methodNotAllowed, headers: ["Allow": "POST"])
    }
    do throws(MessageFault) {
      let contact = try Contact(request.headers)
      guard contact.group == self.group else {
        // Not 404, which means that the kind of message is unknown: the sender takes that for
        // consent to a pre-vote.
        return .text("there is no group \(contact.group) here", .misdirectedRequest)
      }
      // The body may have another format in a newer protocol: reject it instead of reading it.
      guard contact.protocolVersion <= Contact.currentProtocolVersion else {
        let rejection = ContactRefusal.unknownProtocol(
          version: contact.protocolVersion, newestKnown: Contact.currentProtocolVersion)
        return .failed(.refused(rejection))
      }
      if let objection = contact.rejectionReason(to: request.identity) {
        return .text("\(objection)\n", .forbidden)
      }
      return await self.respond(try RaftMessage(request.body, on: route, contact), contact)
    } catch {
      return .malformed(error)
    }
  }

  private func respond(_ message: RaftMessage, _ contact: Contact) async -> HTTPResponse {
    do throws(RequestError) {
      switch message {
      case .append(let request):
        let result = await withUnsafeContinuation {
          (continuation: UnsafeContinuation<Result<AppendResponse, RequestError>, Never>) in
          self.endpoint.append(request) { continuation.resume(returning: $0) }
        }
        let respond = AppendResponseShape(response: try result.get(), end: request.end)
        return .done(respond, headers: respond.headers)
      case .vote(let request):
        return .done(try await self.endpoint.vote(request, contact))
      case .preVote(let request):
        return .done(try await self.endpoint.preVote(request, contact))
      case .snapshot(let request):
        return .done(try await self.endpoint.snapshot(request))
      case .snapshotPiece(let piece):
        return .done(try await self.incoming.take(piece, contact))
      case .transferLeader(let request):
        return .done(try await self.endpoint.transfer(request, contact))
      case .readBarrier(let request):
        return .done(try await self.endpoint.readBarrier(request, contact))
      }
    } catch {
      return .failed(error)
    }
  }
}

extension HTTPResponse {
  fileprivate static func done(
    _ response: some JSONWritable, headers: HTTPHeaders = [:]
  ) -> HTTPResponse {
    var writer = JSONWriter()
    writer.variant("Ok", response)
    return .json(writer.finish(), .ok, headers)
  }

  fileprivate static func failed(_ error: RequestError) -> HTTPResponse {
    let status: HTTPStatus =
      switch error {
      case .refused: .misdirectedRequest
      case .malformed: .badRequest
      case .busy, .unavailable, .stopped: .serviceUnavailable
      case .interrupted: .internalServerError
      }
    var writer = JSONWriter()
    writer.variant("Err", error)
    return .json(writer.finish(), status)
  }

  fileprivate static func malformed(_ fault: MessageFault) -> HTTPResponse {
    var writer = JSONWriter()
    writer.object { writer in
      writer.member("Err") { $0.variant("Malformed", message: fault.reason) }
    }
    return .json(writer.finish(), fault.isTooLarge ? .contentTooLarge : .badRequest)
  }

  private static func json(
    _ body: [UInt8], _ status: HTTPStatus, _ headers: HTTPHeaders = [:]
  ) -> HTTPResponse {
    var headers = headers
    headers.append("Content-Type", "application/json")
    return HTTPResponse(status, headers: headers, body: body)
  }
}
