#if SQLite
import RaftTesting
import RaftSQLite
import RaftService
import TestPace
import Testing

@Suite("Backups of hosts on SQLite", .realTime, .timeLimit(.minutes(5)))
struct HostBackupTests {
  private static let insert: SQL = "INSERT INTO t (x) VALUES (randomblob(300000))"

  private static func run(
    servers: Int, restoring path: String? = nil,
    body: @Sendable (TestCluster<RaftHost<SQLMachine>>) async throws -> Void
  ) async throws {
    try await TestCluster.runHosts(
      machine: { SQLMachine(in: $0.directory) }, servers: servers,
      configure: { $1.server.restore = path }, body: body)
  }

  @Test("Databases of several pieces come back with their keys", arguments: [false, true])
  func roundTrip(isAtStart: Bool) async throws {
    try await Self.run(servers: 2) { old in
      let path = try "\(old.directory)/backup"
      for (host, name) in try zip([old[1], old[2]], ["a/b", ".."]) {
        try await host.createGroup(name, on: [host.member.id])
        let server = try await host.group(name)
        try await server.migrate(["CREATE TABLE t (id INTEGER PRIMARY KEY, x)"])
        for key in 1...2 {
          try await server.execute(Self.insert, key: "\(key)")
        }
      }
      #expect(try await old[1].backUp(to: path, retryingFor: .seconds(30)).byteCount > 1_200_000)
      try await Self.run(servers: 3, restoring: isAtStart ? path : nil) { new in
        if !isAtStart { try await new[2].restore(from: path, retryingFor: .seconds(30)) }
        for name in ["a/b", ".."] {
          for (id, key) in zip(new.ids, [3, 1, 4]) {
            let result = try await new[id].group(name)
              .execute(Self.insert, key: "\(key)")
            #expect(result.lastInsertedRowID == key)
          }
        }
      }
    }
  }

  @Test("A database is replaced while a host is down, and all hosts then have the restored rows")
  func replacement() async throws {
    try await Self.run(servers: 3) { cluster in
      let path: String = try "\(cluster.directory)/backup"
      try await cluster[1].createGroup("a")
      let server: RaftServer<SQLMachine> = try await cluster[1].group("a")
      try await server.migrate(["CREATE TABLE t (id INTEGER PRIMARY KEY, x)"])
      for _ in 1...2 { try await server.execute(Self.insert) }
      try await cluster[1].backUp(to: path)
      for down in cluster.ids {
        let host: RaftHost<SQLMachine> = try cluster[down == 1 ? 2 : 1]
        try await host.group("a").execute("DELETE FROM t")
        try await cluster.crash(down)
        try await host.replaceGroup("a", restoring: path)
        #expect(try await host.group("a").execute(Self.insert).lastInsertedRowID == 3)
        try await cluster.restart(down)
        try await cluster.advance(by: .seconds(1))
        for id in cluster.ids {
          let ids: [Int] = try await cluster[id].group("a").query("SELECT id FROM t")
          #expect(ids == [1, 2, 3])
        }
      }
    }
  }
}
#endif
