/// The functions of a node that other servers call, independent of its state machine.
package final class NodeEndpoint: Sendable {
  /// The node's number.
  package let id: NodeID
  private let node: any RespondingNode

  /// Creates the endpoint of this node.
  package init<Machine>(of node: RaftNode<Machine>) { (self.id, self.node) = (node.id, node) }

  /// Delivers an append or heartbeat; see `RaftNode.receive(_:reply:)`.
  package func append(
    _ request: consuming AppendRequest,
    _ reply: @escaping @Sendable (Result<AppendResponse, RequestError>) -> Void
  ) {
    self.node.receive(request, reply: reply)
  }

  /// Asks for the node's vote.
  package func vote(_ request: VoteRequest, _ contact: Contact) async throws(RequestError)
    -> VoteResponse
  {
    try await self.node.respond(to: request, contact: contact)
  }

  /// Asks in a pre-vote whether the node would vote for the sender.
  package func preVote(_ request: VoteRequest, _ contact: Contact) async throws(RequestError)
    -> VoteResponse
  {
    try await self.node.respond(toPreVote: request, contact: contact)
  }

  /// Delivers a snapshot.
  package func snapshot(_ request: SnapshotRequest) async throws(RequestError) -> SnapshotResponse {
    try await self.node.respond(to: request)
  }

  /// Delivers a leader's transfer request.
  package func transfer(_ request: TransferRequest, _ contact: Contact) async throws(RequestError)
    -> TransferResponse
  {
    try await self.node.respond(to: request, contact: contact)
  }

  /// Requests the read index for a linearizable read.
  package func readBarrier(_ request: ReadBarrierRequest, _ contact: Contact)
    async throws(RequestError) -> ReadBarrierResponse
  {
    try await self.node.respond(to: request, contact: contact)
  }

  /// Notifies the node that a connection ended over which this peer sent messages.
  package func connectionEnded(_ peer: NodeID) { self.node.connectionEnded(with: peer) }
}

private protocol RespondingNode: Sendable {
  func receive(
    _ request: consuming AppendRequest,
    reply: @escaping @Sendable (Result<AppendResponse, RequestError>) -> Void)
  func respond(to: VoteRequest, contact: Contact) async throws(RequestError) -> VoteResponse
  func respond(toPreVote: VoteRequest, contact: Contact) async throws(RequestError) -> VoteResponse
  func respond(to: SnapshotRequest) async throws(RequestError) -> SnapshotResponse
  func respond(to: TransferRequest, contact: Contact) async throws(RequestError) -> TransferResponse
  func respond(to: ReadBarrierRequest, contact: Contact) async throws(RequestError)
    -> ReadBarrierResponse
  func connectionEnded(with: NodeID)
}

extension RaftNode: RespondingNode {}
