#if SQLite
import RaftFiles
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftSQLite
@testable import RaftService

@Suite("The declared migrations of servers")
struct MigrationTests {
  private typealias First = Users.First
  private typealias Second = Users.Second

  private static func withFirst(
    rows: String = "('x')", servers: Int = 3,
    _ body: @Sendable (Users.Servers<First>) async throws -> Void
  ) async throws {
    try await TestCluster.run(
      machine: { First.Machine(in: $0) }, servers: servers,
      body: { cluster in
        try await cluster[1].apply(sql: "INSERT INTO users VALUES \(rows)")
        try await cluster[1].transferLeadership(to: 1)
        try await body(cluster)
      })
  }

  @discardableResult
  private static func upgrade(_ id: NodeID, of cluster: Users.Servers<some UsersBuild>) async throws
    -> Users.Servers<Second>
  {
    try await cluster.upgrade(id, machine: { Second.Machine(in: $0) })
  }

  @Test("A new cluster has its schema at the first use", arguments: 0..<4)
  func firstUse(kind: Int) async throws {
    try await TestCluster.run(
      machine: { Second.Machine(in: $0) },
      body: { cluster in
        let (follower, list) = (try await cluster.follower, Users.List<Second>(column: "note"))
        switch kind {
        case 0: try await follower.apply(sql: "DELETE FROM users WHERE note")
        case 1: #expect(try await follower.read(list, consistency: .local) == [])
        case 2: #expect(try await cluster.client().read(list) == [])
        default:
          let command = AnyOperation(Users.Run<Second>(text: "DELETE FROM users WHERE note"))
          _ = try await cluster.leader.node.write(command).get()
        }
        #expect(try await follower.users("note") == [])
      })
  }

  @Test("The first upgraded follower has the older leader migrate, which stays the leader")
  func rollingUpgrade() async throws {
    try await Self.withFirst { cluster in
      let upgraded = try await Self.upgrade(2, of: cluster)
      #expect(try await cluster[3].users("note") == [nil])
      #expect(try await upgraded[2].users("mail") == ["x"] && cluster[1].node.isLeader)
      // The older build accepts the longer history, also at a start.
      try await cluster.stop(3)
      try await cluster.restart(3)
      try await cluster[3].apply(sql: "INSERT INTO users (mail) VALUES ('y')")
    }
  }

  @Test("A follower takes over from a leader whose release cannot run its migrations")
  func olderRelease() async throws {
    try await Self.withFirst { cluster in
      try cluster[1].forwarding.versions[1] = 5
      let upgraded = try await Self.upgrade(2, of: cluster)
      #expect(try await upgraded[2].users("note") == [nil] && upgraded[2].node.isLeader)
    }
  }

