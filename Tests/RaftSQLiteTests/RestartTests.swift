#if SQLite
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("Restarts on SQLite", .realTime, .timeLimit(.minutes(5)))
struct RestartTests {
  @Test("A server that has stopped releases its database")
  func release() async throws {
    try await BackupSite.with { site in
      weak var store: SQLiteStore?
      do {
        let machine = SQLMachine(in: site.directory("a"), logger: site.logger)
        let server = try await site.start(machine, in: "a").server
        store = machine.store
        try await server.execute("CREATE TABLE t (x)", key: "key", within: BackupSite.limit)
        #expect(try await server.query("SELECT count(*) FROM t", within: BackupSite.limit) == [0])
        await site.stopAll()
      }
      try await BackupSite.until { store == nil }
    }
  }

  @Test("A start without a leader keeps the responses of the last batch")
  func withoutLeader() async throws {
    try await BackupSite.with { site in
      func start(_ count: Int) async throws -> RaftServer<SQLMachine> {
        var servers: [RaftServer<SQLMachine>] = []
        for index in 0..<count {
          let machine = SQLMachine(in: site.directory("a", at: index))
          servers.append(try await site.start(machine, in: "a", at: index, of: 2).server)
        }
        return servers[0]
      }
      let (limit, insert): (Duration, SQL) = (BackupSite.limit, "INSERT INTO t DEFAULT VALUES")
      var server = try await start(2)
      try await server.migrate(["CREATE TABLE t (id INTEGER PRIMARY KEY)"], within: limit)
      try await server.execute(insert, key: "last", within: limit)
      await site.stopAll()
      server = try await start(1)
      try await BackupSite.until { server.node.metrics.applied != nil }
      await site.stopAll()
      server = try await start(2)
      #expect(try await server.execute(insert, key: "last", within: limit).lastInsertedRowID == 1)
    }
  }
}
#endif
