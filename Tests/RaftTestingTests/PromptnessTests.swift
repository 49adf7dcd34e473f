import RaftConcurrency
import RaftMemoryStore
import TestPace
import Testing

@testable import RaftTesting

#if SQLite
import RaftSQLite
#endif

/// Its one operation can publish an event and ask for an effect.
private struct Notes: ReplicatedState {
  typealias Event = Int
  typealias Effect = Int

  struct Add: ReplicatedOperation {
    let event: Int?
    let effect: Int?

    func apply(to notes: inout Notes, in step: Step<Notes>) {
      notes.count += 1
      if let event { step.publish(event) }
      if let effect { step.perform(effect) }
    }
  }

  struct Count: ReplicatedQuery {
    func run(on notes: Notes) -> Int { notes.count }
  }

  static let operations: Operations<Notes> = ["add": Add.self, "count": Count.self]
  var count = 0
}

#if SQLite
private enum Rows: SQLiteApplication {
  typealias Event = Int
  typealias Effect = Int

  struct Add: SQLiteOperation {
    let event: Int?
    let effect: Int?

    func apply(to database: SQLiteDatabase, in step: Step<Rows>) throws {
      try database.execute("CREATE TABLE IF NOT EXISTS t (n); INSERT INTO t VALUES (1)")
      if let event { step.publish(event) }
      if let effect { step.perform(effect) }
    }
  }

  struct Count: SQLiteQuery {
    typealias State = Rows

    func run(on database: SQLiteDatabase) throws -> Int {
      try database.query("SELECT count(*) FROM t", as: Int.self)[0]
    }
  }

  static let migrations: SQLiteMigrations = []
  static let operations: Operations<Rows> = ["add": Add.self, "count": Count.self]
}
#endif

/// Few callers, which make random calls at random replicas and note those during which the time has moved.
///
/// The clock moves only when no task can run, so such a call has waited for a timer.
private final class Callers<Machine: StateMachine & RaftApplication>: Sendable
where Machine.Event == Int, Machine.Effect == Int {
  enum Call: CaseIterable {
    case write, keyedWrite, writes, read, event, effect, pendingEffects, lock
    case clientWrite, clientRead, clientEvent
  }

  let add: @Sendable (_ event: Int?, _ effect: Int?) -> Machine.Command
  let count: @Sendable (RaftServer<Machine>) async throws -> Int
  let clientCount: @Sendable (RaftClient<Machine>) async throws -> Int
  private let effects = Guarded<[Int: Promise<Void>]>([:])
  private let lastNumber = Guarded(0)

  init(
    add: @escaping @Sendable (Int?, Int?) -> Machine.Command,
    count: @escaping @Sendable (RaftServer<Machine>) async throws -> Int,
    clientCount: @escaping @Sendable (RaftClient<Machine>) async throws -> Int
  ) {
    (self.add, self.count, self.clientCount) = (add, count, clientCount)
  }

  func performEffects(at server: RaftServer<Machine>) async throws {
    try await server.performEffects { number, _ in self.effects.withLock { $0[number] }?.fulfill(())
    }
  }

  /// Returns the calls that have waited.
  func run<Server>(
    in cluster: TestCluster<Server>, at replicas: [RaftServer<Machine>],
    through client: RaftClient<Machine>, seed: UInt64
  ) async throws -> [String] {
    // The first writes find out what the members support.
    for replica in replicas { try await replica.write(self.add(nil, nil)) }
    try await client.write(self.add(nil, nil))
    var (random, late) = (SeededGenerator(seed: seed), [String]())
    for _ in 0..<8 {
      // After the longer pauses, a group is quiescent.
      try await cluster.advance(
        by: .milliseconds([0, 0, 100, 3000].randomElement(using: &random) ?? 0))
      let kinds = Call.allCases.shuffled(using: &random).prefix(.random(in: 1...4, using: &random))
      let callers = (0..<Int.random(in: 1...4, using: &random)).map { _ in
        cluster.task { [seed = random.next()] in
          var (random, late) = (SeededGenerator(seed: seed), [String]())
          for _ in 0..<6 {
            for _ in 0..<Int.random(in: 0...12, using: &random) { await Task.yield() }
            let (kind, start) = (kinds.randomElement(using: &random) ?? .write, cluster.now)
            let servers = (0..<2).map { _ in replicas[.random(in: replicas.indices, using: &random)]
            }
            try await self.make(kind, at: servers[0], watchedAt: servers[1], client)
            if cluster.now != start {
              late.append("\(kind): \((cluster.now.nanoseconds - start.nanoseconds) / 1000) µs")
            }
          }
          return late
        }
      }
      for caller in callers { late += try await cluster.wait(for: caller) }
    }
    return late
  }

  private func make(
    _ call: Call, at server: RaftServer<Machine>, watchedAt other: RaftServer<Machine>,
    _ client: RaftClient<Machine>
  ) async throws {
    let number = self.lastNumber.withLock { exchange(&$0, with: $0 + 1) }
    switch call {
    case .write: try await server.write(self.add(nil, nil))
    case .keyedWrite: try await server.write(self.add(nil, nil), key: "\(number)")
    case .writes: try await server.write(contentsOf: [self.add(nil, nil), self.add(nil, nil)])
    case .read: #expect(try await self.count(server) > 0)
    case .event, .clientEvent:
      let events = try await call == .event ? other.events() : client.events()
      try await server.write(self.add(number, nil))
      #expect(try await events.contains { $0.event == number })
    case .effect:
      let performed = Promise<Void>()
      self.effects.withLock { $0[number] = performed }
      try await server.write(self.add(nil, number))
      await performed.wait()
    case .pendingEffects: _ = try await server.pendingEffects()
    case .lock: try await server.withLock("lock") { _ = try await $0.write(self.add(nil, nil)) }
    case .clientWrite: try await client.write(self.add(nil, nil))
    case .clientRead: #expect(try await self.clientCount(client) > 0)
    }
  }
}

