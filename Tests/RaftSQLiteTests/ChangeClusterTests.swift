#if SQLite
import RaftTesting
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

/// Counts how often it runs, which a replicated command must not do otherwise.
private struct Order: SQLiteCommand {
  static let runs = Guarded<[String: Int]>([:])

  let name: String

  func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> UInt64 {
    Self.runs.withLock { $0[self.name, default: 0] += 1 }
    try database.migrate(["CREATE TABLE orders (number INTEGER PRIMARY KEY, name)"])
    try database.execute(
      "INSERT INTO orders VALUES (\(context.logID.index.rawValue), \(self.name))")
    return context.logID.index.rawValue
  }
}

@Suite("A cluster whose leader runs the SQL", .realTime, .timeLimit(.minutes(5)))
struct ChangeClusterTests {
  private static let limit = LoopbackSite.limit

  private static func machine(in directory: String) -> SQLMachine {
    let double = SQLFunction("double", argumentCount: 1, isDeterministic: true) {
      guard case .integer(let number) = $0[0] else { throw SQLiteError(.invalid, "no number") }
      return .integer(2 * number)
    }
    let byLength = SQLCollation("by_length") { $0.count < $1.count }
    return SQLMachine(in: directory, functions: [double], collations: [byLength])
  }

  @Test(
    "A command runs once, with an index of its own, also if its key is in flight at other servers")
  func once() async throws {
    try await TestCluster.run {
      SQLiteMachine<Order>(in: $0)
    } body: { cluster in
      let servers = try cluster.ids.map { try cluster[$0] }
      let responses = try await withThrowingTaskGroup(of: (Int, UInt64).self) { group in
        for number in 0..<150 {
          group.addTask {
            let name = "\(number / 3)"
            return (
              number / 3,
              try await servers[number % 3].execute(
                Order(name: name), key: name)
            )
          }
        }
        return try await group.reduce(into: [Int: Set<UInt64>]()) {
          $0[$1.0, default: []].insert($1.1)
        }
      }
      #expect(responses.count == 50 && responses.values.allSatisfy { $0.count == 1 })
      #expect(Order.runs.withLock { $0.count == 50 && $0.values.allSatisfy { $0 == 1 } })
      for server in servers {
        let numbers: [UInt64] = try await server.query(
          "SELECT number FROM orders")
        #expect(numbers == responses.values.joined().sorted())
      }
      let error = await #expect(throws: ClusterError.self) {
        try await servers[0].execute(Order(name: "other"), key: "1")
      }
      #expect(error?.kind == .keyReused)
    }
  }

  @Test("Functions and collations of the application work in commands, indexes and queries")
  func extensions() async throws {
    try await TestCluster.run(machine: Self.machine) { cluster in
      let servers = try cluster.ids.map { try cluster[$0] }
      try await servers[1].migrate(
        ["CREATE TABLE t (x, name COLLATE by_length); CREATE INDEX i ON t (double(x), name)"])
      try await servers[2].execute(
        "INSERT INTO t VALUES (double(2), 'aaa'), (1, 'z')")
      await #expect(throws: SQLiteError.self) {
        try await servers[0].execute("INSERT INTO t VALUES ('text', '')")
      }
      for server in servers {
        let rows: [Int] = try await server.query(
          "SELECT double(x) FROM t ORDER BY name")
        #expect(rows == [2, 8])
      }
    }
  }

  @Test(
    "A change and a response that exceed an entry arrive whole, and the key survives a restart")
  func large() async throws {
    try await TestCluster.run(machine: Self.machine) {
      $1.configuration.writeBytesMax = 64 << 10
    } body: { cluster in
      let insert: SQL =
        "\(numbers(400)) INSERT INTO t SELECT randomblob(1000) FROM n RETURNING body"
      try await cluster[1].migrate(["CREATE TABLE t (body)"])
      let first = try await cluster[2].execute(insert, key: "large")
      #expect(first.rows.count == 400)
      try await cluster.stopAll()
      for id in cluster.ids { try await cluster.restart(id) }
      for server in try cluster.ids.map({ try cluster[$0] }) {
        let retry = try await server.execute(insert, key: "large")
        let stored = try await server.query {
          try $0.execute("SELECT body FROM t")
        }
        let areEqual = retry == first && stored.rows == first.rows
        #expect(areEqual)
      }
    }
  }

  @Test("The node's own writes keep working, in their order")
  func nodeWrites() async throws {
    try await TestCluster.run(machine: Self.machine) { cluster in
      let servers = try cluster.ids.map { try cluster[$0] }
      try await servers[0].migrate(["CREATE TABLE t (x)"])
      func insert(_ number: Int) -> SQLCommand { SQLCommand(["INSERT INTO t VALUES (\(number))"]) }
      let leader = try #require(servers.first { $0.node.isLeader }).node
      let reports = Guarded(0)
      try leader.submit(insert(1))
      try leader.submit(insert(2)) { _ in reports.withLock { $0 += 1 } }
      let responses = try await leader.write(contentsOf: [insert(3), insert(4)])
      #expect(try responses.map { try $0.get()[0].lastInsertedRowID } == [3, 4])
      #expect(try await leader.write(insert(5)).get()[0].lastInsertedRowID == 5)
      try await cluster.wait { reports.withLock { $0 } == 2 }
      for server in servers where server.node.id != leader.id {
        #expect(try await server.query("SELECT x FROM t") == [1, 2, 3, 4, 5])
        let error = await #expect(throws: WriteError.self) {
          try await server.node.write(insert(6))
        }
        guard case .notLeader(let hint) = error, hint?.id == leader.id else {
          throw SQLiteError(.application, "\(String(describing: error))")
        }
      }
    }
  }

  /// Runs the shell of SQLite on a file, and returns its first line.
  @discardableResult
  private static func shell(_ file: String, _ commands: String...) async throws -> String? {
    let shell = try await ChildProcess.start(
      "/usr/bin/env", ["sqlite3", file] + commands, standardError: "/dev/null")
    let line = await shell.line(within: Self.limit)
    _ = await shell.end(within: Self.limit)
    return line
  }

  @Test(
    "A database file or its dump becomes the state, whatever its pages, encoding of lines and tables",
    .needsPrograms("sqlite3")
  )
  func importing() async throws {
    try await LoopbackCluster<RaftServer<SQLMachine>>.run(addresses: 3) { site in
      let (file, dump, files) = (
        site.directory + "/old's.db", site.directory + "/old.sql", SystemFileSystem()
      )
      try await Self.shell(
        file,
        """
        PRAGMA page_size = 1024; PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = WAL;
        CREATE TABLE c (p REFERENCES p, note); CREATE TABLE p (id INTEGER PRIMARY KEY AUTOINCREMENT);
        INSERT INTO p VALUES (1), (7); DELETE FROM p WHERE id = 7; INSERT INTO c VALUES (1, 'a;' || char(10) || 'b');
        CREATE TABLE gaps (x CHECK (x > 0), y AS (x + 1)); INSERT INTO gaps (rowid, x) VALUES (5, 1);
        CREATE VIRTUAL TABLE f USING fts5(body); INSERT INTO f VALUES ('a quick fox');
        CREATE TRIGGER t AFTER INSERT ON p BEGIN
          INSERT INTO c VALUES (new.id, "new");
        END; CREATE VIEW broken AS SELECT * FROM missing; ANALYZE
        """, ".output '\(dump)'", ".dump")
      var windows: [UInt8] = [0xEF, 0xBB, 0xBF]
      for byte in try files.readFile(at: dump) { windows += byte == 10 ? [13, 10] : [byte] }
      try files.replaceFile(at: dump + ".crlf", with: windows)
      let servers = try await site.startAll {
        try await RaftServer(Self.machine(in: $1), at: $0, in: $1, peers: site.addresses) {
          $0.logger = site.logger
        }
      }
      for (index, path) in [file, dump, dump + ".crlf"].enumerated() {
        #expect(index == 0 ? true : try await !servers[index].importDatabase(from: path))
        let shares = Guarded<[Double]>([])
        let isImported = try await servers[index].importDatabase(from: path, replacing: index > 0) {
          share in
          shares.withLock { $0.append(share) }
        }
        #expect(isImported && shares.withLock { $0.last == 1 && $0 == $0.sorted() })
        let other = servers[(index + 1) % 3]
        let result = try await other.execute("INSERT INTO p DEFAULT VALUES", within: Self.limit)
        #expect(result.lastInsertedRowID == 8)
        #expect(
          try await other.query("SELECT note FROM c", within: Self.limit) == ["a;\nb", "new"])
        #expect(
          try await other.query("SELECT rowid FROM f WHERE f MATCH 'fox'", within: Self.limit) == [
            1
          ])
        // A dump has no rowids.
        let rowIDs: [Int] = try await other.query("SELECT rowid FROM gaps", within: Self.limit)
        #expect(rowIDs == [path == file ? 5 : 1])
        try await other.execute("DROP TABLE c", within: Self.limit)
        #expect(try await other.query("PRAGMA integrity_check", within: Self.limit) == ["ok"])
      }
    }
  }

  @Test("A file that cannot be imported is rejected with the cause, and leaves nothing behind")
  func importErrors() async throws {
    try await TestCluster.run(machine: Self.machine, servers: 1) { cluster in
      let (server, path, files) = try (cluster[1], cluster.directory + "/input", SystemFileSystem())
      let cases: [(content: [UInt8], cause: String)] = [
        ([], "empty"), ([0xFF, 0xFE, 0x50, 0], "UTF-16"),
        (
          Array("BEGIN;\nCREATE TABLE t (x);\nINSERT INTO t VALUES (1);\n".utf8),
          "before its COMMIT"
        ),
        (Array("BEGIN;\nCREATE TABLE t (x);\nROLLBACK; -- due to errors\n".utf8), "ROLLBACK"),
        (
          Array("CREATE TABLE t (x);\nINSERT INTO u VALUES (1);\n".utf8), "line 2: no such table: u"
        ),
        (Array("ATTACH 'other' AS other;".utf8), "attached"),
        (Array("SQLite format 3\0".utf8) + Array(repeating: 7, count: 5000), "not a database"),
      ]
      for (content, cause) in cases {
        try files.replaceFile(at: path, with: content)
        let error = await #expect(throws: SQLiteError.self) {
          try await server.importDatabase(from: path)
        }
        #expect(error?.message.contains(cause) == true, "\(error?.message ?? "")")
      }
      #expect(try !files.names(in: cluster.directory(1)).contains { $0.contains("import") })
    }
  }
}
#endif
