#if SQLite
import RaftFileStore
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("Hosts on SQLite that lost their majority", .realTime, .timeLimit(.minutes(5)))
struct HostRecoveryTests {
  private typealias Hosts = ServerCluster<RaftHost<SQLMachine>>

  private static let limit = Hosts.limit
  private static let insert: SQL = "INSERT INTO t DEFAULT VALUES"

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

  @Test("One host of three brings back the directory, and a group with its keys")
  func lastHost() async throws {
    try await Hosts.run(addresses: 3) { site in
      try await Self.withHosts(site) { hosts in
        try await hosts[0].createGroup("a", within: Self.limit)
        let server = try await hosts[0].group("a", within: Self.limit)
        try await server.migrate(["CREATE TABLE t (id INTEGER PRIMARY KEY)"], within: Self.limit)
        for key in 1...8 {
          try await server.execute(Self.insert, key: "\(key)", within: Self.limit)
        }
      }
      for place in 1...2 { try SystemFileSystem().removeAll("\(site.directory)/\(place)") }
      let store = try await FileStore.open(directory: site.directory + "/0/directory", node: 1)
      let directory = try await UnsafeRecovery.examine(
        1, logStore: store.log, snapshotStore: store.snapshots)
      try await directory.perform(
        acknowledging: .everythingAfterMayBeLost(directory.lastLogID), reason: "Ann")

      try await Self.withHosts(site) { hosts in
        var found: GroupRecovery?
        try await Hosts.until {
          found = try? await hosts[0].examineGroup("a")
          return found != nil
        }
        try await hosts[0].recoverGroup(
          "a", acknowledging: .everythingAfterMayBeLost(found?.lastLogID), reason: "Ann",
          within: Self.limit)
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
