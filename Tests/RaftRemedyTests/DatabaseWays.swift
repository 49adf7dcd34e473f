#if SQLite
import RaftSQLite
import RaftTesting
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

/// A build of an application with a table of numbers.
private protocol TableBuild: SQLiteApplication {}

private enum FirstTable: TableBuild {
  static let migrations: SQLiteMigrations = ["CREATE TABLE t (n, body)"]
  static let operations: Operations<FirstTable> = ["run": Statement<FirstTable>.self]
}

private enum UniqueTable: TableBuild {
  static let migrations: SQLiteMigrations = [
    "CREATE TABLE t (n, body)", "CREATE UNIQUE INDEX numbers ON t (n)",
  ]
  static let operations: Operations<UniqueTable> = ["run": Statement<UniqueTable>.self]
}

private enum EditedTable: TableBuild {
  static let migrations: SQLiteMigrations = ["CREATE TABLE t (n, body, note)"]
  static let operations: Operations<EditedTable> = ["run": Statement<EditedTable>.self]
}

/// Runs SQL, now or from a timer.
private struct Statement<State: TableBuild>: SQLiteOperation {
  var text: String
  var isDelayed: Bool = false

  func apply(to database: SQLiteDatabase, in step: Step<State>) throws {
    guard self.isDelayed else {
      try database.execute(SQL(text: self.text))
      return
    }
    step.schedule(Statement(text: self.text), after: .seconds(1))
  }
}

/// Adds a number, in memory or to a table.
private struct Insertion: SQLiteCommand {
  static let version: Int = 2
  static let conversionVersion: Int? = 2

  let number: Int

  func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> Int {
    try database.execute("INSERT INTO t VALUES (\(self.number))")
    return self.number
  }
}

/// The machine that an application had before SQLite.
private struct FormerList: StateMachine, Codable {
  var numbers: [Int] = []

  static func converting(in directory: String) -> ConvertingMachine<Self> {
    ConvertingMachine(Self(), in: directory) { former, database in
      try database.execute("CREATE TABLE t (n)")
      for number in former.numbers { try database.execute("INSERT INTO t VALUES (\(number))") }
    }
  }

  mutating func apply(_ command: Insertion, in context: ApplyContext) -> Int {
    self.numbers.append(command.number)
    return command.number
  }
}

/// Ways out of the problems of a SQLite machine.
enum DatabaseWays {
  private typealias Servers<Build: TableBuild> = TestCluster<
    RaftServer<SQLiteMachine<AnyOperation<Build>>>
  >

  static let omittedKinds: [String] = []

  /// Runs a test on three servers with the number 1; the first leads.
  private static func run(_ body: @Sendable (Servers<FirstTable>) async throws -> Void) async throws
  {
    try await TestCluster.run(
      machine: { FirstTable.Machine(in: $0) }, configure: { $1.allowsOperators = true },
      body: { cluster in
        try await cluster[1].transferLeadership(to: 1)
        try await Self.execute("INSERT INTO t (n) VALUES (1)", in: cluster)
        try await body(cluster)
      })
  }

  private static func execute<Build>(_ text: String, in cluster: Servers<Build>) async throws {
    try await cluster[1].write(Statement<Build>(text: text))
  }

  private static func expectRecovery<Build>(
    of cluster: Servers<Build>, with numbers: [Int], _ drill: Drill
  ) async throws {
    try await drill.expectRecovery(of: cluster) {
      try await Self.execute("INSERT INTO t (n) VALUES (\(Drill.probe))", in: cluster)
      for id in cluster.ids {
        let found: [Int] = try await cluster[id].query("SELECT n FROM t ORDER BY n", as: Int.self)
        #expect(found == numbers + [Drill.probe])
      }
    }
  }

  static let quota: [WayOut] = [
    WayOut("rows are deleted", following: "Delete data") { drill in
      try await Self.exceedQuota(for: drill, then: "DELETE FROM t WHERE n = 2", expecting: [1, 3])
    },
    WayOut("it is raised", following: "raise the quota") { drill in
      try await Self.exceedQuota(
        for: drill, then: "PRAGMA max_page_count = 200", expecting: [1, 2, 3])
    },
  ]

  private static func exceedQuota(for drill: Drill, then remedy: String, expecting numbers: [Int])
    async throws
  {
    try await Self.run { cluster in
      let insertion: String = "INSERT INTO t VALUES (3, zeroblob(100000))"
      try await Self.execute("PRAGMA max_page_count = 45", in: cluster)
      try await Self.execute("INSERT INTO t VALUES (2, zeroblob(100000))", in: cluster)
      await #expect(throws: SQLiteError.self) { try await Self.execute(insertion, in: cluster) }
      try await drill.expectProblem(at: cluster[1], in: cluster)
      try await Self.execute(remedy, in: cluster)
      try await Self.execute(insertion, in: cluster)
      try await Self.expectRecovery(of: cluster, with: numbers, drill)
    }
  }

