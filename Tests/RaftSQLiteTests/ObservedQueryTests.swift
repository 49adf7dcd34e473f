#if SQLite
import RaftConcurrency
import TestPace
import TestServers
import Testing

@testable import RaftSQLite
@testable import RaftService

@Suite("Observed queries", .realTime, .timeLimit(.minutes(5)))
struct ObservedQueryTests {
  private typealias Hosts = ServerCluster<RaftHost<SQLMachine>>

  private static let limit = Hosts.limit

  @Test("Rows follow the writes, the database sleeps between them, and errors end the sequence")
  func rows() async throws {
    try await Hosts.run(addresses: 1) { site in
      let host = try await site.startAll {
        try await RaftHost(at: $0, in: $1, peers: site.addresses) {
          SQLMachine(in: $0.directory, logger: site.logger)
        } configure: {
          $0.server.logger = site.logger
        }
      }[0]
      try await host.createGroup("a", within: Self.limit)
      let server = try await host.group("a", within: Self.limit)
      try await server.migrate(["CREATE TABLE t (n)", "CREATE TABLE u (n)"], within: Self.limit)
      let seen = Guarded<[[Int]]>([])
      let reader = Task {
        let query = server.observe("SELECT n FROM t ORDER BY n", as: Int.self, within: Self.limit)
        for try await rows in query { seen.withLock { $0.append(rows) } }
      }
      var count = server.observe(within: Self.limit) { database in
        let rows = try database.query("SELECT count(*) FROM u", as: Int.self)
        return rows[0]
      }.makeAsyncIterator()
      #expect(try await count.next() == 0)
      try await Hosts.until { seen.withLock { $0 == [[]] } }
      try await server.execute("INSERT INTO u VALUES (1)", within: Self.limit)
      #expect(try await count.next() == 1)

      try await Hosts.until { host.nodes.databases.openCount == 0 }
      try await server.execute("INSERT INTO t VALUES (2), (1)", within: Self.limit)
      try await Hosts.until { seen.withLock { $0 == [[], [1, 2]] } }
      try await server.execute("DROP TABLE t", within: Self.limit)
      await #expect(throws: SQLiteError.self) { try await reader.value }
      await host.shutdown()
      await #expect(throws: ClusterError.self) { try await count.next() }
    }
  }
}
#endif
