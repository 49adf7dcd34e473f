#if SQLite
import RaftFileStore
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("Servers and hosts on SQLite that lost their majority", .realTime, .timeLimit(.minutes(5)))
struct HostRecoveryTests {
  private typealias Hosts = ServerCluster<RaftHost<SQLMachine>>

  private static let limit = Hosts.limit
  private static let insert: SQL = "INSERT INTO t DEFAULT VALUES"
  private static let largeTable = [
    "CREATE TABLE large (x)", "INSERT INTO large VALUES (zeroblob(200000))",
  ]

  private static func withHosts(
    _ site: Hosts, _ body: ([RaftHost<SQLMachine>]) async throws -> Void
  ) async throws {
    let hosts = try await site.startAll {
      try await RaftHost(at: $0, in: $1, peers: site.addresses) {
        SQLMachine(in: $0.directory)
      } configure: {
        ($0.configuration.snapshotAfter, $0.server.logger) = (5, site.logger)
      }
    }
    try await body(hosts)
    await site.stopAll()
  }

  /// Changes a byte in the middle of a large value, where opening the database does not read.
  private static func corrupt(_ path: String) throws {
    let file = try SystemFileSystem().open(path, .readWrite)
    try file.write([file.read(exactly: 1, at: 100_000)[0] ^ 4], at: 100_000)
  }

  @Test("A salvage finds a corrupt page that opening the database does not read")
  func corruptServer() async throws {
    try await ServerCluster<RaftServer<SQLMachine>>.run(addresses: 1) { site in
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
    try await Hosts.run(addresses: 3) { site in
      var path = ""
      try await Self.withHosts(site) { hosts in
        try await hosts[0].createGroup("a", within: Self.limit)
        let server = try await hosts[0].group("a", within: Self.limit)
        try await server.migrate(
          Self.largeTable + ["CREATE TABLE t (id INTEGER PRIMARY KEY)"], within: Self.limit)
        path = try await server.read(within: Self.limit) { $0.store.path }
        for key in 1...8 {
          try await server.execute(Self.insert, key: "\(key)", within: Self.limit)
        }
      }
      if isCorrupt { try Self.corrupt(path) }
      for index in 1...2 { try SystemFileSystem().removeAll("\(site.directory)/\(index)") }
      let store = try await FileStore.open(directory: site.directory + "/0/directory", node: 1)
      let registry = try await UnsafeRecovery.examine(
        1, logStore: store.log, snapshotStore: store.snapshots)
      try await registry.perform(
        acknowledging: .everythingAfterMayBeLost(registry.lastLogID), reason: "Ann")

      try await Self.withHosts(site) { hosts in
        var found: GroupRecovery?
        try await Hosts.until {
          found = try? await hosts[0].examineGroup("a")
          return found != nil
        }
        do throws(ClusterError) {
          try await hosts[0].recoverGroup(
            "a", acknowledging: .everythingAfterMayBeLost(found?.lastLogID), reason: "Ann",
            within: Self.limit)
          #expect(!isCorrupt)
        } catch {
          #expect(isCorrupt && error.message.hasPrefix("this replica is corrupt"), "\(error)")
          return
        }
        try await Hosts.until { await hosts[2].status.problemCount == 0 }
        let server = try await hosts[2].group("a", within: Self.limit)
        for key in [2, 8, 9] {
          let result = try await server.execute(Self.insert, key: "\(key)", within: Self.limit)
          #expect(result.lastInsertedRowID == key)
        }
      }
    }
  }
}
#endif