  static let timersFailing: [WayOut] = [
    WayOut("a column is added", following: "remove the cause") { drill in
      try await Self.run { cluster in
        _ = try await Self.failTimer(for: drill, in: cluster)
        try await Self.execute("ALTER TABLE t ADD note", in: cluster)
        try await Self.expectRecovery(of: cluster, with: [1, 2], drill)
      }
    },
    WayOut("the timer is cancelled", following: "cancel the timer") { drill in
      try await Self.run { cluster in
        let id: String = try await Self.failTimer(for: drill, in: cluster)
        try await cluster.operate(at: 2) { try await $0.cancelTimer(id, in: nil) }
        try await Self.expectRecovery(of: cluster, with: [1], drill)
      }
    },
  ]

  /// Sets a timer that needs a further column, and returns the ID that `raftctl timers` lists.
  private static func failTimer(for drill: Drill, in cluster: Servers<FirstTable>) async throws
    -> String
  {
    try await cluster[1].write(
      Statement<FirstTable>(text: "INSERT INTO t (n, note) VALUES (2, 1)", isDelayed: true))
    try await drill.expectProblem(at: cluster[2], in: cluster)
    let list: TimerList = try await cluster.operate(at: 2) {
      try await $0.timers(in: nil, limit: 1)
    }
    #expect(list.timers.first?.lastFailure?.contains("no column named note") == true)
    return try #require(list.timers.first?.id)
  }

  static let migrationFailed: [WayOut] = [
    WayOut("the upgrade is given up", following: "Return to the former build") { drill in
      try await Self.run { cluster in
        let upgraded: Servers<UniqueTable> = try await Self.failMigration(for: drill, in: cluster)
        try await upgraded.upgrade(2, machine: { FirstTable.Machine(in: $0) })
        try await Self.expectRecovery(of: cluster, with: [1, 1], drill)
      }
    },
    WayOut("the rows are corrected", following: "correct the rows") { drill in
      try await Self.run { cluster in
        let upgraded: Servers<UniqueTable> = try await Self.failMigration(for: drill, in: cluster)
        try await cluster.operate(at: 2) {
          try await $0.migrate(after: "DELETE FROM t WHERE rowid = 2", in: nil)
        }
        for id: NodeID in [1, 3] {
          try await cluster.upgrade(id, machine: { UniqueTable.Machine(in: $0) })
        }
        try await Self.expectRecovery(of: upgraded, with: [1], drill)
      }
    },
    WayOut("a step was edited", following: "raftctl migrate repair") { drill in
      try await Self.run { cluster in
        let edited: Servers<EditedTable> = try await cluster.upgrade(
          2, machine: { EditedTable.Machine(in: $0) }, configure: { $1.allowsOperators = true })
        for id: NodeID in [1, 3] {
          try await cluster.upgrade(id, machine: { EditedTable.Machine(in: $0) })
        }
        #expect(try await drill.expectProblem(at: edited[2], in: edited).contains("differs"))
        try await edited.operate(at: 2) { client in
          let comparison: MigrationComparison = try await client.compareMigrations(in: nil)
          try await client.repairMigrations(comparison, after: "ALTER TABLE t ADD note", in: nil)
        }
        try await Self.expectRecovery(of: edited, with: [1], drill)
      }
    },
  ]

  /// Adds a second 1, and upgrades server 2 to the build that needs unique numbers.
  private static func failMigration(for drill: Drill, in cluster: Servers<FirstTable>) async throws
    -> Servers<UniqueTable>
  {
    try await Self.execute("INSERT INTO t (n) VALUES (1)", in: cluster)
    let upgraded: Servers<UniqueTable> = try await cluster.upgrade(
      2, machine: { UniqueTable.Machine(in: $0) }, configure: { $1.allowsOperators = true })
    try await drill.expectProblem(at: upgraded[2], in: upgraded)
    return upgraded
  }

  /// The other cause, a SQLite that cannot read the schema, needs two versions of that library.
  static let unfitMachine: [WayOut] = [
    WayOut("a build skips the conversion", following: "the build that is named") { drill in
      try await TestCluster.run(FormerList()) { cluster in
        try await cluster[1].write(Insertion(number: 1))
        let plain = try await cluster.upgrade(2, machine: { SQLiteMachine<Insertion>(in: $0) })
        let text: String = try await drill.expectProblem(at: plain[2], in: plain)
        #expect(text.contains("run a build with a ConvertingMachine"))
        let converting = try await plain.upgrade(2, machine: { FormerList.converting(in: $0) })
        for id: NodeID in [1, 3] {
          try await cluster.upgrade(id, machine: { FormerList.converting(in: $0) })
        }
        try await drill.expectRecovery(of: converting) {
          _ = try await converting[2].write(Insertion(number: 2)).get()
          for id in converting.ids {
            let found: [Int] = try await converting[id].query(
              former: { $0.numbers },
              database: { try $0.query("SELECT n FROM t ORDER BY n", as: Int.self) })
            #expect(found == [1, 2])
          }
        }
      }
    }
  ]
}
#else
/// These problems need the trait `SQLite`.
enum DatabaseWays {
  static let omittedKinds: [String] = [
    "quota", "timers_failing", "migration_failed", "unfit_machine",
  ]
  static let quota: [WayOut] = []
  static let timersFailing: [WayOut] = []
  static let migrationFailed: [WayOut] = []
  static let unfitMachine: [WayOut] = []
}
#endif
