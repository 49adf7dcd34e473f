#if SQLite
import RaftConcurrency
import RaftFiles
import RaftSQLite
import RaftTesting
import Testing

@Suite struct SQLiteTests {
  @Test func runsDatabasesInDirectoriesThatItRemoves() async throws {
    let directories = Guarded<Set<String>>([])
    try await TestCluster.run { directory in
      directories.withLock { _ = $0.insert(directory) }
      return SQLMachine(in: directory)
    } body: { cluster in
      try await cluster.follower.execute("CREATE TABLE t (n)")
      let crashed = try await cluster.crash(.leader)
      try await cluster.follower.execute("INSERT INTO t VALUES (7)")
      try await cluster.restart(crashed)
      try await cluster.empty(cluster.id(of: .follower))
      try await cluster.advance(by: .seconds(3600))
      let start = cluster.now
      for id in cluster.ids {
        #expect(try await cluster[id].query("SELECT n FROM t", as: Int.self) == [7])
      }
      // A query runs on another thread, and takes no virtual time.
      let slow: SQL =
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 50000) SELECT max(n) FROM c"
      #expect(try await cluster[1].query(slow, as: Int.self) == [50000])
      #expect(cluster.now == start)
      #expect(cluster.logRecords.contains { $0.message.hasPrefix("SQL commands now run") })
    }
    #expect(directories.withLock { $0.count } == 3)
    for directory in directories.withLock({ $0 }) {
      #expect(try SystemFileSystem().status(of: String(directory.dropLast(2))) == nil)
    }
  }

  @Test func runsDatabasesOfGroups() async throws {
    try await TestCluster.runHosts {
      SQLMachine(in: $0.directory)
    } prepare: {
      $0.prepareEachReplica { _, group in try await group.migrate(["CREATE TABLE t (n)"]) }
    } body: { cluster in
      try await cluster[1].createGroup("a")
      try await cluster.follower(of: "a").execute("INSERT INTO t VALUES (7)")
      try await cluster.crash(cluster.leader(of: "a").member.id)
      try await cluster.advance(by: .seconds(3600))
      #expect(try await cluster.follower(of: "a").query("SELECT n FROM t", as: Int.self) == [7])
      #expect(cluster.logRecords.contains { $0.message.hasPrefix("SQL commands now run") })
    }
  }

  @Test func rejectsADatabaseAsAValue() async {
    let text = await failure { try await TestCluster.run(SQLMachine(in: "unused")) { _ in } }
    #expect(text.contains("would share"))
  }
}
#endif
