#if SQLite
import Raft
import RaftCommandLine
import RaftConcurrency
import RaftSQLite
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("What a completion learns of its effect on SQLite")
struct SQLiteOutcomeTests {
  private typealias Cluster = TestCluster<RaftServer<Orders.Machine>>

  private enum Orders: SQLiteApplication {
    typealias Effect = String

    static let operations: Operations<Orders> = ["act": Act.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE log (line)"]
  }

  /// The next version of ``Orders``.
  private enum KeptOrders: SQLiteApplication {
    typealias Effect = String

    struct Keep: SQLiteOperation {
      static let requiredVersion: Int = 2

      func apply(to database: SQLiteDatabase, in step: Step<KeptOrders>) {
        step.perform("charge", retries: EffectRetries(attempts: 1, keepsGivenUp: true))
      }
    }

    static let version: Int = 2
    static let operations: Operations<KeptOrders> = ["keep": Keep.self]
    static let migrations: SQLiteMigrations = Orders.migrations
  }

  private enum Act: SQLiteOperation {
    /// Asks for the first effect, whose completion asks for the next.
    case ask([String])
    case settle([String])
    case cancel(String)
    case execute(String)

    func apply(to database: SQLiteDatabase, in step: Step<Orders>) throws {
      switch self {
      case .ask(let names):
        guard let name = names.first else { return }
        step.perform(
          name, name: name, queue: EffectQueue("q", concurrency: 1), then: Act.settle(names))
      case .settle(let names):
        guard let outcome = step.effectOutcome else { return }
        let line: String = "\(names[0]) \(outcome.status) \(try outcome.value(as: Int.self) ?? 0)"
        try database.execute("INSERT INTO log VALUES (\(line))")
        try Act.ask(Array(names.dropFirst())).apply(to: database, in: step)
      case .cancel(let name): step.cancelEffect(name, keepingCompletion: true)
      case .execute(let text): try database.execute(SQL(text: text))
      }
    }
  }

  private static func machine(in directory: String) -> Orders.Machine {
    Orders.Machine(in: directory)
  }

  private static func serve(_ server: RaftServer<Orders.Machine>) async throws {
    try await server.performEffects(returning: Int.self) { _, _ in
      await server.node.clock.sleep(for: .seconds(5))
      return 42
    }
  }

  private static func lines(in cluster: Cluster) async throws -> [String] {
    try await cluster.advance(by: .seconds(70))
    return try await cluster.leader.query("SELECT line FROM log ORDER BY line")
  }

  @Test(
    "A cancellation loses no outcome, also not one whose completion has to wait through a crash")
  func cancellation() async throws {
    try await TestCluster.run(machine: Self.machine, alongside: Self.serve) {
      cluster in
      _ = try await cluster[1].write(contentsOf: [
        Act.execute("ALTER TABLE log RENAME TO away"), .ask(["ended"]), .ask(["running"]),
        .ask(["waiting"]),
      ])
      try await cluster.advance(by: .seconds(7))
      _ = try await cluster[1].write(contentsOf: ["ended", "running", "waiting"].map(Act.cancel))
      try await cluster.advance(by: .seconds(7))
      try await cluster.restart(cluster.crash(.leader))
      try await cluster[1].write(Act.execute("ALTER TABLE away RENAME TO log"))
      #expect(
        try await Self.lines(in: cluster) == [
          "ended succeeded 42", "running succeeded 42", "waiting cancelledBeforeAttempt 0",
        ])
    }
  }

  @Test("A chain of completions keeps its IDs after a restore")
  func restore() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-chain-")
    defer { directory.remove() }
    let path: String = directory.path + "/backup"
    try await TestCluster.run(machine: Self.machine) { cluster in
      try await cluster[1].write(Act.ask(["charge", "ship", "ship"]))
      try await cluster[1].backUp(to: path)
    }
    let ids = Guarded([String]())
    for delay in [100, 200] {
      try await TestCluster.run(
        machine: Self.machine, servers: 1,
        configure: { ($1.restore, $1.resumesAfterRestore) = (path, true) },
        alongside: { server in
          await server.node.clock.sleep(for: .seconds(delay))
          try await server.performEffects { _, id in ids.withLock { $0.append(id) } }
        }, body: { try await $0.advance(by: .seconds(300)) })
    }
    let seen: [String] = ids.withLock { $0 }
    #expect(seen.count == 6 && Set(seen).count == 3)
  }

  @Test(
    "Beside release 0.6.0, a chain goes on in the former format, and the new cancellation fails")
  func olderRelease() async throws {
    let ids = Guarded([String]())
    try await TestCluster.run(
      machine: Self.machine,
      alongside: { server in
        try await server.performEffects { _, id in
          ids.withLock { $0.append(id) }
          await server.node.clock.sleep(for: .seconds(1))
        }
      },
      body: { cluster in
        try cluster[3].forwarding.versions[3] = 7
        try await cluster.stop(1)
        try await cluster.restart(1)
        try await cluster[1].transferLeadership(to: 1)
        try await cluster[1].write(Act.ask(["charge"]))
        let error = await #expect(throws: SQLiteError.self) {
          try await cluster[1].write(Act.cancel("charge"))
        }
        #expect(error?.message.hasSuffix("finish the upgrade") == true)
        try await cluster[1].write(Act.ask(["pay", "ship"]))
        #expect(try await Self.lines(in: cluster).count == 3)
        // The ID of an effect has the time of its source.
        let times: [Substring] = ids.withLock { $0.suffix(2).map { $0.prefix { $0 != "-" } } }
        #expect(times.count == 2 && times[0] != times[1])
      })
  }

  @Test(
    "The first write of a new version may use the new options as soon as release 0.6.0 has left",
    arguments: [false, true])
  func endOfUpgrade(isRaisedFirst: Bool) async throws {
    try await TestCluster.run(
      machine: Self.machine,
      body: { former in
        try former[3].forwarding.versions[3] = 7
        try await former.upgrade(2, machine: { KeptOrders.Machine(in: $0) })
        let cluster = try await former.upgrade(1, machine: { KeptOrders.Machine(in: $0) })
        try await cluster[1].transferLeadership(to: 1)
        // The surveys in the background are now a minute apart.
        try await cluster.advance(by: .seconds(200))
        let early = await #expect(throws: ClusterError.self) {
          try await cluster[1].write(KeptOrders.Keep(), key: "first")
        }
        #expect(early?.kind == .unsupported)
        try await former.upgrade(3, machine: { KeptOrders.Machine(in: $0) })
        try await cluster.advance(by: .seconds(1))
        try #require(try cluster[1].forwarding.versions.hasOlderMember)
        if isRaisedFirst { try await cluster[1].node.raiseMachineVersion() }
        try await cluster[1].write(KeptOrders.Keep(), key: "first")
        #expect(try await cluster[1].pendingEffects().count == 1)
      })
  }
}
#endif
