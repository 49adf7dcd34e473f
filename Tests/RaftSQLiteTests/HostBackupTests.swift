#if SQLite
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("Backups of hosts on SQLite", .realTime, .timeLimit(.minutes(5)))
struct HostBackupTests {
  private typealias Hosts = ServerCluster<RaftHost<SQLMachine>>

  private static let limit = Hosts.limit
  private static let insert: SQL = "INSERT INTO t (x) VALUES (randomblob(300000))"

  private static func start(_ site: Hosts, restoring path: String? = nil) async throws
    -> [RaftHost<SQLMachine>]
  {
    try await site.startAll {
      try await RaftHost(at: $0, in: $1, peers: site.addresses) {
        SQLMachine(in: $0.directory)
      } configure: {
        ($0.server.restore, $0.server.logger) = (path, site.logger)
      }
    }
  }

  @Test("Databases of several pieces come back with their keys", arguments: [false, true])
  func roundTrip(isAtStart: Bool) async throws {
    try await Hosts.run(addresses: 2) { old in
      let (hosts, path) = (try await Self.start(old), "\(old.directory)/backup")
      for (host, name) in zip(hosts, ["a/b", ".."]) {
        try await host.createGroup(name, on: [host.member.id], within: Self.limit)
        let server = try await host.group(name, within: Self.limit)
        try await server.migrate(["CREATE TABLE t (id INTEGER PRIMARY KEY, x)"], within: Self.limit)
        for key in 1...2 {
          try await server.execute(Self.insert, key: "\(key)", within: Self.limit)
        }
      }
      #expect(try await hosts[0].backUp(to: path, retryingFor: Self.limit).byteCount > 1_200_000)
      await old.stopAll()
      try await Hosts.run(addresses: 3) { new in
        let hosts = try await Self.start(new, restoring: isAtStart ? path : nil)
        if !isAtStart { try await hosts[1].restore(from: path, retryingFor: Self.limit) }
        for name in ["a/b", ".."] {
          for (host, key) in zip(hosts, [3, 1, 4]) {
            let result = try await host.group(name, within: Self.limit)
              .execute(Self.insert, key: "\(key)", within: Self.limit)
            #expect(result.lastInsertedRowID == key)
          }
        }
      }
    }
  }
}
#endif
