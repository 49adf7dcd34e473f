#if SQLite
import RaftFiles
import RaftSQLite
import RaftTesting
import Testing

@Suite("Rows that secure_delete has erased leave the Raft log")
struct ErasureTests {
  private enum People: SQLiteApplication {
    static let operations: Operations<People> = ["run": Run.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE people (mail)"]
  }

  private struct Run: SQLiteOperation {
    let text: String

    func apply(to database: SQLiteDatabase, in step: Step<People>) throws {
      try database.execute(SQL(text: self.text))
    }
  }

  private static let secret: String = "eve.secret@example.org"

  /// Whether a file at or below a path has the secret.
  private static func hasSecret(at path: String, on files: any FileSystem) throws -> Bool {
    guard try files.status(of: path)?.kind == .directory else {
      return (try? files.readFile(at: path))?.contains(Array(Self.secret.utf8)) == true
    }
    return try files.names(in: path).contains {
      try Self.hasSecret(at: FilePath.joining(path, $0), on: files)
    }
  }

  /// The numbers of the servers whose Raft logs have the secret.
  private static func holders(in cluster: TestCluster<some Any>) throws -> [Int] {
    try (1...3).filter { try Self.hasSecret(at: "/", on: cluster.disk($0)) }
  }

  private static func addAndDelete(at server: RaftServer<People.Machine>, isSecure: Bool = true)
    async throws
  {
    if isSecure { try await server.write(Run(text: "PRAGMA secure_delete = ON")) }
    try await server.write(Run(text: "INSERT INTO people VALUES ('ann'), ('\(Self.secret)')"))
    try await server.write(Run(text: "DELETE FROM people WHERE mail <> 'ann'"))
  }

  private static func count(at server: RaftServer<People.Machine>) async throws -> Int? {
    try await server.queryFirst("SELECT count(*) FROM people")
  }

  @Test(
    "Servers erase them within two minutes, idle or busy, and survive a crash",
    arguments: [false, true])
  func servers(isBusy: Bool) async throws {
    try await TestCluster.run {
      People.Machine(in: $0)
    } body: { cluster in
      try await Self.addAndDelete(at: cluster.leader)
      #expect(try Self.holders(in: cluster).count >= 2)
      for _ in 0..<24 {
        if isBusy { try await cluster.leader.write(Run(text: "INSERT INTO people VALUES (1)")) }
        await cluster.clock.sleep(for: .seconds(5))
      }
      #expect(try Self.holders(in: cluster) == [])
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      try await cluster.leader.write(Run(text: "INSERT INTO people VALUES (1)"))
      #expect(try await Self.count(at: cluster.follower) == (isBusy ? 26 : 2))
    }
  }

  @Test(
    "Hosts erase them, also after a crash, and keep the logs of other groups",
    arguments: [false, true])
  func hosts(crashes: Bool) async throws {
    try await TestCluster.runHosts {
      People.Machine(in: $0.directory)
    } body: { cluster in
      for group in ["a", "b"] { try await cluster[1].createGroup(group) }
      try await cluster.leader(of: "b").write(Run(text: "INSERT INTO people VALUES (1)"))
      try await Self.addAndDelete(at: cluster.leader(of: "a"))
      #expect(try Self.holders(in: cluster).count >= 2)
      if crashes {
        for id in cluster.ids { try await cluster.crash(id) }
        for id in cluster.ids { try await cluster.restart(id) }
      }
      await cluster.clock.sleep(for: .seconds(120))
      #expect(try Self.holders(in: cluster) == [])
      #expect(try await cluster.leader(of: "b").node.metrics.purged == nil)
      #expect(try await Self.count(at: cluster.follower(of: "a")) == 1)
    }
  }

  @Test("Rows that were written over several rounds stay in no file that is used again")
  func reusedFiles() async throws {
    try await TestCluster.run {
      People.Machine(in: $0)
    } body: { cluster in
      try await cluster.leader.write(Run(text: "PRAGMA secure_delete = ON"))
      for _ in 0..<66 {
        try await cluster.leader.write(Run(text: "INSERT INTO people VALUES ('\(Self.secret)')"))
        await cluster.clock.sleep(for: .seconds(1))
      }
      try await cluster.leader.write(Run(text: "DELETE FROM people"))
      await cluster.clock.sleep(for: .seconds(120))
      #expect(try Self.holders(in: cluster) == [])
    }
  }

  @Test("A new leader keeps its entries for the former one")
  func formerLeader() async throws {
    try await TestCluster.run {
      People.Machine(in: $0)
    } body: { cluster in
      try await Self.addAndDelete(at: cluster.leader)
      try await cluster.crash(.leader)
      let leader: RaftServer<People.Machine> = try await cluster.leader
      try await leader.write(Run(text: "DELETE FROM people"))
      await cluster.clock.sleep(for: .seconds(65))
      #expect(leader.node.metrics.purged == nil)
    }
  }

  @Test("A leader keeps its entries for a member that is down, but only for an hour")
  func absentMember() async throws {
    try await TestCluster.run {
      People.Machine(in: $0)
    } body: { cluster in
      try await cluster.leader.write(Run(text: "DELETE FROM people"))
      try await cluster.advance(by: .seconds(1))
      let absent: NodeID = try await cluster.crash(.follower)
      let leader: RaftServer<People.Machine> = try await cluster.leader
      try await Self.addAndDelete(at: leader)
      await cluster.clock.sleep(for: .seconds(120))
      #expect(try Self.holders(in: cluster) == [Int(leader.node.id.rawValue)])
      try await cluster.advance(by: .seconds(3600))
      await cluster.clock.sleep(for: .seconds(60))
      #expect(try Self.holders(in: cluster) == [])
      try await cluster.restart(absent)
      #expect(try await Self.count(at: cluster[absent]) == 1)
    }
  }

  @Test("Without the setting, the Raft log stays")
  func unchanged() async throws {
    try await TestCluster.run {
      People.Machine(in: $0)
    } body: { cluster in
      try await Self.addAndDelete(at: cluster.leader, isSecure: false)
      await cluster.clock.sleep(for: .seconds(65))
      #expect(try await cluster.leader.node.metrics.purged == nil)
    }
  }
}
#endif
