package import Raft
internal import RaftCodec
internal import RaftConcurrency

/// Takes the service calls for the groups of a host.
package protocol GroupResponder: AnyObject, Sendable {
  /// Returns the response; `nil` if the name of the call is unknown.
  func respond(to request: ServiceRequest, in group: UInt64) async throws -> [UInt8]?

  /// A connection from this server ended, and this side did not close it.
  func connectionEnded(with server: NodeID)
}

/// The port and the connections that the groups of a host share.
///
/// Groups name servers by their IDs alone; the addresses come from ``connect(to:)``.
package final class GroupNetwork: Sendable {
  private struct State {
    var peers: [NodeID: (address: String, connection: FramePeerConnection)] = [:]
    var responder: (any GroupResponder)?
  }

  /// The group that service calls for the host itself name.
  package static let hostGroup = UInt64.max

  let snapshots: IncomingSnapshots
  private let transport: TCPTransport
  private let host: NodeHost
  private let state = Guarded(State())

  /// Lets the transport's port take messages for the nodes of a host, until ``close()``.
  package init(over transport: TCPTransport, for host: NodeHost) {
    (self.transport, self.host) = (transport, host)
    self.snapshots = IncomingSnapshots(countMax: 32) { (request) async throws(RequestError) in
      guard let endpoint = host.node(of: request.contact.group)?.endpoint else { throw .busy }
      return try await endpoint.snapshot(request)
    }
    transport.groups.withLock { $0 = self }
  }

  package func serve(_ responder: any GroupResponder) {
    self.state.withLock { $0.responder = responder }
  }

  /// Replaces the known servers.
  package func connect(to servers: [Member]) {
    let former = self.state.withLock { state in
      var former = exchange(&state.peers, with: [:])
      for server in servers where server.id != self.host.id {
        let connection =
          former[server.id]?.address == server.address
          ? former.removeValue(forKey: server.id)?.connection
          : self.transport.frameConnection(to: server, isShared: true)
        state.peers[server.id] = connection.map { (server.address, $0) }
      }
      return former
    }
    for peer in former.values { peer.connection.close() }
  }

  /// Fails all that waits for a server, such as snapshots, which would hold up those for the others.
  package func reset(_ id: NodeID) {
    let former = self.state.withLock { state -> FramePeerConnection? in
      guard let (address, former) = state.peers[id] else { return nil }
      state.peers[id] = self.transport
        .frameConnection(to: Member(id: id, address: address), isShared: true).map { (address, $0) }
      return former
    }
    former?.close()
  }

  /// The transport of one group, or for the calls of the host itself.
  package func view(of group: UInt64) -> any Transport & ServiceCaller {
    View(network: self, group: group)
  }

  package func close() {
    self.connect(to: [])
    self.state.withLock { $0.responder = nil }
    self.transport.groups.withLock { $0 = nil }
  }

  // MARK: Receiving

  /// Messages never create a group (cockroachdb/cockroach#2798).
  func endpoint(of group: UInt64) -> NodeEndpoint? { self.host.node(of: group)?.endpoint }

  func respond(to request: ServiceRequest, in group: UInt64) async -> WireMessage {
    guard let responder = self.state.withLock({ $0.responder }) else {
      return .refusal(.overloaded)
    }
    do {
      return try await responder.respond(to: request, in: group).map(WireMessage.callReply)
        ?? .refusal(.unsupported("the call '\(request.name.prefix(100))'"))
    } catch {
      return .refusal(.failed("\("\(error)".prefix(1000))"))
    }
  }

  func connectionEnded(with server: NodeID) {
    self.state.withLock { $0.responder }?.connectionEnded(with: server)
  }

  // MARK: Sending

  fileprivate func connection(to id: NodeID?) throws(TransportError) -> FramePeerConnection {
    guard let id, let connection = self.state.withLock({ $0.peers[id]?.connection }) else {
      throw .unreachable("it is not among the servers")
    }
    return connection
  }

  private struct View: Transport, ServiceCaller {
    let network: GroupNetwork
    let group: UInt64

    var commandBytesMax: Int? { self.network.transport.commandBytesMax }

    func connection(to member: Member) -> any PeerConnection {
      GroupConnection(network: self.network, id: member.id)
    }

    func call(
      _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
    ) async throws(TransportError) -> [UInt8] {
      // The rule is stated once for a connection, so all groups have the default one.
      let contact = Contact(
        group: self.group, cluster: nil, sender: self.network.host.id, receiver: member ?? 0,
        leadershipRule: .manyPerTerm)
      return try await self.network.connection(to: member)
        .call(name, body, contact: contact, within: limit)
    }
  }
}

/// One group's use of the connection to a server.
private final class GroupConnection: AppendStreaming {
  private let network: GroupNetwork
  private let id: NodeID
  /// Ends the transfer of a snapshot; other requests end by their timeouts.
  private let closing = Promise<Void>()

  init(network: GroupNetwork, id: NodeID) {
    (self.network, self.id) = (network, id)
  }

  private var shared: FramePeerConnection {
    get throws(TransportError) { try self.network.connection(to: self.id) }
  }

  func close() { self.closing.fulfill(()) }

  func stream(_ request: consuming AppendRequest, reply: consuming AppendReply) {
    let shared: FramePeerConnection
    do { shared = try self.shared } catch { return reply(.failure(error)) }
    shared.stream(request, reply: reply)
  }

  func append(_ request: AppendRequest, within limit: Duration) async throws(TransportError)
    -> AppendResponse
  {
    try await self.shared.append(request, within: limit)
  }

  func vote(_ request: VoteRequest, contact: Contact, within limit: Duration)
    async throws(TransportError) -> VoteResponse
  {
    try await self.shared.vote(request, contact: contact, within: limit)
  }

  func preVote(_ request: VoteRequest, contact: Contact, within limit: Duration)
    async throws(TransportError) -> VoteResponse
  {
    try await self.shared.preVote(request, contact: contact, within: limit)
  }

  func transferLeadership(_ request: TransferRequest, contact: Contact, within limit: Duration)
    async throws(TransportError) -> TransferResponse
  {
    try await self.shared.transferLeadership(request, contact: contact, within: limit)
  }

  func readBarrier(_ request: ReadBarrierRequest, contact: Contact, within limit: Duration)
    async throws(TransportError) -> ReadBarrierResponse
  {
    try await self.shared.readBarrier(request, contact: contact, within: limit)
  }

  func installSnapshot(_ request: SnapshotRequest, within limit: Duration)
    async throws(TransportError) -> SnapshotResponse
  {
    try await self.shared.installSnapshot(request, within: limit, until: self.closing)
  }
}
