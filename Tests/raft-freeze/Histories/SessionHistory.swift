import RaftService
import RaftSessions

/// Writes the note of each round through a session, and leaves three stopped directories.
///
/// It writes at the leader's node, so the log has no envelopes. It never raises the version.
struct SessionHistory: Sendable {
  typealias Machine = SessionMachine<CommandJournal>

  let layout: Layout

  /// The command with a round's note; it settles nothing, so the servers keep each response.
  static func command(of round: Round, in session: SessionID) -> Machine.Command {
    let serial = Round.allCases.prefix { $0 != round }.count
    // Release 0.2.0 hashes sets and dictionaries in the order of its process, which no retry can repeat.
    var details = Details.sample
    (details.tags, details.counts) = (["red"], ["one": 1])
    let note = Entry(round.note.name, .note(details))
    return .once(note, .init(session, serial: UInt64(serial), settled: 0))
  }

  func run() async throws {
    let servers = try await self.start()
    var nodes: [RaftNode<Machine>] = servers.map(\.node)
    let (open, closed) = try await (Self.openSession(on: nodes), Self.openSession(on: nodes))
    try await Self.write(Self.command(of: .early, in: open), on: nodes)
    let checkSnapshots = try await RaftNode.compact(nodes)
    try await Self.write(Self.command(of: .middle, in: open), on: nodes)
    await servers[2].shutdown()
    nodes.removeLast()
    // The first two are retries, which a replay must recognize.
    for round in Round.allCases {
      try await Self.write(Self.command(of: round, in: open), on: nodes)
    }
    try await Self.write(.close(closed), on: nodes)
    let report = SessionReport(
      time: SystemClock().timestamp().nanoseconds, openSession: open.rawValue,
      closedSession: closed.rawValue,
      contents: try await RaftNode.leader(among: nodes).read(.linearizable) { $0.machine.contents })
    try Layout.save(report, at: self.layout.report)
    for server in servers.prefix(2) { await server.shutdown() }
    try checkSnapshots()
  }

  private func start() async throws -> [RaftServer<Machine>] {
    var servers: [RaftServer<Machine>] = []
    for (index, address) in Layout.peers.enumerated() {
      let (machine, directory) = (Machine(CommandJournal()), self.layout.directory(of: index + 1))
      #if BEFORE_0_3
      var configuration = Configuration()
      configuration.entriesKept = 0
      let server = try await RaftServer(
        id: NodeID(UInt64(index + 1)), machine: machine, at: address, in: directory,
        configuration: configuration)
      #else
      let server = try await RaftServer(machine, at: address, in: directory, peers: Layout.peers) {
        $0.configuration.entriesKept = 0
      }
      #endif
      Task { try await server.run() }
      servers.append(server)
    }
    #if BEFORE_0_3
    _ = try await servers[0].node.bootstrapOnce(with: servers.map(\.member))
    #else
    for server in servers { try await server.waitUntilReady() }
    #endif
    return servers
  }

  private static func openSession(on nodes: [RaftNode<Machine>]) async throws -> SessionID {
    guard case .opened(let session) = try await self.write(.open(lifetime: Round.lease), on: nodes)
    else { throw HistoryError(description: "no session was opened") }
    return session
  }

  @discardableResult
  private static func write(_ command: Machine.Command, on nodes: [RaftNode<Machine>]) async throws
    -> Machine.Response
  {
    let response = try await RaftNode.leader(among: nodes).write(command)
    if case .refused(let refusal) = response { throw HistoryError(description: "\(refusal)") }
    return response
  }
}
