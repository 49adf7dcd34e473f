import RaftConcurrency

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
    var peers: [NodeID: (address: String, connection: any SharedConnection)] = [:]
    var responder: (any GroupResponder)?
  }

  /// The group that service calls for the host itself name.
  package static let hostGroup = UInt64.max
  /// The group that calls for several groups name; unlike those for the host, they are not urgent.
  package static let allGroups = UInt64.max - 1

  package let snapshots: IncomingSnapshots
  private let transport: any ServerTransport
  private let endpoint: ServerEndpoint
  /// Whether the transport's connections stream appends.
  private let isStreaming: Bool
  private let host: NodeHost
  private let state = Guarded(State())

  /// Lets the transport's port take messages for the nodes of a host, until ``close()``.
  package init(
    over transport: any ServerTransport, at endpoint: ServerEndpoint, as member: Member,
    for host: NodeHost
  ) {
    (self.transport, self.endpoint, self.host) = (transport, endpoint, host)
    // Nodes ask for connections before the servers are known; this one never connects.
    let sample = transport.connection(to: member)
    self.isStreaming = sample is any AppendStreaming
    sample.close()
    self.snapshots = IncomingSnapshots(countMax: 32) { (request) async throws(RequestError) in
      guard let endpoint = host.node(of: request.contact.group)?.endpoint else { throw .busy }
      return try await endpoint.snapshot(request)
    }
    endpoint.groups.withLock { $0 = self }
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
          : self.connection(to: server)
        state.peers[server.id] = connection.map { (server.address, $0) }
      }
      return former
    }
    for peer in former.values { peer.connection.close() }
  }

  /// Fails all that waits for a server, such as snapshots, which would hold up those for the others.
  package func reset(_ id: NodeID) {
    let former = self.state.withLock { state -> (any SharedConnection)? in
      guard let (address, former) = state.peers[id] else { return nil }
      state.peers[id] = self.connection(to: Member(id: id, address: address)).map { (address, $0) }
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
    self.endpoint.groups.withLock { $0 = nil }
  }

  // MARK: Receiving

  /// Messages never create a group (cockroachdb/cockroach#2798).
  package func endpoint(of group: UInt64) -> NodeEndpoint? { self.host.node(of: group)?.endpoint }

  /// Throws `RequestError.busy` while the host does not run.
  package func respond(to request: ServiceRequest, in group: UInt64) async throws -> [UInt8]? {
    guard let responder = self.state.withLock({ $0.responder }) else { throw RequestError.busy }
    return try await responder.respond(to: request, in: group)
  }

  package func connectionEnded(with server: NodeID) {
    self.state.withLock { $0.responder }?.connectionEnded(with: server)
  }

  // MARK: Sending

  private func connection(to server: Member) -> (any SharedConnection)? {
    guard let sharing = self.transport as? any SharingTransport else {
      return OrdinarySharedConnection(to: server, over: self.transport)
    }
    return sharing.sharedConnection(to: server)
  }

  fileprivate func connection(to id: NodeID?) throws(TransportError) -> any SharedConnection {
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
      self.network.isStreaming
        ? GroupConnection<Streamed>(network: self.network, id: member.id)
        : GroupConnection<Never>(network: self.network, id: member.id)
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

/// Marks the connections that stream appends.
private enum Streamed {}

/// One group's use of the connection to a server.
private final class GroupConnection<Appends>: PeerConnection {
  private let network: GroupNetwork
  private let id: NodeID
  /// Ends the transfer of a snapshot; other requests end by their timeouts.
  private let closing = Promise<Void>()

  init(network: GroupNetwork, id: NodeID) {
    (self.network, self.id) = (network, id)
  }

  private var shared: any SharedConnection {
    get throws(TransportError) { try self.network.connection(to: self.id) }
  }

  func close() { self.closing.fulfill(()) }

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

extension GroupConnection<Streamed>: AppendStreaming {
  func stream(_ request: consuming AppendRequest, reply: consuming AppendReply) {
    let shared: any SharedConnection
    do { shared = try self.shared } catch { return reply(.failure(error)) }
    shared.stream(request, reply: reply)
  }
}
