#if SQLite
import RaftConcurrency
import RaftFiles
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftSQLite
@testable import RaftService

private enum Tables: SQLiteApplication {
  /// The `id`s of the ``Wait``s that have begun, once for each run.
  static let begun = Monitor<[String]>([])
  /// The `id`s of those that may end.
  static let released = Monitor<Set<String>>([])

  static let migrations: SQLiteMigrations = []
  static let operations: Operations<Self> = [
    "run": Run.self, "select": Select.self, "wait": Wait.self,
  ]

  static func release(_ id: String) {
    Self.released.withLock { _ = $0.insert(id) }
    Self.released.wake()
  }

  struct Run: SQLiteOperation {
    var sql: SQL

    func apply(to database: SQLiteDatabase, in step: Step<Tables>) throws {
      try database.execute(self.sql)
    }
  }

  /// Returns the number of rows.
  struct Select: SQLiteQuery {
    typealias State = Tables

    var sql: SQL

    func run(on database: SQLiteDatabase) throws -> Int {
      try database.execute(self.sql).rows.count
    }
  }

  /// Returns 1 once it is released, and 0 if it has caught an error.
  struct Wait: SQLiteQuery {
    typealias State = Tables

    var id: String

    func run(on database: SQLiteDatabase) -> Int {
      Tables.begun.withLock { $0.append(self.id) }
      _ = Tables.released.wait { $0.contains(self.id) ? true : nil }
      return (try? database.queryFirst("SELECT 1")) ?? 0
    }
  }
}

@Suite("Batches of queries on SQLite", .realTime, .timeLimit(.minutes(5)))
struct QueryBatchTests {
  private static let limit: Duration = LoopbackSite.limit

  private func withServer(_ body: (RaftServer<Tables.Machine>) async throws -> Void) async throws {
    try await LoopbackSite.with { site in
      let machine = Tables.Machine(in: site.directory("data"))
      let servers = try await site.cluster(machine, in: "data", of: 1) { $0.allowsClients = true }
      try await servers[0].write(Tables.Run(sql: "CREATE TABLE t (x)"), within: Self.limit)
      try await body(servers[0])
    }
  }

  private func listed<Query: SQLiteQuery>(_ query: Query) throws -> ListedQuery {
    let entry: ListedOperation = try #require(
      Tables.operations.byType[ObjectIdentifier(Query.self)])
    return ListedQuery(operation: query, entry: entry, readsResultBack: false)
  }

  /// Runs the queries in one batch without a time slice, and returns each response or the kind of its error.
  private func run(_ queries: [ListedQuery], at server: RaftServer<Tables.Machine>) async throws
    -> [String]
  {
    let batch = QueryBatch(queries, timeSlice: nil)
    await Tables.Machine.run(batch, at: server, within: Self.limit)
    return try #require(batch.results.current).get().first.map { outcome in
      switch try outcome.get().decoded(as: SQLiteResponse<OperationResult>.self) {
      case .success(let result): "\(try result.get(as: Tables.Select.self))"
      case .failure(let error): "\(error.kind)"
      }
    }
  }

  @Test("Each query has its own errors, and its own limit of rows")
  func limits() async throws {
    try await self.withServer { server in
      let large: SQL = "SELECT zeroblob(20 << 20) FROM (VALUES (1), (2))"
      let tooLarge: SQL = "SELECT zeroblob(20 << 20) FROM (VALUES (1), (2), (3), (4))"
      let statements: [SQL] = [
        "SELECT y FROM t", large, "INSERT INTO t VALUES (1)", large, "SELECT 1", tooLarge,
        "SELECT 1",
      ]
      let queries: [ListedQuery] = try statements.map { try self.listed(Tables.Select(sql: $0)) }
      // A query that meets a limit ends the batch.
      #expect(
        try await self.run(queries, at: server) == ["invalid", "2", "rejected", "2", "1", "limit"])
    }
  }

  @Test("A query that the writer interrupts runs again, although it has caught the error")
  func interrupted() async throws {
    try await self.withServer { server in
      let select: ListedQuery = try self.listed(Tables.Select(sql: "VALUES (1), (2)"))
      let queries: [ListedQuery] = [select, try self.listed(Tables.Wait(id: "again")), select]
      async let running: [String] = self.run(queries, at: server)
      try await LoopbackSite.until { Tables.begun.withLock { $0.contains("again") } }
      try await server.read(within: Self.limit) { $0.store.readers.interrupt() }
      Tables.release("again")
      let responses: [String] = try await running
      #expect(responses == ["2", "1", "2"])
      #expect(Tables.begun.withLock { $0.count { $0 == "again" } } == 2)
    }
  }

  @Test("The neighbors of a slow query get their responses while it runs")
  func slow() async throws {
    try await self.withServer { server in
      let client = try RaftClient<Tables.Machine>([server.member.address])
      let select = Tables.Select(sql: "VALUES (1), (2)")
      try await withThrowingTaskGroup(of: Int.self) { group in
        defer { Tables.release("slow") }
        for position in 0..<101 {
          group.addTask {
            position == 50
              ? try await client.read(Tables.Wait(id: "slow"), within: Self.limit)
              : try await client.read(select, within: Self.limit)
          }
        }
        for _ in 0..<100 {
          let response: Int? = try await group.next()
          #expect(response == 2)
        }
        Tables.release("slow")
        let last: Int? = try await group.next()
        #expect(last == 1)
      }
      await client.close()
    }
  }

  @Test("A query shares no transaction that began before its call")
  func sharedTransaction() async throws {
    try await self.withServer { server in
      let count: SQL = "SELECT count(*) FROM t"
      try await withThrowingTaskGroup(of: Int?.self) { group in
        defer { Tables.release("shared") }
        // These have read the table, and hold all threads.
        for _ in 0..<8 {
          group.addTask {
            try await server.query(within: Self.limit) { database in
              defer { _ = Tables.Wait(id: "shared").run(on: database) }
              return try database.queryFirst(count)
            }
          }
        }
        try await LoopbackSite.until { Tables.begun.withLock { $0.count { $0 == "shared" } } == 8 }
        try await server.write(Tables.Run(sql: "INSERT INTO t VALUES (1)"), within: Self.limit)
        group.addTask { try await server.queryFirst(count, within: Self.limit) }
        let readers: Readers = try #require(server.node.durableStore as? SQLiteStore).readers
        try await LoopbackSite.until { readers.waitingCount == 1 }
        Tables.release("shared")
        let total: Int = try await group.reduce(0) { $0 + ($1 ?? 0) }
        #expect(total == 1)
      }
    }
  }

  @Test("No result leaves if the index of the write-ahead log has lost content")
  func lostIndex() async throws {
    try await self.withServer { server in
      let store = try #require(server.node.durableStore as? SQLiteStore)
      try await server.write(Tables.Run(sql: "INSERT INTO t VALUES (1)"), within: Self.limit)
      let select = Tables.Select(sql: "SELECT x FROM t")
      #expect(try await server.read(select, within: Self.limit) == 1)
      try SystemFileSystem().open(store.path + "-shm", .readWrite)
        .write([UInt8](repeating: 0, count: 4 << 12), at: 4 << 12)
      let results: QueryBatch.Results? = try? await MachineCapabilities<Tables.Machine>()
        .run([self.listed(select), self.listed(select)], at: server, .local, Self.limit)
      #expect(results?.first.contains { $0.byteCount > 0 } != true)
      // The failure stops the server, which may close the database before the results are judged.
      await server.shutdown()
      #expect(!Tables.Machine.isIntact(at: server))
    }
  }
}
#endif
