import RaftConcurrency

/// Handles the requests that the ``MessageTransport``s of other nodes send to one node.
///
/// Keep one for as long as the node runs, because it joins the pieces of each snapshot. It may be called
/// concurrently, from any thread.
public final class MessageReceiver: Sendable {
  private let endpoint: ServerEndpoint
  private let snapshots: IncomingSnapshots

  /// Creates the receiver of a node.
  public convenience init<Machine>(for node: RaftNode<Machine>) {
    self.init(for: ServerEndpoint(of: node) { _ in nil })
  }

  /// Creates the receiver of a server or host, for use in a ``ServerTransport``.
  public init(for endpoint: ServerEndpoint) {
    self.endpoint = endpoint
    self.snapshots = IncomingSnapshots { (request) async throws(RequestError) in
      try await endpoint.respond(to: request)
    }
  }

  /// Passes a request to the node, and returns the response to send back.
  ///
  /// A rejection is also returned as a response, and must reach the sender like any other.
  public func respond(to request: TransportRequest) async -> TransportResponse {
    do {
      return TransportResponse(try await self.handle(request.content, request.contact))
    } catch {
      return TransportResponse(.failure(TransportError(error)))
    }
  }

  private func handle(
    _ content: TransportRequest.Content, _ contact: Contact
  ) async throws(RequestError) -> TransportResponse.Content {
    switch content {
    case .append(let header, let entries):
      let request = AppendRequest(contact: contact, header: header, entries: entries)
      return .append(try await self.endpoint.respond(to: request))
    case .vote(let request):
      return .vote(try await self.endpoint.respond(to: request, contact: contact))
    case .preVote(let request):
      return .vote(try await self.endpoint.respond(toPreVote: request, contact: contact))
    case .transfer(let request):
      return .transfer(try await self.endpoint.respond(to: request, contact: contact))
    case .readBarrier(let request):
      return .readBarrier(try await self.endpoint.respond(to: request, contact: contact))
    case .snapshotPiece(let piece):
      // The groups of a host may receive more snapshots at once than a single node.
      let groups: GroupNetwork? = contact.group == 0 ? nil : self.endpoint.groups.withLock { $0 }
      return .snapshotPiece(try await (groups?.snapshots ?? self.snapshots).take(piece, contact))
    case .unknown(let kind):
      return .failure(.unsupported("messages of the kind '\(kind.prefix(40))'"))
    }
  }
}
