#if SQLite
import RaftTesting
import RaftSQLite
@testable import RaftService
import TestPace
import TestServers
import Testing

private enum Pantry: SQLiteApplication {
  typealias Event = String

  enum Problem: Error, Codable, Equatable { case empty }

  struct Store: SQLiteOperation {
    typealias Failure = Problem

    var name: String

    func apply(to database: SQLiteDatabase, in step: Step<Pantry>) throws -> Int64 {
      guard !self.name.isEmpty else { throw Problem.empty }
      try database.execute("CREATE TABLE IF NOT EXISTS jars (name TEXT UNIQUE)")
      step.publish(self.name)
      return try database.execute("INSERT INTO jars VALUES (\(self.name))").lastInsertedRowID
    }
  }

  struct Jars: SQLiteQuery {
    typealias State = Pantry
    typealias Failure = Problem

    var after = ""

    func run(on database: SQLiteDatabase) throws -> [String] {
      let names: [String] = try database.query("SELECT name FROM jars WHERE name > \(self.after)")
      guard !names.isEmpty else { throw Problem.empty }
      return names
    }
  }

  static let migrations: SQLiteMigrations = []
  static let operations: Operations<Self> = ["store": Store.self, "jars": Jars.self]
}

@Suite("Clients of SQLite", .realTime, .timeLimit(.minutes(5)))
struct ClientTests {
  private static let limit = LoopbackSite.limit

  @Test("A client's SQL never runs on every replica, where nothing would bound it")
  func onlyOnLeader() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      // The database is from the time of an older release, and the others do not know that of server 3.
      for id in cluster.ids { try await cluster.crash(id) }
      for id in [1, 2, 3] as [NodeID] {
        try await cluster.start(Int(id.rawValue)).forwarding.versions[id] = 2
      }
      try await cluster[1].execute("CREATE TABLE old (x)")
      for id in cluster.ids { try await cluster.crash(id) }
      for id in 1...2 { try await cluster.start(id) }
      let client = cluster.client()
      await #expect(throws: ClusterError.self) { try await client.execute("CREATE TABLE t (x)") }
      try await cluster[1].execute("CREATE TABLE t (x)")
      try await cluster.start(3)
      try await client.execute("INSERT INTO t VALUES (1)")
      #expect(try await client.query("SELECT x FROM t", as: Int.self) == [1])
    }
  }

  @Test("Operations and queries keep their own errors, and those of SQLite")
  func operations() async throws {
    try await TestCluster.run(
      machine: { Pantry.Machine(in: $0) }, servers: 1,
      body: { cluster in
        let (server, client) = (try cluster[1], cluster.client())
        let missing = await #expect(throws: SQLiteError.self) {
          try await client.read(Pantry.Jars())
        }
        #expect(missing?.message.contains("jars") == true)
        #expect(try await client.write(Pantry.Store(name: "fig")) == 1)
        await #expect(throws: Pantry.Problem.empty) {
          try await client.write(Pantry.Store(name: ""))
        }
        let repeated = await #expect(throws: SQLiteError.self) {
          try await client.write(Pantry.Store(name: "fig"))
        }
        #expect(repeated?.constraint == .unique)
        #expect(try await client.read(Pantry.Jars()) == ["fig"])
        #expect(try await server.read(Pantry.Jars()) == ["fig"])
        await #expect(throws: Pantry.Problem.empty) {
          try await client.read(Pantry.Jars(after: "z"))
        }
        var events = client.events(after: .start).makeAsyncIterator()
        #expect(try await events.next()?.event == "fig")
      })
  }

  @Test("SQL is executed once for a key, and a query cannot write")
  func statements() async throws {
    try await LoopbackSite.with { site in
      let machine = SQLMachine(in: site.directory("sql"))
      let server = try await site.cluster(machine, in: "sql", of: 1) { $0.allowsClients = true }[0]
      let client = try RaftClient<SQLMachine>([server.member.address])
      try await client.execute("CREATE TABLE t (n INTEGER)", within: Self.limit)
      let insert: SQL = "INSERT INTO t VALUES (\(7))"
      #expect(try await client.execute(insert, key: "k", within: Self.limit).changes == 1)
      #expect(try await server.execute(insert, key: "k", within: Self.limit).changes == 1)
      await #expect(throws: SQLiteError.self) {
        try await client.query("DELETE FROM t RETURNING n", as: Int.self, within: Self.limit)
      }
      #expect(try await client.query("SELECT n FROM t", as: Int.self, within: Self.limit) == [7])
    }
  }
}
#endif
