package import RaftConcurrency

/// Handles what a ``ServerTransport`` receives.
///
/// Its methods for messages are those of ``RaftNode``. On a host they find the node by the group in the
/// message's ``/RaftEngine/Contact``. All methods may be called concurrently, from any thread.
public final class ServerEndpoint: Sendable {
  /// The server's own node, which is group 0.
  package let node: any AnyRaftNode
  /// The further groups, while the server is a host.
  package let groups = Guarded<GroupNetwork?>(nil)
  private let own: NodeEndpoint
  private let services: ServiceRequest.Handler

  package init<Machine>(of node: RaftNode<Machine>, services: @escaping ServiceRequest.Handler) {
    (self.node, self.own, self.services) = (node, NodeEndpoint(of: node), services)
  }

  /// The server's node ID.
  public var id: NodeID { self.own.id }

  /// Handles a service call, and returns the body of the response; `nil` if the name is unknown.
  ///
  /// - Parameters:
  ///   - name: The name of the call.
  ///   - body: The body of the request.
  ///   - sender: The member that sent the call, if the transport has authenticated it.
  /// - Throws: An error whose description the caller gets in ``TransportError/remote(_:)``.
  public func respond(toCall name: String, _ body: [UInt8], from sender: NodeID? = nil)
    async throws -> [UInt8]?
  {
    try await self.respond(to: ServiceRequest(name: name, body: body, sender: sender))
  }

  package func respond(to request: ServiceRequest) async throws -> [UInt8]? {
    guard let call = GroupCall(request.name) else { return try await self.services(request) }
    guard let groups = self.groups.withLock({ $0 }) else { throw RequestError.busy }
    let inner = ServiceRequest(
      name: call.name, body: request.body, sender: request.sender ?? call.sender)
    return try await groups.respond(to: inner, in: call.group)
  }

  /// Handles an append or heartbeat; the response covers only durable entries.
  public func respond(to request: AppendRequest) async throws(RequestError) -> AppendResponse {
    try await withUnsafeContinuation { continuation in
      self.receive(request) { continuation.resume(returning: $0) }
    }.get()
  }

  /// Handles an append or heartbeat without waiting, as ``RaftNode/receive(_:reply:)`` does.
  public func receive(
    _ request: consuming AppendRequest,
    reply: @escaping @Sendable (Result<AppendResponse, RequestError>) -> Void
  ) {
    let receiver: NodeEndpoint
    do { receiver = try self.receiver(request.contact) } catch { return reply(.failure(error)) }
    receiver.append(request, reply)
  }

  /// Handles a vote request.
  public func respond(to request: VoteRequest, contact: Contact) async throws(RequestError)
    -> VoteResponse
  {
    try await self.receiver(contact).vote(request, contact)
  }

  /// Handles a pre-vote request.
  public func respond(toPreVote request: VoteRequest, contact: Contact) async throws(RequestError)
    -> VoteResponse
  {
    try await self.receiver(contact).preVote(request, contact)
  }

  /// Receives a snapshot, and returns when it is installed.
  public func respond(to request: SnapshotRequest) async throws(RequestError) -> SnapshotResponse {
    try await self.receiver(request.contact).snapshot(request)
  }

  /// Handles a request to take over the leadership.
  public func respond(to request: TransferRequest, contact: Contact) async throws(RequestError)
    -> TransferResponse
  {
    try await self.receiver(contact).transfer(request, contact)
  }

  /// Handles a request for a read index.
  public func respond(to request: ReadBarrierRequest, contact: Contact) async throws(RequestError)
    -> ReadBarrierResponse
  {
    try await self.receiver(contact).readBarrier(request, contact)
  }

  /// Reports that a connection from this peer ended, and this side did not close it.
  public func connectionEnded(with peer: NodeID) {
    self.own.connectionEnded(peer)
    self.groups.withLock { $0 }?.connectionEnded(with: peer)
  }

  private func receiver(_ contact: Contact) throws(RequestError) -> NodeEndpoint {
    guard contact.group != 0 else { return self.own }
    // The replica may not have been created yet.
    guard let node = self.groups.withLock({ $0 })?.endpoint(of: contact.group) else { throw .busy }
    return node
  }
}

/// A node whose machine is not known statically.
package protocol AnyRaftNode: Sendable {
  associatedtype Machine: StateMachine

  var typed: RaftNode<Machine> { get }
}

extension RaftNode: AnyRaftNode {
  package var typed: RaftNode<Machine> { self }
}