@Suite("No call waits for a timer in a healthy cluster")
struct PromptnessTests {
  /// The sample has two hosts; see `hostCount`.
  private static let seeds: [UInt64] = TestDepth.cases(Array(1...9), sample: [3])

  private static var inMemory: Callers<Notes> {
    Callers {
      AnyOperation(Notes.Add(event: $0, effect: $1))
    } count: {
      try await $0.read(Notes.Count())
    } clientCount: {
      try await $0.read(Notes.Count())
    }
  }

  // These two start their servers as an application does, which knows that its machine is synchronous. The
  // reports of a machine's worker would wake the core, and so hide a missing wakeup.
  @Test(arguments: Self.seeds) func serversInMemory(seed: UInt64) async throws {
    let callers = Self.inMemory
    try await TestCluster<RaftServer<Notes>>.run(3) { start in
      var options = ServerOptions(address: start.address)
      start.prepare(&options)
      Self.restore(start.id, &options)
      start.complete(&options)
      let server = try await RaftServer(
        id: start.id, machine: Notes(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      return (server, { try await callers.performEffects(at: server) })
    } _: {
      try await Self.check(callers, onServers: $0, seed: seed)
    }
  }

  @Test(arguments: Self.seeds) func hostsInMemory(seed: UInt64) async throws {
    let callers = Self.inMemory
    try await TestCluster<RaftHost<Notes>>.run(Self.hostCount(seed)) { start in
      let host = try await RaftHost(
        at: start.address, in: start.site.directory(of: start.id), peers: start.site.peers
      ) { _ in
        Notes()
      } configure: { options in
        start.prepare(&options.server)
        start.complete(&options.server)
        (options.store, options.registryStore) = (start.store, start.store)
        options.fileSystem = start.disk
      }
      Self.prepare(callers)(host)
      return (host, {})
    } _: {
      try await Self.check(callers, onHosts: $0, seed: seed)
    }
  }

  #if SQLite
  private static var onSQLite: Callers<Rows.Machine> {
    Callers {
      AnyOperation(Rows.Add(event: $0, effect: $1))
    } count: {
      try await $0.read(Rows.Count())
    } clientCount: {
      try await $0.read(Rows.Count())
    }
  }

  @Test(arguments: Self.seeds) func serversOnSQLite(seed: UInt64) async throws {
    let callers = Self.onSQLite
    try await TestCluster.run(
      machine: { Rows.Machine(in: $0) }, configure: Self.restore, alongside: callers.performEffects,
      body: { try await Self.check(callers, onServers: $0, seed: seed) })
  }

  @Test(arguments: Self.seeds) func hostsOnSQLite(seed: UInt64) async throws {
    let callers = Self.onSQLite
    try await TestCluster.runHosts(
      machine: { Rows.Machine(in: $0.directory) }, servers: Self.hostCount(seed),
      configure: Self.restore, prepare: Self.prepare(callers),
      body: { try await Self.check(callers, onHosts: $0, seed: seed) })
  }
  #endif

  /// With two hosts, each response to a leader is the last one, so no later event hides a missing wakeup.
  private static func hostCount(_ seed: UInt64) -> Int { seed % 3 == 0 ? 2 : 3 }

  // A test cluster has no delays of its own, so these restore the real ones.
  @Sendable private static func restore(_: NodeID, _ options: inout ServerOptions) {
    options.configuration.commitNoticeDelay = Configuration().commitNoticeDelay
  }

  @Sendable private static func restore(_: NodeID, _ options: inout RaftHostOptions) {
    options.configuration.commitNoticeDelay = options.configuration.heartbeatInterval
    options.configuration.heartbeatMinInterval = options.configuration.heartbeatInterval
  }

  private static func prepare<Machine>(_ callers: Callers<Machine>)
    -> @Sendable (RaftHost<Machine>) -> Void
  {
    { $0.runOnEachReplica { try await callers.performEffects(at: $1) } }
  }

  private static func check<Machine>(
    _ callers: Callers<Machine>, onServers cluster: TestCluster<RaftServer<Machine>>, seed: UInt64
  ) async throws {
    let servers = try cluster.ids.map { try cluster[$0] }
    let late = try await callers.run(
      in: cluster, at: servers, through: cluster.client(), seed: seed)
    #expect(late == [])
  }

  private static func check<Machine>(
    _ callers: Callers<Machine>, onHosts cluster: TestCluster<RaftHost<Machine>>, seed: UInt64
  ) async throws {
    try await cluster[1].createGroup("a")
    var replicas: [RaftServer<Machine>] = []
    for id in cluster.ids { replicas.append(try await cluster[id].group("a")) }
    let client = cluster.client(group: "a")
    let late = try await callers.run(in: cluster, at: replicas, through: client, seed: seed)
    #expect(late == [])
  }
}
