#if SQLite
import RaftConcurrency
import RaftService
import Synchronization
import TestPace
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftSQLite

@Suite("Slow timers on SQLite", .realTime, .timeLimit(.minutes(5)))
struct SlowTimerTests {
  private enum Reports: SQLiteApplication {
    static let operations: Operations<Reports> = ["plan": Plan.self, "run": Run.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE runs (number INTEGER NOT NULL)"]
  }

  /// Sets timers for one moment.
  private struct Plan: SQLiteOperation {
    var count: Int
    /// The interval of a further timer with the number 0.
    var interval: Duration?
    var time: Timestamp?

    func apply(to database: SQLiteDatabase, in step: Step<Reports>) {
      if let interval { step.schedule(Run(number: 0), every: interval, id: "recurring") }
      for number in 1...self.count { step.schedule(Run(number: number), at: self.time ?? step.now) }
    }
  }

  /// Records its number through a function with which the test makes it slow.
  private struct Run: SQLiteOperation {
    var number: Int

    func apply(to database: SQLiteDatabase, in step: Step<Reports>) throws {
      try database.execute("INSERT INTO runs VALUES (slowly(\(self.number)))")
    }
  }

  /// Blocks for longer than a batch of timers may take.
  private static func work() { _ = Monitor(()).wait(atMost: 60_000_000) { _ in Bool?.none } }

  private static func withServer(
    _ slowly: SQLFunction, _ body: (RaftServer<Reports.Machine>) async throws -> Void
  ) async throws {
    try await LoopbackCluster<RaftServer<Reports.Machine>>.run(addresses: 1) { site in
      let servers = try await site.startAll { address, directory in
        try await RaftServer(
          Reports.Machine(in: directory, functions: [slowly]), at: address, in: directory,
          peers: site.addresses
        ) { $0.logger = site.logger }
      }
      try await body(servers[0])
    }
  }

  @Test("A healthy timer fires between the retries of slow ones that fail")
  func failingTimers() async throws {
    let failed = Guarded<Set<Int64>>([])
    // The numbers of the retries, and of the healthy runs after the first retry.
    let calls = Guarded<[Int64]>([])
    let slowly = SQLFunction("slowly") { arguments in
      guard case .integer(let number) = arguments[0], number > 0 else {
        calls.withLock { if !$0.isEmpty { $0.append(0) } }
        return arguments[0]
      }
      if failed.withLock({ !$0.insert(number).inserted }) {
        calls.withLock { $0.append(number) }
        Self.work()
      }
      return .null
    }
    try await Self.withServer(slowly) { server in
      try await server.write(Plan(count: 100, interval: .milliseconds(10)), within: .generous)
      for count in 1...100 {
        try await LoopbackSite.until { failed.withLock { $0.count } >= count }
      }
      // On a slow machine, a first retry of a few timers spans the first attempts of the others,
      // and a pause of minutes follows. So end each pause, as the removal of a timer does.
      let application: ApplicationService = try #require(server.forwarding.application)
      for count in 1...20 {
        try await LoopbackSite.until {
          application.hasRemovedTimer.store(true, ordering: .relaxed)
          return calls.withLock { Set($0).subtracting([0]).count } >= count
        }
      }
      #expect(calls.withLock { $0.prefix(20).contains(0) })
    }
  }

  @Test("A write passes the timers that are due, which keep their order")
  func writePasses() async throws {
    let count: Int64 = 500
    let hasBegun = Guarded(false)
    let isWritten = Guarded(false)
    let slowly = SQLFunction("slowly") { arguments in
      hasBegun.withLock { $0 = true }
      if !isWritten.withLock({ $0 }) { Self.work() }
      return arguments[0]
    }
    try await Self.withServer(slowly) { server in
      try await server.write(Plan(count: Int(count)), within: .generous)
      try await LoopbackSite.until { hasBegun.withLock { $0 } }
      try await server.write(Run(number: 0), within: .generous)
      isWritten.withLock { $0 = true }
      var runs: [Int64] = []
      try await LoopbackSite.until {
        runs = try await server.query("SELECT number FROM runs ORDER BY rowid", within: .generous)
        return runs.count > count
      }
      #expect(runs.filter { $0 != 0 } == Array(1...count))
      #expect(runs.last != 0)
    }
  }

  @Test("A write passes the timers of the many groups of a host")
  func manyGroups() async throws {
    // How many timers have begun, and how many had when the write ran.
    let counts = Guarded<(begun: Int, atWrite: Int?)>((0, nil))
    let slowly = SQLFunction("slowly") { arguments in
      let isSlow: Bool = counts.withLock { counts in
        if case .integer(0) = arguments[0] { counts.atWrite = counts.begun }
        counts.begun += 1
        return counts.atWrite == nil
      }
      if isSlow { for _ in 0..<4 { Self.work() } }
      return arguments[0]
    }
    try await LoopbackCluster<RaftHost<Reports.Machine>>.run(addresses: 1) { site in
      let host: RaftHost<Reports.Machine> = try await site.startHosts {
        Reports.Machine(in: $0.directory, functions: [slowly])
      } configure: {
        $0.openDatabasesMax = 16
      }[0]
      var groups: [RaftServer<Reports.Machine>] = []
      for number in 0...64 {
        try await host.createGroup("g\(number)", within: .generous)
        groups.append(try await host.group("g\(number)", within: .generous))
        try await groups[number].write(
          Plan(count: 1, time: SystemClock().timestamp() + .seconds(3600)), within: .generous)
      }
      let time: Timestamp = SystemClock().timestamp() + .seconds(2)
      for group in groups.dropFirst() {
        try await group.write(Plan(count: 1, time: time), within: .generous)
      }
      try await LoopbackSite.until { counts.withLock { $0.begun } >= 10 }
      let before: Int = counts.withLock { $0.begun }
      try await groups[0].write(Run(number: 0), within: .generous)
      #expect(counts.withLock { $0.atWrite ?? .max } - before <= 35)
      try await LoopbackSite.until { counts.withLock { $0.begun } > 64 }
    }
  }
}
#endif
