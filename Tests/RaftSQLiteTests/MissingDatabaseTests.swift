#if SQLite
import RaftFiles
import RaftSQLite
import RaftTesting
import TestPace
import Testing

@Suite("A server notices that its database is gone")
struct MissingDatabaseTests {
  @Test(
    "It is out of service until the file is back, and its state can be saved meanwhile",
    arguments: ["", "-wal"])
  func moved(suffix: String) async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      let (server, other) = try await (cluster.leader, cluster.follower)
      try await server.execute("CREATE TABLE t (x); INSERT INTO t VALUES (1)")
      let path = try await server.read { $0.store.path + suffix }
      try SystemFileSystem().rename(path, to: path + ".moved")
      try await cluster.wait { await server.readiness.description.contains(path) }
      await #expect(throws: ClusterError.self) { try await server.execute("DELETE FROM t") }
      try await server.backUp(to: cluster.directory + "/backup", consistency: .local)
      try await other.execute("INSERT INTO t VALUES (2)")
      try SystemFileSystem().rename(path + ".moved", to: path)
      try await server.waitUntilReady()
      #expect(try await server.query("SELECT x FROM t", as: Int.self) == [1, 2])
    }
  }

  @Test("A query that misses the file first is unavailable, so that its client goes elsewhere")
  func query() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      let server = try await cluster.leader
      try await server.execute("CREATE TABLE t (x)")
      let store = try await server.read { $0.store }
      try SystemFileSystem().rename(store.path, to: store.path + ".moved")
      let error = await #expect(throws: ClusterError.self) {
        try await store.query(within: .generous) { try $0.query("SELECT x FROM t", as: Int.self) }
      }
      #expect(error?.kind == .unavailable && error?.message.contains(store.path) == true)
      try SystemFileSystem().rename(store.path + ".moved", to: store.path)
    }
  }
}
#endif
