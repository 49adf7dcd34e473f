#if SQLite
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("Databases that the registry does not know", .realTime, .timeLimit(.minutes(5)))
struct SetAsideDatabaseTests {
  @Test("A group that is newer than a restored backup is set aside with its rows and keys")
  func restoredRegistry() async throws {
    try await LoopbackCluster<RaftHost<SQLMachine>>.run(addresses: 1) { site in
      let (limit, backup) = (LoopbackSite.limit, site.directory + "/all.backup")
      func start(restoring: String?) async throws -> RaftHost<SQLMachine> {
        try await site.startHosts {
          SQLMachine(in: $0.directory)
        } configure: {
          ($0.server.restore, $0.configuration.snapshotAfter) = (restoring, 5)
        }[0]
      }
      var host = try await start(restoring: nil)
      func insert(_ keys: [Int]) async throws {
        for key in keys {
          let result = try await host.group("a", within: limit).execute(
            "INSERT INTO t DEFAULT VALUES", key: "\(key)", within: limit)
          #expect(result.lastInsertedRowID == key)
        }
      }
      try await host.backUp(to: backup)
      try await host.createGroup("a", within: limit)
      try await host.group("a", within: limit).migrate(
        ["CREATE TABLE t (id INTEGER PRIMARY KEY)"], within: limit)
      try await insert(Array(1...8))
      await site.stopAll()
      try SystemFileSystem().removeAll(site.directory + "/0/directory")

      host = try await start(restoring: backup)
      try await LoopbackSite.until {
        site.count(ofMessage: "set-aside replica can be restored or discarded") == 1
      }
      try await host.restore(from: site.directory + "/0/set-aside/1-1/backup")
      try await insert([2, 8, 9])
    }
  }
}
#endif
