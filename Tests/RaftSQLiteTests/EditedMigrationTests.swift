#if SQLite
import RaftMemoryStore
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftSQLite
@testable import RaftService

@Suite("Migrations that were edited after they had run")
struct EditedMigrationTests {
  private typealias First = Users.First
  private typealias Edited = Users.Edited

  private static let step: String =
    "CREATE TABLE t (x DEFAULT '--a', \"/*b*/\", [--c]);\nSELECT 4 - -2"

  private static func operate<Server>(_ cluster: TestCluster<Server>, at number: Int)
    -> OperatorClient
  {
    let address: String = cluster.address(number)
    let transport = cluster.network.makeTransport(
      on: cluster.clock.taskExecutor ?? globalConcurrentExecutor)
    return OperatorClient(of: address, timeout: .seconds(30)) {
      name, body, limit throws(TransportError) in
      try await transport.call(name, body, at: address, member: nil, within: limit)
    }
  }

  @Test(
    "Comments and white space make no difference, but anything else does",
    arguments: [
      ("-- it's new\n" + Self.step + " -- end", true), (Self.step + "/* open", true),
      (Self.step.replacing("', ", with: "' /* ' */,\n"), true),
      (Self.step.replacing("TABLE t (", with: "TABLE/**/t( -- /*\n"), true),
      (Self.step.replacing("--a", with: "--z"), false),
      (Self.step.replacing("/*b*/", with: "/*z*/"), false),
      (Self.step.replacing("--c", with: "--z"), false),
      (Self.step.replacing("- -", with: "--"), false),
      (Self.step.replacing("\n", with: " -- "), false),
      (Self.step.replacing("TABLE", with: "TA/**/BLE"), false),
      (Self.step + " /*/ */ + 1", false),
    ])
  func comparison(text: String, isSame: Bool) throws {
    let log = try ChangeLog()
    _ = try log.run(SQLCommand([], migrations: [Self.step])).get()
    let response: SQLiteResponse<[SQLResult]> = try log.run(SQLCommand([], migrations: [text]))
    #expect(response == (isSame ? .success([]) : .failure(.differentMigration(at: 0))))
  }

  @Test(
    "Texts are compared by SQLite's tokens",
    arguments: [
      ("cents>0", "cents > 0", true), ("a.b=-1*c||'x'", "a . b = - 1 * c || 'x'", true),
      ("a->>'b'<=.5", "a ->> 'b' <= .5", true), ("0x1e-5", "0x1e - 5", true),
      ("e-5+1e-5-2", "e - 5 + 1e-5 - 2", true), ("AS\"a\"", "AS \"a\"", true),
      ("max'a'", "max 'a'", true), ("'a b'", "'a\n  b' -- c", true), ("'a b'", "'ab'", false),
      ("1e-5", "1e - 5", false), ("1.5", "1 .5", false), ("x'ab'", "x 'ab'", false),
      ("'a''b'", "'a' 'b'", false), ("a->>b", "a-> >b", false), ("größe", "grö ße", false),
      (":a", ": a", false), ("1; -- x\nDELETE FROM t", "1; -- x DELETE FROM t", false),
    ])
  func tokens(first: String, second: String, isSame: Bool) {
    #expect(MigrationHistory.isSame(first, second) == isSame)
  }

  @Test(
    "An operator stays whole", arguments: ["<=", ">=", "<>", "!=", "==", "||", "<<", ">>", "->"])
  func operators(text: String) {
    #expect(MigrationHistory.isSame("a\(text)b", "a \(text) b"))
    #expect(!MigrationHistory.isSame("a\(text)b", "a\(text.prefix(1)) \(text.suffix(1))b"))
  }

  @Test("A line end that ends a comment makes a difference")
  func lineEnd() throws {
    let log = try ChangeLog()
    _ = try log.run(SQLCommand([], migrations: ["CREATE TABLE t (x); -- x\nDELETE FROM t"])).get()
    let response: SQLiteResponse<[SQLResult]> = try log.run(
      SQLCommand([], migrations: ["CREATE TABLE t (x); -- x DELETE FROM t"]))
    #expect(response == .failure(.differentMigration(at: 0)))
  }

  @Test("The leader gets the recorded text of applied steps, since release 0.6.0 compares comments")
  func olderLeader() async throws {
    try await TestCluster.run(
      machine: { First.Machine(in: $0) },
      body: { cluster in
        // The second step fails for these rows, and so stays pending.
        try await cluster[1].apply(sql: "INSERT INTO users VALUES ('x'), ('x')")
        try await cluster[1].transferLeadership(to: 1)
        try cluster[1].forwarding.versions[1] = 7
        let edited = try await cluster.upgrade(
          2, machine: { Users.CommentedSecond.Machine(in: $0) })
        try await cluster.advance(by: .seconds(5))
        let command =
          try edited[2].forwarding.changeStore?.migrationCommand(after: nil, accepting: nil)
          as? AnyOperation<Users.CommentedSecond>
        #expect((command?.operation as? Migration<Users.CommentedSecond>)?.steps == Users.steps)
        try await edited[2].retryMigrations(after: "DELETE FROM users WHERE rowid = 2")
        #expect(try await edited[2].users("note") == [nil])
        #expect(try cluster[1].node.isLeader)
      })
  }

  @Test("A command that every replica runs still fails for a comment, as in earlier releases")
  func everyReplica() throws {
    let replica = try Replica()
    _ = try replica.apply(SQLCommand([], migrations: [Self.step])).get()
    let response = try replica.apply(SQLCommand([], migrations: [Self.step + " -- end"]))
    #expect(throws: SQLiteError.differentMigration(at: 0)) { try response.get() }
  }

