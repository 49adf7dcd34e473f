#if SQLite
import RaftTesting
import RaftFiles
import RaftSQLite
import RaftServing
import RaftSockets
import RaftTCPTransport
import TestPace
import TestServers
import Testing

@Suite("SQL that runs once, beside other features", .realTime, .timeLimit(.minutes(5)))
struct ChangeCompositionTests {
  private static let limit = LoopbackSite.limit
  private static let search: SQL = "SELECT body FROM notes WHERE notes MATCH 'raft' ORDER BY body"

  /// Imports a dump, and changes it with a key; then each replica must have the result.
  private static func importAndWrite(at servers: [RaftServer<SQLMachine>], in directory: String)
    async throws
  {
    let dump = "CREATE TABLE t (body); INSERT INTO t VALUES ('a raft'), ('a boat');\n"
    try SystemFileSystem().replaceFile(at: directory + "/dump.sql", with: Array(dump.utf8))
    #expect(try await servers[1].importDatabase(from: directory + "/dump.sql"))
    let fill: SQL = """
      CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes SELECT body FROM t;
      INSERT INTO notes VALUES ('one more raft'); VACUUM
      """
    for server in servers {
      try await server.execute(fill, key: "fill", within: Self.limit)
      let found: [String] = try await server.query(Self.search, within: Self.limit)
      #expect(found == ["a raft", "one more raft"])
    }
  }

  @Test("A group of a host imports a database, and its neighbor keeps its own")
  func group() async throws {
    try await TestCluster.runHosts {
      SQLMachine(in: $0.directory)
    } body: { hosts in
      for name in ["a", "b"] { try await hosts[1].createGroup(name) }
      let neighbor = try await hosts[1].group("b")
      try await neighbor.migrate(["CREATE TABLE t AS SELECT 7 AS x"])
      var replicas: [RaftServer<SQLMachine>] = []
      for id in hosts.ids { replicas.append(try await hosts[id].group("a")) }
      try await Self.importAndWrite(at: replicas, in: hosts.directory)
      #expect(try await neighbor.query("SELECT x FROM t", as: Int.self) == [7])
    }
  }

  @Test(
    "Changes and a refill travel under TLS", .enabled(if: IssuedCertificates.areSupported))
  func encrypted() async throws {
    try await LoopbackSite.with { site in
      let certificates = IssuedCertificates(in: site.directory + "/tls", cluster: "test")
      func start(_ index: Int) async throws -> RaftServer<SQLMachine> {
        let id = UInt64(index + 1)
        try certificates.issue(member: id)
        let security = try ConnectionSecurity.opened(certificates.directory(ofMember: id), .require)
        let machine = SQLMachine(in: site.directory("data", at: index), logger: site.logger)
        return try await site.start(machine, in: "data", at: index, of: 3) {
          $0.transport.security = security
        }.server
      }
      let servers = try await [start(0), start(1), start(2)]
      try await site.waitUntilReady()
      try await Self.importAndWrite(at: servers, in: site.directory)
      try await site.stop(2)
      try SystemFileSystem().removeAll(site.directory("data", at: 2))
      let refilled = try await start(2)
      try await site.waitUntilReady()
      #expect(try await refilled.query(Self.search, as: String.self, within: Self.limit).count == 2)
    }
  }
}
#endif
