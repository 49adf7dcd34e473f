#if SQLite
import RaftSQLite
import RaftTesting
import Testing

private enum Notes: SQLiteApplication {
  struct Missing: Error, Codable {}

  struct Add: SQLiteOperation {
    var id: Int
    var delay: Int?

    func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws {
      if let delay { return step.schedule(Add(id: self.id), after: .seconds(delay)) }
      try database.execute("INSERT INTO notes VALUES (\(self.id))")
    }
  }

  struct Find: SQLiteQuery {
    typealias State = Notes
    typealias Failure = Missing

    var id: Int

    func run(on database: SQLiteDatabase) throws -> Int {
      let id: Int? = try database.queryFirst("SELECT id FROM notes WHERE id = \(self.id)")
      guard let id else { throw Missing() }
      return id
    }
  }

  static let operations: Operations<Notes> = ["add": Add.self, "find": Find.self]
  static let migrations: SQLiteMigrations = ["CREATE TABLE notes (id INTEGER PRIMARY KEY)"]
}

private struct Tick: SQLiteCommand {
  static let version: Int = 2
  static let conversionVersion: Int? = 2

  func apply(to database: SQLiteDatabase, in context: ApplyContext) -> Int { 0 }
}

private struct Ticks: StateMachine, Codable {
  func apply(_ command: Tick, in context: ApplyContext) -> Int { 0 }
}

@Suite("Calls to SQLite count once in a cluster", .timeLimit(.minutes(30)))
struct SQLiteCallTests {
  private static func notes(in directory: String) -> Notes.Machine { Notes.Machine(in: directory) }
  private static func statements(in directory: String) -> SQLMachine { SQLMachine(in: directory) }

  /// The calls and errors of each kind and name, on all servers together.
  private static func counts(in cluster: TestCluster<RaftServer<some StateMachine>>) throws
    -> [String: [Int]]
  {
    let rows: [CallReport.CallRow] = try cluster.running.flatMap {
      try cluster[$0].callReport(of: .sinceStart).calls
    }
    let counts: [(String, [Int])] = rows.map {
      ("\($0.call.kind) \($0.call.name)", [$0.figures.count, $0.figures.errorCount])
    }
    return Dictionary(counts) { zip($0, $1).map(+) }
  }

  @Test("Operations, timers, migrations and each way to read count under their names")
  func application() async throws {
    try await TestCluster.run(machine: Self.notes) { _, options in
      options.allowsClients = true
    } body: { cluster in
      let server: RaftServer<Notes.Machine> = try await cluster.follower
      let client: RaftClient<Notes.Machine> = cluster.client()
      try await server.write(Notes.Add(id: 1))
      await #expect(throws: SQLiteError.self) { try await client.write(Notes.Add(id: 1)) }
      try await server.write(Notes.Add(id: 2, delay: 1))
      try await cluster.advance(by: .seconds(3))

      _ = try await server.read(Notes.Find(id: 1))
      _ = try? await server.read(Notes.Find(id: 0))
      _ = try await client.read(Notes.Find(id: 1))
      let reads = (0..<20).map { number in
        cluster.task { try? await client.read(Notes.Find(id: number % 2)) }
      }
      for read in reads { _ = try await cluster.wait(for: read) }
      for try await _ in server.observe(Notes.Find(id: 1)) { break }
      _ = try await server.query("SELECT id FROM notes", as: Int.self)
      _ = try? await server.query { try $0.execute("SELECT * FROM nothing") }

      var counts: [String: [Int]] = try Self.counts(in: cluster)
      #expect(counts.removeValue(forKey: "operation (migration)")?[1] == 0)
      #expect(
        counts == [
          "operation add": [4, 1], "query find": [24, 11], "query (sql)": [1, 0],
          "query (closure)": [1, 1],
        ])
    }
  }

  @Test("A query counts once before and after a conversion")
  func conversion() async throws {
    let machine: @Sendable (String) -> ConvertingMachine<Ticks> = { directory in
      ConvertingMachine(Ticks(), in: directory) { try $1.execute("CREATE TABLE t (x)") }
    }
    try await TestCluster.run(Ticks(), servers: 1) { former in
      let cluster = try await former.upgrade(1, machine: machine)
      let server: RaftServer<ConvertingMachine<Ticks>> = try await cluster.leader
      #expect(try await server.query(former: { _ in 1 }, database: { _ in 2 }) == 1)
      try await server.convertToSQLite()
      #expect(try await server.query(former: { _ in 1 }, database: { _ in 2 }) == 2)
      #expect(try Self.counts(in: cluster)["query (closure)"] == [2, 0])
    }
  }

  @Test("Statements count together, whoever sends them")
  func plainStatements() async throws {
    try await TestCluster.run(machine: Self.statements) { _, options in
      options.allowsClients = true
    } body: { cluster in
      try await cluster.follower.execute("CREATE TABLE t (x)")
      _ = try? await cluster.leader.execute("CREATE TABLE t (x)")
      _ = try await cluster.client().query("SELECT x FROM t", as: Int.self)
      _ = try await cluster.leader.query("SELECT x FROM t", as: Int.self)
      #expect(try Self.counts(in: cluster) == ["operation (sql)": [2, 1], "query (sql)": [2, 0]])
    }
  }
}
#endif