  @Test("An application keeps the history of its own operation")
  func switching() async throws {
    typealias Old = Users.Undeclared
    try await TestCluster.run(
      machine: { Old.Machine(in: $0) },
      body: { cluster in
        await #expect(throws: SQLiteError(.invalid, "no such table: users")) {
          try await cluster[1].users("mail")
        }
        try await cluster[1].write(Users.Migrate<Old>(steps: [Users.steps[0]]))
        try await cluster[1].write(Users.Migrate<Old>(steps: Users.steps))
        // The second step would fail if it ran again.
        let upgraded = try await Self.upgrade(2, of: cluster)
        #expect(try await upgraded[2].users("note") == [])
      })
  }

  @Test("Timers that are overdue at the start of a new build meet its schema")
  func overdueTimers() async throws {
    try await Self.withFirst(servers: 1) { cluster in
      try await cluster[1].write(
        Users.Later<First>(text: "UPDATE users SET note = 'n'", seconds: 5))
      try await cluster.stop(1)
      try await cluster.advance(by: .seconds(10))
      let upgraded = try await Self.upgrade(1, of: cluster)
      #expect(try await upgraded[1].users("note") == ["n"])
    }
  }

  @Test("A failed migration halts the upgrade, and the older build serves and corrects the rows")
  func failure() async throws {
    try await Self.withFirst(rows: "('x'), ('x')") { cluster in
      let upgraded = try await Self.upgrade(2, of: cluster)
      let cause =
        "the database cannot be migrated: migration 2: UNIQUE constraint failed: users.mail"
      let error = await #expect(throws: ClusterError.self) { try await upgraded[2].users("mail") }
      #expect(error == ClusterError(.unavailable, cause))
      #expect(try await upgraded[2].readiness.description == cause)
      #expect(try await upgraded[2].status.health?.problems.map(\.kind) == ["migration_failed"])
      #expect(try await cluster[1].canStop(3).description.hasSuffix("on server 2, \(cause)"))
      #expect(try await cluster[1].canStop(2).passes)
      for _ in 0..<3 {
        let leader: NodeID = try cluster[1].node.isLeader ? 1 : 3
        try await cluster.stop(leader)
        try await upgraded[2].apply(sql: "UPDATE users SET mail = 'x'")
        try await cluster.restart(leader)
      }
      try await cluster[3].apply(sql: "DELETE FROM users WHERE rowid = 2")
      try await upgraded[2].waitUntilReady()
      #expect(try await upgraded[2].users("note") == [nil])
    }
  }

  @Test(
    "Without an older build, writes and timers wait, and a correction counts only if it suffices")
  func correction() async throws {
    try await Self.withFirst(rows: "('x'), ('x'), ('x')") { cluster in
      for number in 1...2 {
        let text = "UPDATE users SET note = ifnull(note, '') || \(number)"
        try await cluster[1].write(Users.Later<First>(text: text, seconds: 600 + 30 * number))
      }
      for id in cluster.ids.dropFirst() { try await Self.upgrade(id, of: cluster) }
      let upgraded = try await Self.upgrade(1, of: cluster)
      try await cluster.advance(by: .seconds(700))
      let server = try await upgraded.follower
      let error = await #expect(throws: ClusterError.self) {
        try await server.apply(sql: "DELETE FROM users")
      }
      #expect(error?.message.hasSuffix("UNIQUE constraint failed: users.mail") == true)
      await #expect(throws: ClusterError.self) {
        try await server.retryMigrations(after: "DELETE FROM users WHERE rowid = 1")
      }
      try await server.retryMigrations(after: "DELETE FROM users WHERE rowid > 1")
      try await cluster.advance(by: .seconds(3))
      #expect(try await server.users("note") == ["12"])
      let late = await #expect(throws: ClusterError.self) {
        try await server.retryMigrations(after: "DELETE FROM users")
      }
      #expect(late == ClusterError(.invalid, "this server's build has no pending migration"))
    }
  }

  @Test("A build with an edited step does not use the database")
  func editedStep() async throws {
    try await Self.withFirst { cluster in
      let edited = try await cluster.upgrade(2, machine: { Users.Edited.Machine(in: $0) })
      let error = await #expect(throws: ClusterError.self) { try await edited[2].users("mail") }
      let cause: String =
        "migration 1 differs from the one that was applied; "
        + "run 'raftctl migrate repair' at a server with the build that is to stay"
      #expect(error?.message.hasSuffix(cause) == true)
      try await cluster.upgrade(2, machine: { First.Machine(in: $0) })
    }
  }

  @Test("An import needs no flag before the first use, is migrated, and can replace one that fails")
  func importing() async throws {
    try await TestCluster.run(
      machine: { Second.Machine(in: $0) },
      body: { cluster in
        let path = try cluster.directory + "/dump.sql"
        func load(_ rows: String, at id: NodeID, replacing: Bool) async throws -> Bool {
          let dump = "CREATE TABLE users (mail);\nINSERT INTO users VALUES \(rows);\n"
          try SystemFileSystem().replaceFile(at: path, with: Array(dump.utf8))
          let task = cluster.task {
            try await cluster[id].importDatabase(from: path, replacing: replacing)
          }
          return try await cluster.wait(for: task)
        }
        try await cluster.advance(by: .seconds(10))
        #expect(try await load("('a')", at: 1, replacing: false))
        #expect(try await cluster[2].users("note") == [nil])
        #expect(try await load("('x'), ('x')", at: 2, replacing: true))
        await #expect(throws: ClusterError.self) { try await cluster[3].users("mail") }
        try await cluster.advance(by: .seconds(10))
        #expect(try await load("('x'), ('y')", at: cluster.follower.member.id, replacing: true))
        try await cluster[1].apply(sql: "UPDATE users SET note = mail")
        #expect(try await cluster[3].users("note") == ["x", "y"])
      })
  }

  @Test("An import can say how many migrations its file has")
  func importingMigrated() async throws {
    try await TestCluster.run(
      machine: { Second.Machine(in: $0) }, servers: 1,
      body: { cluster in
        let path = try cluster.directory + "/dump.sql"
        let dump = "CREATE TABLE users (mail, note);\nINSERT INTO users VALUES ('x', 'n');\n"
        try SystemFileSystem().replaceFile(at: path, with: Array(dump.utf8))
        let task = cluster.task {
          await #expect(throws: SQLiteError.self) {
            try await cluster[1].importDatabase(from: path, migratedThrough: 3)
          }
          return try await cluster[1].importDatabase(from: path, migratedThrough: 2)
        }
        #expect(try await cluster.wait(for: task))
        #expect(try await cluster[1].users("note") == ["n"])
      })
  }

  @Test("A learner under a leader of release 0.5.0 says what it waits for")
  func learner() async throws {
    try await Self.withFirst { cluster in
      try await cluster[1].demoteMember(2)
      try cluster[1].forwarding.versions[1] = 5
      let upgraded = try await Self.upgrade(2, of: cluster)
      #expect(try await upgraded[2].readiness.description.hasSuffix("upgrade another voter"))
      try await Self.upgrade(3, of: cluster)
      #expect(try await upgraded[2].users("note") == [nil])
    }
  }

  @Test("The backup of an older build is migrated when it is restored")
  func restoring() async throws {
    try await Self.withFirst(servers: 1) { cluster in
      let path = try cluster.directory + "/old.backup"
      try await cluster[1].backUp(to: path)
      try await cluster.stop(1, losingDisk: true)
      let restored = try await cluster.upgrade(
        1, machine: { Second.Machine(in: $0) }, configure: { $1.restore = path })
      #expect(try await restored[1].users("mail || ifnull(note, '-')") == ["x-"])
    }
  }

  @Test("A machine that every replica runs rejects declared migrations")
  func withoutServer() throws {
    let machine = First.Machine(in: "unused")
    let context = ApplyContext(logID: LogID(term: 1, node: 1, index: 1), timestamp: .epoch)
    let error = #expect(throws: SQLiteError.self) {
      try machine.apply(AnyOperation(Users.Run<First>(text: "SELECT 1")), in: context)
    }
    #expect(error?.message.hasPrefix("declared migrations need a RaftServer") == true)
  }

  @Test(
    "The command of format 1 is read from a server, but not from a client or as a Codable value")
  func command() throws {
    let path = FilePath.parent(of: #filePath) + "/Fixtures/migration-1"
    let bytes = try SystemFileSystem().readFile(at: path)
    let migration = try First.Machine.decode(PayloadReader(bytes)).operation as? Migration<First>
    #expect(migration?.steps == Users.steps && migration?.workLimit == 7)
    #expect(migration?.correction == "DELETE FROM users")
    #expect(throws: DecodingError.self) {
      try RequestLimits.current.withValue(RequestLimits(work: .max)) {
        try First.Machine.decode(PayloadReader(bytes))
      }
    }
    var value = PayloadReader(bytes.dropFirst(4))
    #expect(throws: DecodingError.self) { try value.decode(AnyOperation<First>.self) }
  }

  @Test("No client can send a migration")
  func client() async throws {
    try await Self.withFirst { cluster in
      let command = AnyOperation<First>([], after: "DELETE FROM users")
      await #expect(throws: ClusterError.self) { try await cluster.client().write(command) }
      let mails = try await cluster[1].users("mail")
      #expect(mails == ["x"])
    }
  }
}
#endif
