#if SQLite
import RaftTesting
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("Restarts on SQLite", .realTime, .timeLimit(.minutes(5)))
struct RestartTests {
  @Test("A server that has stopped releases its database")
  func release() async throws {
    try await TestCluster.run(
      machine: { SQLMachine(in: $0) }, servers: 1,
      body: { cluster in
        weak var store: SQLiteStore?
        store = try await cluster[1].read { $0.store }
        try await cluster[1].execute("CREATE TABLE t (x)", key: "key")
        #expect(try await cluster[1].query("SELECT count(*) FROM t") == [0])
        try await cluster.stop(1)
        try await cluster.wait { store == nil }
      })
  }

  @Test("A start without a leader keeps the responses of the last batch")
  func withoutLeader() async throws {
    try await TestCluster.run(
      machine: { SQLMachine(in: $0) }, servers: 2,
      body: { cluster in
        let insert: SQL = "INSERT INTO t DEFAULT VALUES"
        try await cluster[1].migrate(["CREATE TABLE t (id INTEGER PRIMARY KEY)"])
        try await cluster[1].execute(insert, key: "last")
        try await cluster.stopAll()
        try await cluster.restart(1)
        try await cluster.wait { try cluster[1].node.metrics.applied != nil }
        try await cluster.stopAll()
        for id in cluster.ids { try await cluster.restart(id) }
        #expect(try await cluster[1].execute(insert, key: "last").lastInsertedRowID == 1)
      })
  }
}
#endif
