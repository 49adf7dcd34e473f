#if SQLite
import RaftConcurrency
import RaftFiles
import RaftTesting
import Testing

@testable import RaftSQLite

@Suite("Timers on SQLite")
struct TimerTests {
  private enum Jobs: SQLiteApplication {
    static let migrations: SQLiteMigrations = []
    static let operations: Operations<Jobs> = ["run": Run.self, "plan": Plan.self]
  }

  private typealias Cluster = TestCluster<RaftServer<Jobs.Machine>>

  private struct Run: SQLiteOperation {
    enum Failure: Error, Codable { case declared }
    private struct Undeclared: Error {}
    private static let wasLarge = Guarded(false)

    var text: String
    var due = Timestamp.epoch
    /// How often it runs again, each time a second after its last time.
    var repetitions = 0

    func apply(to database: SQLiteDatabase, in step: Step<Jobs>) throws {
      if self.text == "declared" { throw Failure.declared }
      if self.text == "undeclared" { throw Undeclared() }
      if self.text.hasSuffix("large once"), !Self.wasLarge.withLock({ exchange(&$0, with: true) }) {
        try database.execute("INSERT INTO done VALUES (zeroblob(4500000))")
      }
      try database.execute(SQL(text: self.text))
      guard self.repetitions > 0 else { return }
      let next = Run(
        text: self.text, due: self.due + .seconds(1), repetitions: self.repetitions - 1)
      step.schedule(next, at: next.due)
    }
  }

  private struct Plan: SQLiteOperation {
    var text: String
    var milliseconds = 1000
    var repetitions = 0

    func apply(to database: SQLiteDatabase, in step: Step<Jobs>) throws {
      let due = step.now + .milliseconds(self.milliseconds)
      step.schedule(
        Run(text: self.text, due: due, repetitions: self.repetitions), at: due, id: self.text)
    }
  }

  private static func run(_ body: @escaping @Sendable (Cluster) async throws -> Void) async throws {
    try await TestCluster.run {
      Jobs.Machine(in: $0)
    } body: { cluster in
      try await cluster.leader.write(Run(text: "CREATE TABLE done (n INTEGER)"))
      try await cluster.advance(by: .seconds(1))
      try await body(cluster)
    }
  }

  private static func done(_ cluster: Cluster) async throws -> [Int] {
    try await cluster.leader.query("SELECT n FROM done ORDER BY rowid", as: Int.self)
  }

  @Test("Those that come before their migration hold up no other, and then fire once and in order")
  func missingColumn() async throws {
    try await Self.run { cluster in
      for n in 1...40 {
        try await cluster.leader.write(
          Plan(text: "INSERT INTO done (n, note) VALUES (\(n), 1)", milliseconds: 1000 + n))
      }
      try await cluster.advance(by: .seconds(100))
      try await cluster.leader.write(Plan(text: "INSERT INTO done (n) VALUES (0)"))
      try await cluster.advance(by: .milliseconds(1100))
      #expect(try await Self.done(cluster) == [0])
      for id in cluster.ids {
        let problems = try await cluster[id].status.health?.problems ?? []
        #expect(problems.map(\.kind) == ["timers_failing"])
        #expect(problems.first?.description.contains("no column named note") == true)
        #expect(try await cluster[id].prometheusText.contains("raft_timers_failing 40\n"))
      }
      try await cluster.crash(.leader)
      let before = try await cluster.leader.node.metrics.lastLogID?.index.rawValue ?? 0
      try await cluster.advance(by: .seconds(600))
      let after = try await cluster.leader.node.metrics.lastLogID?.index.rawValue ?? 0
      #expect((40..<40 * 25).contains(after - before), "they are retried, with pauses")
      try await cluster.leader.write(Run(text: "ALTER TABLE done ADD note"))
      try await cluster.advance(by: .seconds(200))
      #expect(try await Self.done(cluster) == Array(0...40))
      #expect(try await cluster.leader.status.health?.problems.isEmpty == true)
    }
  }

