#if SQLite
import RaftSQLite
import RaftTesting
import Testing

@Suite("What a new application on SQLite uses first")
struct FirstStepsTests {
  private enum Shop: SQLiteApplication {
    static let operations: Operations<Shop> = ["add": Add.self, "count": Count.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE orders (at)"]
  }

  private enum Shortage: Error { case soldOut }

  private struct Add: SQLiteOperation {
    var fails = false

    func apply(to database: SQLiteDatabase, in step: Step<Shop>) throws -> Timestamp {
      if self.fails { throw Shortage.soldOut }
      try database.execute("INSERT INTO orders VALUES (\(date: step.now))")
      try database.execute("DELETE FROM orders WHERE at < datetime('now', '-30 days')")
      return step.now
    }
  }

  private struct Count: SQLiteQuery {
    typealias State = Shop
    var fails = false

    func run(on database: SQLiteDatabase) throws -> Int? {
      if self.fails { throw Shortage.soldOut }
      return try database.queryFirst("SELECT count(*) FROM orders")
    }
  }

  private static func withShop(
    _ body: @Sendable (TestCluster<RaftServer<Shop.Machine>>) async throws -> Void
  ) async throws {
    try await TestCluster.run(machine: { Shop.Machine(in: $0) }, servers: 1, body: body)
  }

  @Test("A time that is bound as a date compares with SQLite's, and comes back to the nanosecond")
  func dates() async throws {
    try await Self.withShop { cluster in
      let (server, first) = (try cluster[1], try await cluster[1].write(Add()))
      #expect(try await server.query("SELECT at FROM orders", as: Timestamp.self) == [first])
      let times = [0, 1, 250_000_000, 999_999_999, 1_000_000_000, 1_778_307_200_000_100_000, .max]
        .map(Timestamp.init(nanoseconds:))
      var texts: [String] = []
      for time in times {
        #expect(try await server.queryFirst("SELECT \(date: time)") == time)
        #expect(
          try await server.queryFirst("SELECT \(time.nanoseconds / 2)", as: Timestamp.self) != nil)
        texts += try await server.query("SELECT \(date: time)", as: String.self)
      }
      #expect(texts == texts.sorted() && texts[0] == "1970-01-01 00:00:00")
      #expect(texts[2] == "1970-01-01 00:00:00.250" && texts[5] == "2026-05-09 06:13:20.0001")
      for text in ["1969-12-31 23:59:59", "9999-01-01", "soon"] {
        await #expect(throws: DecodingError.self) {
          try await server.query("SELECT \(text)", as: Timestamp.self)
        }
      }
    }
  }

  @Test("An error that is no Failure says so, at a server and at a client")
  func undeclaredErrors() async throws {
    try await Self.withShop { cluster in
      let (server, client) = (try cluster[1], cluster.client())
      let errors = [
        await #expect(throws: SQLiteError.self) { try await server.write(Add(fails: true)) },
        await #expect(throws: SQLiteError.self) { try await client.write(Add(fails: true)) },
        await #expect(throws: SQLiteError.self) { try await server.read(Count(fails: true)) },
        await #expect(throws: SQLiteError.self) { try await client.read(Count(fails: true)) },
      ]
      for error in errors {
        #expect(error == SQLiteError(.application, "soldOut"))
        #expect(
          error?.description.contains("type Shortage was thrown, which is not the Failure") == true)
      }
    }
  }

  @Test("The first row is that of the last statement, and nil without one")
  func firstRow() async throws {
    try await Self.withShop { cluster in
      let server = try cluster[1]
      #expect(try await server.queryFirst("SELECT 0; VALUES (1), ('text')", as: Int.self) == 1)
      #expect(try await server.queryFirst("SELECT 0; SELECT at FROM orders", as: Int.self) == nil)
      #expect(try await server.queryFirst("SELECT max(at) FROM orders", as: String.self) == nil)
      await #expect(throws: DecodingError.self) {
        try await server.queryFirst("SELECT 'text'", as: Int.self)
      }
    }
  }

  @Test("A typed query is observed")
  func observing() async throws {
    try await Self.withShop { cluster in
      var counts: [Int?] = []
      for try await count in try cluster[1].observe(Count()).prefix(3) {
        counts.append(count)
        try await cluster[1].write(Add())
      }
      #expect(counts == [0, 1, 2])
    }
  }
}
#endif
