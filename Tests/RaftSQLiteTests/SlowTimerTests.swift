#if SQLite
import RaftConcurrency
import RaftService
import TestPace
import TestServers
import Testing

@testable import RaftSQLite

@Suite("Slow timers on SQLite", .realTime, .timeLimit(.minutes(5)))
struct SlowTimerTests {
  private enum Reports: SQLiteApplication {
    static let operations: Operations<Reports> = ["plan": Plan.self, "run": Run.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE runs (number INTEGER)"]
  }

  /// Sets timers for one moment.
  private struct Plan: SQLiteOperation {
    var count: Int

    func apply(to database: SQLiteDatabase, in step: Step<Reports>) {
      for number in 1...self.count { step.schedule(Run(number: number), after: .zero) }
    }
  }

  /// Records its number through a function with which the test makes it slow.
  private struct Run: SQLiteOperation {
    var number: Int

    func apply(to database: SQLiteDatabase, in step: Step<Reports>) throws {
      try database.execute("INSERT INTO runs VALUES (slowly(\(self.number)))")
    }
  }

  @Test("A write passes the timers that are due, which keep their order")
  func writePasses() async throws {
    let count: Int64 = 500
    let hasBegun = Guarded(false)
    let isWritten = Guarded(false)
    let slowly = SQLFunction("slowly") { arguments in
      hasBegun.withLock { $0 = true }
      if !isWritten.withLock({ $0 }) {
        _ = Monitor(()).wait(atMost: 60_000_000) { _ in Bool?.none }
      }
      return arguments[0]
    }
    try await LoopbackCluster<RaftServer<Reports.Machine>>.run(addresses: 1) { site in
      let server = try await site.startAll { address, directory in
        try await RaftServer(
          Reports.Machine(in: directory, functions: [slowly]), at: address, in: directory,
          peers: site.addresses
        ) { $0.logger = site.logger }
      }[0]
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
}
#endif
