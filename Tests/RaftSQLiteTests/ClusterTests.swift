#if SQLite
import RaftCommandLine
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("A cluster on SQLite", .realTime, .timeLimit(.minutes(5)))
struct ClusterTests {
  private static let limit = LoopbackSite.limit
  private static let migrations = [
    "CREATE TABLE t (id INTEGER PRIMARY KEY, salt DEFAULT (random()))"
  ]
  private static let insert: SQL = "INSERT INTO t DEFAULT VALUES"

  private static func cluster(_ name: String, _ site: LoopbackSite, restoring backup: String? = nil)
    async throws -> [RaftServer<SQLMachine>]
  {
    var servers: [RaftServer<SQLMachine>] = []
    for index in 0..<3 {
      let machine = SQLMachine(in: site.directory(name, at: index))
      let started = try await site.start(machine, in: name, at: index, of: 3) {
        $0.configuration.snapshotAfter = 5
        $0.configuration.entriesKept = 0
        $0.configuration.purgeBatch = 1
        $0.restore = backup
      }
      servers.append(started.server)
    }
    for server in servers { try await server.waitUntilReady(within: Self.limit) }
    return servers
  }

  @Test(
    "Writes anywhere, keys, locks, transfers, restarts and backups work together",
    .needsPrograms("sqlite3"))
  func service() async throws {
    try await LoopbackSite.with { site in
      var servers = try await Self.cluster("old", site)
      for server in servers { try await server.migrate(Self.migrations, within: Self.limit) }
      await servers[2].shutdown()
      for number in 1...30 {
        let result = try await servers[number % 2].execute(
          Self.insert, key: "\(number)", within: Self.limit)
        #expect(result.lastInsertedRowID == number && result.changes == 1)
      }
      try await servers[1].withLock("lock", within: Self.limit) {
        _ = try await $0.write(SQLCommand([Self.insert]), within: Self.limit).get()
      }
      await #expect(throws: SQLiteError.self) {
        try await servers[0].execute("INSERT INTO t (id) VALUES (1)", within: Self.limit)
      }
      let salts: [Int] = try await servers[0].query("SELECT salt FROM t", within: Self.limit)
      #expect(Set(salts).count == 31)
      await site.stopAll()

      servers = try await Self.cluster("old", site)
      try await servers[2].backUp(to: site.file)
      #expect(site.count(ofMessage: "snapshot installed") == 1)
      for isRestored in [false, true] {
        if isRestored { servers = try await Self.cluster("new", site, restoring: site.file) }
        for server in servers {
          let retry = try await server.execute(Self.insert, key: "30", within: Self.limit)
          #expect(retry.lastInsertedRowID == 30)
          #expect(try await server.query("SELECT salt FROM t", within: Self.limit) == salts)
        }
        await site.stopAll()
      }

      let file = site.directory + "/extracted.sqlite"
      try SystemFileSystem().replaceFile(at: file + "-wal", with: [1])
      await #expect(throws: StorageError.self) {
        try await BackupInfo.extractState(of: site.file, to: file)
      }
      try SystemFileSystem().remove(file + "-wal")
      try await BackupInfo.extractState(of: site.file, to: file)
      await #expect(throws: StorageError.self) {
        try await BackupInfo.extractState(of: site.file, to: file)
      }
      let shell = try await ChildProcess.start(
        "/usr/bin/env",
        ["sqlite3", file, "SELECT count(*), integrity_check FROM t, pragma_integrity_check"],
        standardError: "/dev/null")
      #expect(await shell.line(within: Self.limit) == "31|ok")
    }
  }
}
#endif