  @Test("Both builds serve the tenants from before and after a comment was added")
  func comment() async throws {
    try await TestCluster.runHosts(
      machine: { First.Machine(in: $0.directory) },
      body: { cluster in
        try await cluster[1].createGroup("old")
        try await cluster[1].group("old").apply(sql: "INSERT INTO users VALUES ('x')")
        let edited = try await cluster.upgrade(
          1, machine: { Users.Commented.Machine(in: $0.directory) })
        try await edited[1].createGroup("new")
        try await edited[1].group("new").transferLeadership(to: 1)
        try await edited[1].group("new").apply(sql: "INSERT INTO users VALUES ('x')")
        #expect(try await edited[1].group("old").users("mail") == ["x"])
        try await cluster.upgrade(1, machine: { First.Machine(in: $0.directory) })
        for name in ["old", "new"] {
          try await cluster[2].group(name).apply(sql: "INSERT INTO users VALUES ('y')")
          #expect(try await cluster[1].group(name).users("mail") == ["x", "y"])
        }
      })
  }

  @Test("A tenant that no host serves is repaired, with its SQL or not at all")
  func tenant() async throws {
    try await TestCluster.runHosts(
      machine: { First.Machine(in: $0.directory) },
      body: { cluster in
        try await cluster[1].createGroup("acme")
        try await cluster[1].group("acme").apply(sql: "INSERT INTO users VALUES ('x')")
        func upgrade(_ id: NodeID) async throws -> Users.Hosts<Edited> {
          try await cluster.upgrade(
            id, machine: { Edited.Machine(in: $0.directory) },
            configure: { $1.server.allowsOperators = true })
        }
        for id: NodeID in [3, 2] { _ = try await upgrade(id) }
        let edited: Users.Hosts<Edited> = try await upgrade(1)
        try await cluster.advance(by: .seconds(5))
        let problems = try await edited[1].registry.status.health?.problems ?? []
        #expect(problems.contains { $0.description.contains("'raftctl migrate repair'") })
        let raftctl: OperatorClient = Self.operate(edited, at: 1)
        let task = cluster.task {
          let found: MigrationComparison = try await raftctl.compareMigrations(in: "acme")
          #expect(found.differences.map(\.applied) == [[Users.steps[0]]])
          let other = MigrationComparison(applied: ["a"], declared: ["b"], at: [0])
          for (comparison, sql) in [(other, "SELECT 1"), (found, "DROP TABLE missing")] {
            await #expect(throws: ClusterError.self) {
              try await raftctl.repairMigrations(comparison, after: sql, in: "acme")
            }
            #expect(try await raftctl.compareMigrations(in: "acme") == found)
          }
          try await raftctl.repairMigrations(found, after: "ALTER TABLE users ADD note", in: "acme")
          await #expect(throws: ClusterError.self) {
            try await raftctl.repairMigrations(found, after: "DELETE FROM users", in: "acme")
          }
        }
        try await cluster.wait(for: task)
        for id in cluster.ids {
          try await edited[id].group("acme").apply(sql: "UPDATE users SET note = mail")
          #expect(try await edited[id].group("acme").users("note") == ["x"])
          #expect(try await edited[id].status.problemCount == 0)
        }
      })
  }

  @Test(
    "After a repair, a leader with the replaced text no longer serves the database",
    arguments: [false, true])
  func otherBuild(isOlderRelease: Bool) async throws {
    try await TestCluster.run(
      machine: { First.Machine(in: $0) },
      body: { cluster in
        try await cluster[1].apply(sql: "INSERT INTO users VALUES ('x')")
        try await cluster[1].transferLeadership(to: 1)
        if isOlderRelease { try cluster[1].forwarding.versions[1] = 7 }
        let edited = try await cluster.upgrade(
          2, machine: { Edited.Machine(in: $0) }, configure: { $1.allowsOperators = true })
        let raftctl: OperatorClient = Self.operate(edited, at: 2)
        let task = cluster.task {
          let found: MigrationComparison = try await raftctl.compareMigrations(in: nil)
          try await raftctl.repairMigrations(found, after: "ALTER TABLE users ADD note", in: nil)
        }
        try await cluster.wait(for: task)
        if isOlderRelease { #expect(try edited[2].node.isLeader) }
        try await edited[2].apply(sql: "UPDATE users SET note = mail")
        #expect(try await edited[2].users("note") == ["x"] && edited[2].node.isLeader)
        await #expect(throws: ClusterError.self) { try await cluster[1].users("mail") }
        for id: NodeID in [1, 3] {
          try await cluster.upgrade(id, machine: { Edited.Machine(in: $0) })
          #expect(try await edited[id].users("note") == ["x"])
        }
      })
  }

  @Test("A comparison has the lines that differ, and only the beginning of very many")
  func lines() {
    let long = String(repeating: "x\n", count: 200_000)
    let differences: [MigrationComparison.Difference] = MigrationComparison(
      applied: ["a\nb\nc", "a\nc", "a"], declared: ["a\nB\nc", "a\nb\nc", long], at: [0, 1, 2]
    ).differences
    #expect(differences.map(\.line) == [2, 2, 1])
    #expect(differences.map(\.applied) == [["b"], [], ["a"]])
    #expect(differences.prefix(2).map(\.declared) == [["B"], ["b"]])
    #expect(differences.map(\.isTruncated) == [false, false, true])
  }
}
#endif
