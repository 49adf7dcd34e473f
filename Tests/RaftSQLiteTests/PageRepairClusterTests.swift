#if SQLite
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftSQLite

@Suite("Clusters with a corrupt page on every replica", .realTime, .timeLimit(.minutes(5)))
struct PageRepairClusterTests {
  private static let limit = LoopbackSite.limit

  /// Corrupts a different page on each server, and then changes all those pages.
  private func corruptAndWrite(_ servers: [RaftServer<SQLMachine>]) async throws {
    try await servers[0].migrate(["CREATE TABLE t (n, x)"], within: Self.limit)
    try await servers[0].execute(
      "\(numbers(10)) INSERT INTO t SELECT 2, randomblob(3000) FROM n", within: Self.limit)
    for (server, number) in zip(servers, 10...) {
      try await server.read(within: Self.limit) { machine in
        Result {
          // This copies the write-ahead log into the file.
          _ = try machine.freeze()
          try machine.store.corrupt(page: number)
        }
      }.get()
    }
    try await servers[0].execute("UPDATE t SET n = 3", within: Self.limit)
    for server in servers {
      #expect(try await server.query("SELECT sum(n) FROM t", within: Self.limit) == [30])
      #expect(try await server.query("PRAGMA integrity_check", within: Self.limit) == ["ok"])
    }
  }

  @Test("Servers repair each other, and none stops")
  func servers() async throws {
    try await LoopbackCluster<RaftServer<SQLMachine>>.run(addresses: 3) { site in
      try await self.corruptAndWrite(
        site.startAll {
          try await RaftServer(SQLMachine(in: $1), at: $0, in: $1, peers: site.addresses)
        })
    }
  }

  @Test("The servers of a test cluster repair each other too")
  func virtualTime() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      try await self.corruptAndWrite(cluster.ids.map { try cluster[$0] })
    }
  }

  @Test("The replicas of a group repair each other, and none stops")
  func hosts() async throws {
    try await LoopbackCluster<RaftHost<SQLMachine>>.run(addresses: 3) { site in
      let hosts = try await site.startHosts { SQLMachine(in: $0.directory) }
      try await hosts[0].createGroup("a", within: Self.limit)
      var servers: [RaftServer<SQLMachine>] = []
      for host in hosts { servers.append(try await host.group("a", within: Self.limit)) }
      try await self.corruptAndWrite(servers)
    }
  }
}
#endif
