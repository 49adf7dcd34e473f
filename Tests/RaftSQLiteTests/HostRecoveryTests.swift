#if SQLite
import RaftTesting
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("Servers and hosts on SQLite that lost their majority", .realTime, .timeLimit(.minutes(5)))
struct HostRecoveryTests {
  private static let limit = LoopbackSite.limit
  private static let insert: SQL = "INSERT INTO t DEFAULT VALUES"
  private static let largeTable = [
    "CREATE TABLE large (x)", "INSERT INTO large VALUES (zeroblob(200000))",
  ]

  /// Changes a byte in the middle of a large value, where opening the database does not read.
  private static func corrupt(_ path: String) throws {
    let file = try SystemFileSystem().open(path, .readWrite)
    try file.write([file.read(exactly: 1, at: 100_000)[0] ^ 4], at: 100_000)
  }

  @Test("A salvage finds a corrupt page that opening the database does not read")
  func corruptServer() async throws {
    try await LoopbackCluster<RaftServer<SQLMachine>>.run(addresses: 1) { site in
      let servers = try await site.startAll {
        try await RaftServer(SQLMachine(in: $1), at: $0, in: $1, peers: site.addresses)
      }
      try await servers[0].migrate(Self.largeTable, within: Self.limit)
      let path = try await servers[0].read(within: Self.limit) { $0.store.path }
      await site.stopAll()
      func prepare() async throws -> Salvage? {
        try await Salvage.prepare(directory: site.directory + "/0", node: 1) { SQLMachine(in: $0) }
      }
      #expect(try await prepare() == nil)
      try Self.corrupt(path)
      let salvage = try #require(try await prepare())
      #expect(salvage.losses.contains { $0.hasPrefix("corrupt: the database") })
      salvage.discard()
    }
  }

  @Test(
    "One host of three brings back the registry, and a group with its keys unless that is corrupt",
    arguments: [false, true])
  func lastHost(isCorrupt: Bool) async throws {
    try await TestCluster.runHosts {
      SQLMachine(in: $0.directory)
    } configure: {
      $1.configuration.snapshotAfter = 5
    } body: { hosts in
      try await hosts[1].createGroup("a")
      let server = try await hosts[1].group("a")
      try await server.migrate(
        Self.largeTable + ["CREATE TABLE t (id INTEGER PRIMARY KEY)"])
      let path = try await server.read { $0.store.path }
      for key in 1...8 {
        try await server.execute(Self.insert, key: "\(key)")
      }
      for number in 1...3 { try await hosts.stop(number, losingDisk: number > 1) }
      if isCorrupt { try Self.corrupt(path) }
      try await hosts.recoverFirst(in: hosts.directory(1) + "/directory")
      for number in 1...3 { try await hosts.start(number) }
      try await hosts.waitUntilReady()
      let survivor = try hosts[1]
      var found: GroupRecovery?
      try await hosts.wait {
        found = try? await hosts[1].examineGroup("a")
        return found != nil
      }
      do throws(ClusterError) {
        try await survivor.recoverGroup(
          "a", acknowledging: .everythingAfterMayBeLost(found?.lastLogID), reason: "Ann")
        #expect(!isCorrupt)
      } catch {
        #expect(isCorrupt && error.message.hasPrefix("this replica is corrupt"), "\(error)")
        return try await hosts.abandon()
      }
      try await hosts.wait { try await hosts[3].status.problemCount == 0 }
      for key in [2, 8, 9] {
        let result = try await hosts[3].group("a").execute(Self.insert, key: "\(key)")
        #expect(result.lastInsertedRowID == key)
      }
    }
  }
}
#endif
