#if SQLite
import RaftConcurrency
import RaftSQLite
import RaftTesting
import Testing

private enum Untyped: SQLiteApplication {
  struct Migrate: SQLiteOperation {
    func apply(to database: SQLiteDatabase, in step: Step<Untyped>) throws -> Int {
      try database.migrate(Untyped.migrations)
    }
  }

  static let operations: Operations<Untyped> = ["migrate": Migrate.self]
  private static let migrations = ["CREATE TABLE t (a)"]
}

private enum Typed: SQLiteApplication {
  static let migrations: SQLiteMigrations = ["CREATE TABLE t (a)"]
}

private enum WithoutMigrations: SQLiteApplication {}

@Suite("Migrations of another type are reported at the start", .timeLimit(.minutes(30)))
struct IgnoredMigrationsTests {
  private let warnings: Guarded<[NodeLogger.Record]> = Guarded([])

  private var logger: NodeLogger {
    NodeLogger { record in
      guard record.message == "migrations are ignored" else { return }
      self.warnings.withLock { $0.append(record) }
    }
  }

  @Test("A server names the property, and the program can still run the steps itself")
  func server() async throws {
    let machine: @Sendable (String) -> Untyped.Machine = { Untyped.Machine(in: $0) }
    try await TestCluster.run(machine: machine, servers: 1) {
      $1.logger = self.logger
    } body: { cluster in
      let fields: [[String: String]] = self.warnings.withLock { $0.map(\.fields) }
      #expect(fields.map { $0["property"] } == ["Untyped.migrations"])
      #expect(fields.map { $0["type"] } == ["Array<String>"])
      let stepCount: Int = try await cluster[1].write(Untyped.Migrate())
      #expect(stepCount == 1)
    }
  }

  @Test("A host warns once, before it has any group")
  func host() async throws {
    try await TestCluster.runHosts(
      machine: { Untyped.Machine(in: $0.directory) }, servers: 1,
      configure: { $1.server.logger = self.logger },
      body: { cluster in
        #expect(self.warnings.withLock { $0.count } == 1)
        try await cluster[1].createGroup("a")
        #expect(try await cluster[1].group("a").write(Untyped.Migrate()) == 1)
        #expect(self.warnings.withLock { $0.count } == 1)
      })
  }

  @Test("Migrations of the right type, or none, cause no warning")
  func others() {
    Typed.Machine.reportIneffectiveDeclarations(to: self.logger)
    WithoutMigrations.Machine.reportIneffectiveDeclarations(to: self.logger)
    SQLMachine.reportIneffectiveDeclarations(to: self.logger)
    #expect(self.warnings.withLock { $0.isEmpty })
    // The hidden requirement with this name must not be the one that a program reads.
    #expect(type(of: WithoutMigrations.migrations) == SQLiteMigrations.self)
  }
}
#endif
