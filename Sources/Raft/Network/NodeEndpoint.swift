/// The functions of a node that other servers call, independent of its state machine.
///
/// It is a class so that a reference to it costs one pointer.
package final class NodeEndpoint: Sendable {
  /// The node's number.
  package let id: NodeID
  /// Delivers an append or heartbeat; see `RaftNode.receive(_:reply:)`.
  package let append:
    @Sendable (
      consuming AppendRequest, @escaping @Sendable (Result<AppendResponse, RequestError>) -> Void
    ) -> Void
  /// Asks for the node's vote.
  package let vote: @Sendable (VoteRequest, Contact) async throws(RequestError) -> VoteResponse
  /// Asks in a pre-vote whether the node would vote for the sender.
  package let preVote: @Sendable (VoteRequest, Contact) async throws(RequestError) -> VoteResponse
  /// Delivers a snapshot.
  package let snapshot: @Sendable (SnapshotRequest) async throws(RequestError) -> SnapshotResponse
  /// Delivers a leader's transfer request.
  package let transfer:
    @Sendable (TransferRequest, Contact) async throws(RequestError) -> TransferResponse
  /// Requests the read index for a linearizable read.
  package let readBarrier:
    @Sendable (ReadBarrierRequest, Contact) async throws(RequestError) -> ReadBarrierResponse
  /// Notifies the node that a connection ended over which this peer sent messages; see
  /// `RaftNode.connectionEnded(with:)`.
  package let connectionEnded: @Sendable (NodeID) -> Void

  /// Creates the endpoint of this node.
  package init<Machine>(of node: RaftNode<Machine>) {
    self.id = node.id
    self.append = { node.receive($0, reply: $1) }
    self.vote = { (request, contact) async throws(RequestError) in
      try await node.respond(to: request, contact: contact)
    }
    self.preVote = { (request, contact) async throws(RequestError) in
      try await node.respond(toPreVote: request, contact: contact)
    }
    self.snapshot = { (request) async throws(RequestError) in try await node.respond(to: request) }
    self.transfer = { (request, contact) async throws(RequestError) in
      try await node.respond(to: request, contact: contact)
    }
    self.readBarrier = { (request, contact) async throws(RequestError) in
      try await node.respond(to: request, contact: contact)
    }
    self.connectionEnded = { node.connectionEnded(with: $0) }
  }
}