  @Test("A new leader fires other timers before it retries those that have failed")
  func newLeader() async throws {
    try await Self.run { cluster in
      for n in 1...5 {
        try await cluster.leader.write(Plan(text: "INSERT INTO done (note) VALUES (\(n))"))
      }
      try await cluster.advance(by: .seconds(200))
      try await cluster.leader.write(Plan(text: "ALTER TABLE done ADD note", milliseconds: 500))
      let former: NodeID = try await cluster.crash(.leader)
      try await cluster.advance(by: .seconds(20))
      #expect(try await cluster.leader.query("SELECT count(*) FROM done", as: Int.self) == [5])
      let failures = cluster.logRecords.filter { $0.message == "timers cannot fire" }
      #expect(Set(failures.map { $0.fields["node"] }) == ["\(former)"])
    }
  }

  @Test("Only its declared failure ends a timer, and a test fails that leaves one failing")
  func failures() async throws {
    let error = await #expect(throws: TestClusterError.self) {
      try await Self.run { cluster in
        for text in ["declared", "undeclared"] { try await cluster.leader.write(Plan(text: text)) }
        try await cluster.advance(by: .seconds(60))
        #expect(try await cluster.leader.prometheusText.contains("raft_timers_pending 1\n"))
      }
    }
    #expect(error?.description.contains("'undeclared' of the operation 'run' has failed") == true)
  }

  @Test("A timer outlasts a quota")
  func quota() async throws {
    try await Self.run { cluster in
      try await cluster.leader.write(Run(text: "PRAGMA max_page_count = 20"))
      try await cluster.leader.write(Plan(text: "INSERT INTO done VALUES (zeroblob(200000))"))
      try await cluster.advance(by: .seconds(10))
      #expect(try await Self.done(cluster).isEmpty)
      try await cluster.leader.write(Run(text: "PRAGMA max_page_count = 200"))
      try await cluster.advance(by: .seconds(60))
      #expect(try await cluster.leader.query("SELECT count(*) FROM done", as: Int.self) == [1])
    }
  }

  @Test(
    "A shortage of the leader ends no timer, and is not the result of a key",
    arguments: [true, false])
  func shortage(isAtCommit: Bool) async throws {
    try await Self.run { cluster in
      let leader = try await cluster.leader
      try await leader.write(Run(text: "CREATE TABLE wide AS SELECT zeroblob(4500000) AS x"))
      let change =
        isAtCommit
        ? "INSERT INTO wide SELECT zeroblob(4500000)" : "UPDATE wide SET x = randomblob(4500000)"
      let large = "\(change); INSERT INTO done VALUES (2)"
      // The leader cannot create the file for changes that do not fit into memory.
      let obstacle = try await leader.read { $0.store.path } + "-scratch"
      try SystemFileSystem().createDirectory(obstacle)
      try await leader.write(Plan(text: large))
      try await leader.write(Plan(text: "INSERT INTO done VALUES (1)"))
      let error = await #expect(throws: ClusterError.self) {
        try await cluster.follower.write(Run(text: large), key: "k")
      }
      #expect(error?.kind == .storageFull)
      try await cluster.advance(by: .milliseconds(1500))
      #expect(try await Self.done(cluster) == [1])
      try SystemFileSystem().removeDirectory(obstacle)
      try await cluster.follower.write(Run(text: large), key: "k")
      try await cluster.advance(by: .seconds(60))
      #expect(try await Self.done(cluster) == [1, 2, 2])
    }
  }

  @Test("A timer keeps its place although its entry is rejected once for a lack of space")
  func briefShortage() async throws {
    try await Self.run { cluster in
      let leader = try await cluster.leader
      try await SystemFileSystem().createDirectory(leader.read { $0.store.path } + "-scratch")
      try await leader.write(Plan(text: "INSERT INTO done VALUES (1) -- large once"))
      try await leader.write(Plan(text: "INSERT INTO done VALUES (2)", milliseconds: 1200))
      try await cluster.advance(by: .seconds(10))
      #expect(try await Self.done(cluster) == [1, 2])
    }
  }

  @Test("After downtime they fire in the order of their times, also those that timers set")
  func order() async throws {
    try await Self.run { cluster in
      try await cluster.leader.write(Plan(text: "INSERT INTO done VALUES (1)", repetitions: 5))
      try await cluster.leader.write(Plan(text: "INSERT INTO done VALUES (2)", milliseconds: 4500))
      for id in cluster.ids { try await cluster.crash(id) }
      try await cluster.advance(by: .seconds(20))
      for id in cluster.ids { try await cluster.restart(id) }
      try await cluster.advance(by: .seconds(20))
      #expect(try await Self.done(cluster) == [1, 1, 1, 1, 2, 1, 1])
    }
  }
}
#endif
