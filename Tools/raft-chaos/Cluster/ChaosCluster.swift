import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftServing

/// The servers of a round; whatever happens, their processes end with it.
final class ChaosCluster: Sendable {
  private struct State {
    var servers: [ChaosServer] = []
    var claimed: Set<NodeID> = []
    var nextID: UInt64
    var peers: [SocketAddress] = []
  }

  /// How long any step of setting up and recovering may take.
  static let stepTimeout: Duration = .seconds(60)

  let network: any Network
  let client: ServerClient
  private let directory: String
  let launch: ChaosServer.Launch
  private let state: Guarded<State>

  init(
    in network: any Network, client: ServerClient, directory: String, _ launch: ChaosServer.Launch,
    firstID: Int = 1
  ) {
    self.state = Guarded(State(nextID: UInt64(firstID)))
    self.network = network
    self.client = client
    self.directory = directory
    self.launch = launch
  }

  /// Another cluster, without servers yet, that starts from a backup.
  func successor(firstID: Int, restoring file: String) -> ChaosCluster {
    var launch = self.launch
    launch.arguments += ["--restore", file]
    return ChaosCluster(
      in: self.network, client: self.client.withoutServers, directory: self.directory, launch,
      firstID: firstID)
  }

  /// All servers that were not retired.
  var servers: [ChaosServer] { self.state.withLock { $0.servers }.filter { !$0.isRetired } }

  /// All servers that there ever were.
  var everyone: [ChaosServer] { self.state.withLock { $0.servers } }

  /// The server with this number, if it is not retired.
  func server(_ id: NodeID) -> ChaosServer? { self.servers.first { $0.id == id } }

  // MARK: Setting up

  /// Makes a server and starts it; it belongs to no cluster yet.
  func add() async throws(Failure) -> ChaosServer {
    let server = try await self.create()
    try await self.start(server)
    self.client.setServers(self.servers.map(\.location.api))
    return server
  }

  private func create() async throws(Failure) -> ChaosServer {
    let id = NodeID(
      self.state.withLock { state in
        defer { state.nextID += 1 }
        return state.nextID
      })
    let index = try await self.network.add(Int(id.rawValue))
    let server = try ChaosServer(
      id, at: index, in: self.network, directory: "\(self.directory)/server-\(id)", self.launch)
    self.state.withLock { $0.servers.append(server) }
    for other in self.servers where other.isRunning {
      other.control.redirect(self.network.redirections(of: other.number))
    }
    return server
  }

  /// Founds a cluster of so many voters.
  func found(_ count: Int) async throws(Failure) {
    guard !self.launch.isSelfHealing else { return try await self.form(count) }
    for _ in 0..<count { _ = try await self.add() }
    let members = self.servers.map { server in
      Member(
        id: server.id, address: "\(server.location.raft)",
        metadata: [NodeInfo.apiKey: "\(server.location.api)"])
    }
    var writer = JSONWriter()
    writer.array(members) { writer, member in writer.write(NumberedMember(member)) }
    try await self.client.found(writer.finish(), at: self.servers[0].location.api)
    try await self.wait(for: "a leader of the new cluster") { await self.leader() != nil }
  }

  /// Starts so many servers in any order, and waits until they have formed a cluster.
  private func form(_ count: Int) async throws(Failure) {
    for _ in 0..<count { _ = try await self.create() }
    self.state.withLock { $0.peers = $0.servers.map(\.location.raft) }
    for server in self.servers.shuffled() { try await self.start(server) }
    self.client.setServers(self.servers.map(\.location.api))
    for server in self.servers {
      try await self.wait(for: "server \(server.id) to vote") { await self.isVoter(server) }
    }
  }

  /// Starts a server again; the others can let it in if its data is corrupt.
  func start(_ server: ChaosServer, waiting: Bool = true) async throws(Failure) {
    try await server.start(
      others: self.servers.filter { $0.id != server.id }.map(\.location.api),
      peers: self.state.withLock { $0.peers }, waiting: waiting)
  }

  /// Repairs network, disks and clocks, and starts all servers.
  func endFaults() async throws(Failure) {
    try await self.network.cut([])
    for server in self.servers {
      server.control.repairDisk()
      server.control[.clockOffset] = 0
      try await self.start(server)
    }
  }

  // MARK: Who may be disturbed

  /// Takes a server of these for one who disturbs it, so that nobody else does; the leader in half
  /// of the cases.
  func claim(
    _ random: inout SeededGenerator, where isWanted: (ChaosServer) -> Bool = { _ in true }
  ) async -> ChaosServer? {
    let wantsLeader = Bool.random(using: &random)
    let order = self.servers.filter(isWanted).shuffled(using: &random)
    let leader = wantsLeader ? await self.leader()?.id : nil
    return self.state.withLock { state in
      let free = order.filter { !state.claimed.contains($0.id) }
      guard let server = free.first(where: { $0.id == leader }) ?? free.first else { return nil }
      state.claimed.insert(server.id)
      return server
    }
  }

  /// Takes all servers that are free.
  func claimAll() -> [ChaosServer] {
    let servers = self.servers
    return self.state.withLock { state in
      let free = servers.filter { !state.claimed.contains($0.id) }
      state.claimed.formUnion(free.map(\.id))
      return free
    }
  }

  /// Gives servers back.
  func release(_ servers: [ChaosServer]) {
    self.state.withLock { $0.claimed.subtract(servers.map(\.id)) }
  }

  // MARK: Looking

  /// The server that takes itself for the leader with a quorum, in the newest term.
  func leader() async -> ChaosServer? {
    var best: (term: Term, server: ChaosServer)?
    for server in self.servers where server.isRunning {
      guard let report = await self.client.metrics(of: server.location.api),
        report.state == .leader, report.vote.leader.term >= best?.term ?? Term(0)
      else { continue }
      best = (report.vote.leader.term, server)
    }
    return best?.server
  }

  /// Whether the server, with its present data, is a voter by a committed membership.
  func isVoter(_ server: ChaosServer) async -> Bool {
    guard self.launch.groups == nil else {
      return await self.client.status(of: server.location.api).map { $0.problem == nil } ?? false
    }
    guard await self.client.isReady(server.location.api),
      let report = await self.client.metrics(of: server.location.api),
      report.committedMembership == report.effectiveMembership,
      let membership = report.committedMembership.membership
    else { return false }
    return !membership.isJoint && membership.isVoter(server.id)
  }

  /// All keys, from the leader.
  func keys() async throws(Failure) -> [String: ServerClient.StoredValue] {
    try await poll(for: "a list of all keys", within: Self.stepTimeout) {
      await self.client.listAll()?.keys
    }
  }

  /// Looks again and again, as other processes cannot call back.
  ///
  /// - Throws: ``Failure`` if the time is over.
  func wait(
    for what: String, within limit: Duration = ChaosCluster.stepTimeout,
    _ condition: () async -> Bool
  ) async throws(Failure) {
    try await poll(for: what, within: limit) { await condition() ? () : nil }
  }

  /// Ends all processes at once.
  func killAll() async {
    await withTaskGroup { group in
      for server in self.everyone { group.addTask { await server.process.kill() } }
    }
  }
}
