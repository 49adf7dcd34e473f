#if SQLite
import RaftTesting
import RaftConcurrency
import TestPace
import Testing

@testable import RaftSQLite
@testable import RaftService

@Suite("Observed queries", .realTime, .timeLimit(.minutes(5)))
struct ObservedQueryTests {
  @Test("Rows follow the writes, the database sleeps between them, and errors end the sequence")
  func rows() async throws {
    try await TestCluster.runHosts(
      machine: { SQLMachine(in: $0.directory) }, servers: 1,
      body: { hosts in
        let host = try hosts[1]
        try await host.createGroup("a")
        let server = try await host.group("a")
        try await server.migrate(["CREATE TABLE t (n)", "CREATE TABLE u (n)"])
        let seen = Guarded<[[Int]]>([])
        let reader = hosts.task {
          let query = server.observe("SELECT n FROM t ORDER BY n", as: Int.self)
          for try await rows in query { seen.withLock { $0.append(rows) } }
        }
        var count = server.observe { database in
          let rows = try database.query("SELECT count(*) FROM u", as: Int.self)
          return rows[0]
        }.makeAsyncIterator()
        #expect(try await count.next() == 0)
        try await hosts.wait { seen.withLock { $0 == [[]] } }
        try await server.execute("INSERT INTO u VALUES (1)")
        #expect(try await count.next() == 1)

        try await hosts.wait { host.nodes.databases.openCount == 0 }
        try await server.execute("INSERT INTO t VALUES (2), (1)")
        try await hosts.wait { seen.withLock { $0 == [[], [1, 2]] } }
        try await server.execute("DROP TABLE t")
        await #expect(throws: SQLiteError.self) { try await hosts.wait(for: reader) }
        await host.shutdown()
        await #expect(throws: ClusterError.self) { try await count.next() }
      })
  }
}
#endif
