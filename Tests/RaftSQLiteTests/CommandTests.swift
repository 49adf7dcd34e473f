#if SQLite
import Foundation
import RaftCommandLine
import RaftConcurrency
import RaftSQLite
import TestPace
import Testing

@Suite("Commands on SQLite", .timeLimit(.minutes(30)))
struct CommandTests {
  private static let schema: SQL = """
    CREATE TABLE parent (id INTEGER PRIMARY KEY, name TEXT UNIQUE ON CONFLICT ROLLBACK);
    CREATE TABLE child (id INTEGER PRIMARY KEY AUTOINCREMENT,
      parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED, made DEFAULT (datetime('now')),
      salt DEFAULT (random()));
    CREATE TABLE tag (name TEXT PRIMARY KEY, count REAL) WITHOUT ROWID;
    CREATE TRIGGER odd AFTER INSERT ON tag WHEN new.count < 0 BEGIN SELECT RAISE(ROLLBACK, 'negative'); END;
    INSERT INTO parent VALUES (1, 'one')
    """
  /// With a deferred key, each change ends its transaction; without, a batch is one.
  private static let schemas = [
    Self.schema, SQL(text: Self.schema.text.replacing("DEFERRABLE INITIALLY DEFERRED", with: "")),
  ]
  private static let endless = "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n)"

  private static let failures: [(String, SQLiteError.Kind)] = [
    ("INSERT OR ROLLBACK INTO parent VALUES (1, 'again')", .constraint),
    ("INSERT INTO parent (name) VALUES ('one')", .constraint),
    ("INSERT INTO tag VALUES ('t', -1)", .constraint),
    ("INSERT INTO child (parent) VALUES (99)", .constraint),
    ("INSERT OR FAIL INTO parent VALUES (7, 'a'), (1, 'b')", .constraint),
    ("SELEKT", .invalid), ("SELECT * FROM missing", .invalid), ("SELECT ?", .invalid),
    ("SELECT 1\0", .invalid), ("SELECT * FROM dbstat", .invalid), ("VACUUM", .invalid),
    ("CREATE INDEX i ON parent (datetime('now', '+0 days'))", .invalid),
    ("INSERT INTO parent VALUES (9223372036854775807, 'last'), (NULL, 'random')", .rejected),
    ("INSERT INTO child (id) VALUES (9223372036854775807), (NULL)", .rejected),
    ("UPDATE parent SET id = 9223372036854775807 WHERE id = 1", .rejected),
    ("UPDATE sqlite_sequence SET seq = 9223372036854775807", .rejected),
    ("ANALYZE; UPDATE sqlite_stat1 SET stat = '1'", .rejected),
    ("COMMIT", .rejected), ("RELEASE command", .rejected),
    ("ATTACH ':memory:' AS other", .rejected),
    ("PRAGMA foreign_keys = 0", .rejected), ("SELECT * FROM pragma_page_count", .rejected),
    ("CREATE TEMP TABLE t (x)", .rejected), ("EXPLAIN SELECT 1", .rejected),
    ("CREATE TRIGGER temp.t AFTER INSERT ON tag BEGIN SELECT 1; END", .rejected),
    ("CREATE VIRTUAL TABLE v USING fts5(x)", .rejected), ("SELECT * FROM _RAFT_state", .rejected),
    ("CREATE TABLE t (x REFERENCES _raft_state (y))", .rejected),
    ("CREATE TABLE t AS SELECT zeroblob(1000000)", .rejected),
    (
      "CREATE TABLE t (x); INSERT INTO t VALUES (7); ALTER TABLE t ADD y AS (x) REFERENCES parent",
      .constraint
    ),
    (
      "\(Self.endless) SELECT printf('%.100000c', 'x') FROM n ORDER BY -x LIMIT -1 OFFSET 1e15",
      .limit
    ),
    ("SELECT total_changes()", .rejected), ("SELECT datetime('now', 'LocalTime')", .rejected),
    ("SELECT date(0, x) FROM (SELECT 'ut' || 'c' AS x)", .rejected),
    ("CREATE TABLE t (x, y DEFAULT (sqlite_version())); INSERT INTO t (x) VALUES (1)", .rejected),
    ("\(Self.endless) SELECT max(x) FROM n", .limit), ("\(Self.endless) SELECT x FROM n", .limit),
    ("\(Self.endless) INSERT INTO tag SELECT x, x FROM n", .limit),
    (
      "WITH RECURSIVE n(x) AS (SELECT 'a' UNION ALL SELECT x || x FROM n) SELECT max(x) FROM n",
      .limit
    ),
    ("INSERT INTO tag VALUES (zeroblob(2000000), 1)", .limit), ("SELECT randomblob(1e10)", .limit),
  ]

  @Test(
    "A failed command is a response, has no effect, and leaves its batch alone", arguments: 0..<2)
  func failing(schema: Int) async throws {
    let replica = try Replica()
    try replica.run(Self.schemas[schema])
    for (number, (text, kind)) in Self.failures.enumerated() {
      try replica.run("INSERT INTO tag VALUES (\("before \(number)"), 0)")
      let digest = replica.machine.digest
      let sql = SQL(text: "INSERT INTO tag VALUES ('failed', 0); " + text)
      let error = try replica.error(sql, workLimit: 1_000_000)
      #expect(error?.kind == kind, "\(text): \(error as Any)")
      #expect(replica.machine.digest == digest, "\(text)")
    }
    let names = try await replica.query("SELECT name FROM tag", as: String.self)
    #expect(Set(names) == Set(Self.failures.indices.map { "before \($0)" }))
    #expect(try await replica.query("SELECT count(*) FROM parent", as: Int.self) == [1])
    #expect(try await replica.query("PRAGMA integrity_check", as: String.self) == ["ok"])
  }

  @Test("Time, randomness and the state of the connection come from the entry")
  func entry() throws {
    let replica = try Replica()
    try replica.run(Self.schema)
    let row = try replica.run("INSERT INTO child (parent) VALUES (1) RETURNING made, salt").rows
    #expect(row == [[.text("2001-09-09 01:46:40"), .integer(8_018_231_053_955_130_417)]])
    let result = try replica.run(
      """
      SELECT last_insert_rowid(), changes(), current_date, date('now', '+1 day'), hex(randomblob(3)),
        (SELECT max(rootpage) FROM sqlite_master), (SELECT sum(value) FROM json_each('[1,2]'))
      """)
    #expect(
      result.rows == [
        [
          .integer(0), .integer(0), .text("2001-09-09"), .text("2001-09-10"), .text("C618DB"),
          .null, .integer(3),
        ]
      ])
  }

  @Test(
    "Replicas that batch, restart and restore differently end equal",
    arguments: TestDepth.cases(Array(UInt64(0)..<8), sample: [0, 5]))
  func batching(seed: UInt64) async throws {
    var random = SeededGenerator(seed: seed)
    let replicas = try [Replica(), Replica(), Replica()]
    for replica in replicas {
      replica.version = seed < 4 ? 1 : 2
      try replica.run(Self.schemas[Int(seed % 2)])
    }
    for step in 0..<TestDepth.count(250, sample: 150) {
      let command = SQLCommand(
        (0...Int.random(in: 0...2, using: &random)).map { _ in Self.statement(&random) },
        workLimit: [40, 200, 2500, 50_000, 50_000, 50_000].randomElement(using: &random) ?? 0)
      let responses = try replicas.map { try $0.apply(command) }
      try #require(
        responses.allSatisfy { $0 == responses[0] }, "step \(step): \(command) \(responses)")
      try #require(Set(replicas.map(\.machine.digest)).count == 1, "step \(step): \(command)")
      // The first has one long batch, the second one for each command.
      try replicas[1].commit()
      switch Int.random(in: 0..<40, using: &random) {
      case 0..<8: try replicas[2].commit()
      case 8:
        let content = try await Replica.content(of: replicas[1].machine.freeze())
        try await replicas[2].restore(content, at: replicas[1].position)
      case 9..<13: #expect(try replicas[1].reopen() == replicas[1].position)
      default: break
      }
    }
    for table in ["parent", "child", "tag", "sqlite_sequence"] {
      let rows = try replicas.map { try $0.run(SQL(text: "SELECT * FROM \(table)")).rows }
      #expect(!rows[0].isEmpty && rows.allSatisfy { $0 == rows[0] }, "\(table)")
    }
  }

  private static func statement(_ random: inout SeededGenerator) -> SQL {
    let number = Int.random(in: 0..<40, using: &random)
    let name = ["e\u{301}", "\u{E9}", "n\(number)"][min(2, number)]
    let table = SQL(text: "extra\(number % 3)")
    let statements: [SQL] = [
      "INSERT INTO parent (name) VALUES (\(name))", "INSERT INTO child (parent) VALUES (1)",
      "INSERT INTO child (parent) VALUES (\(number)) RETURNING *",
      "INSERT INTO tag VALUES (\(name), \(number - 3)) ON CONFLICT DO UPDATE SET count = count + 1",
      "DELETE FROM parent WHERE id = \(number + 2)",
      "UPDATE child SET salt = random() WHERE id > \(number)",
      "SELECT last_insert_rowid(), changes(), count(*) FROM child, parent WHERE child.parent = parent.id",
      SQL(text: "SELECT hex('\(name)')"), "SELECT sum(value) FROM json_each('[1,2,3]')",
      "CREATE TABLE IF NOT EXISTS \(table) (salt); INSERT INTO \(table) (salt) SELECT salt FROM child",
      "DROP TABLE IF EXISTS \(table)",
      "ALTER TABLE \(table) ADD COLUMN more DEFAULT 1 CHECK (more > 0)", "SELECT * FROM \(table)",
      "CREATE INDEX IF NOT EXISTS salts ON child (salt, parent)",
      "SELECT parent FROM child LIMIT 3",
      "DROP INDEX IF EXISTS salts", "ANALYZE",
      "\(SQL(text: Self.endless)) SELECT count(*) FROM (SELECT x FROM n LIMIT \(number * 5))",
      SQL(text: Self.failures[number % Self.failures.count].0),
    ]
    return statements[Int.random(in: statements.indices, using: &random)]
  }

  @Test("The work of a statement is the same whether it is compiled anew or not")
  func exactLimit() throws {
    let replica = try Replica()
    let sql = SQL(text: "\(Self.endless) SELECT count(*) FROM (SELECT x FROM n LIMIT 300)")
    var limits = 0...100_000
    while limits.count > 1 {
      let middle = (limits.lowerBound + limits.upperBound) / 2
      let isEnough = try replica.error(sql, workLimit: middle) == nil
      limits = isEnough ? limits.lowerBound...middle : (middle + 1)...limits.upperBound
    }
    for _ in 0..<3 {
      #expect(try replica.error(sql, workLimit: limits.lowerBound) == nil)
      try replica.reopen()
      #expect(try replica.error(sql, workLimit: limits.lowerBound - 1)?.kind == .limit)
    }
  }

  @Test("The digest tells different rows apart")
  func digest() throws {
    let digests = try ["1", "2", "'1'", "NULL", "1.5"].map { value in
      let replica = try Replica()
      try replica.run("CREATE TABLE t (x)")
      try replica.run(SQL(text: "INSERT INTO t VALUES (\(value))"))
      return replica.machine.digest
    }
    #expect(Set(digests).count == 5)
  }

  @Test("Migrations run once, in order, and together")
  func migrations() throws {
    let replica = try Replica()
    let steps = ["CREATE TABLE t (x)", "ALTER TABLE t\n  ADD y; INSERT INTO t VALUES (1, 2)"]
    func migrate(_ steps: [String]) throws {
      _ = try replica.apply(SQLCommand([], migrations: steps)).get()
    }
    #expect(throws: SQLiteError(.invalid, "migration 3: no such table: u")) {
      try migrate(steps + ["DROP TABLE u"])
    }
    for list in [[steps[0]], steps, [steps[0]], steps.map { $0.replacing("\n", with: "\r\n") }] {
      try migrate(list)
    }
    #expect(try replica.run("SELECT * FROM t").rows == [[.integer(1), .integer(2)]])
    #expect(throws: SQLiteError.self) { try migrate(["CREATE TABLE t (z)"]) }
  }

  @Test("A migration rebuilds a table without deleting the rows that refer to it")
  func rebuild() throws {
    let replica = try Replica()
    var steps = [
      """
      CREATE TABLE users (id INTEGER PRIMARY KEY); CREATE TABLE orders (user REFERENCES users ON DELETE CASCADE);
      INSERT INTO users VALUES (1); INSERT INTO orders VALUES (1)
      """,
      """
      CREATE TABLE new (id INTEGER PRIMARY KEY, name); INSERT INTO new SELECT id, '' FROM users;
      DROP TABLE users; ALTER TABLE new RENAME TO users
      """,
    ]
    _ = try replica.apply(SQLCommand([], migrations: steps)).get()
    #expect(try replica.run("SELECT * FROM orders").rows == [[.integer(1)]])
    steps.append("DELETE FROM users")
    let response = try replica.apply(SQLCommand([], migrations: steps))
    #expect(
      response == .failure(SQLiteError(.constraint, "FOREIGN KEY constraint failed in orders")))
    #expect(try replica.run("DELETE FROM users; SELECT * FROM orders").rows.isEmpty)
  }

  @Test("A violation that SQLite has not counted does not hide one of the next command")
  func uncountedViolation() throws {
    let replica = try Replica()
    try replica.run(
      """
      CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (x); INSERT INTO c VALUES (7);
      ALTER TABLE c ADD y AS (x) REFERENCES p DEFERRABLE INITIALLY DEFERRED;
      INSERT INTO c VALUES (7); INSERT INTO p VALUES (7)
      """)
    #expect(try replica.error("INSERT INTO c VALUES (555)")?.kind == .constraint)
  }

  @Test("Temporary files count as work")
  func temporaryFiles() throws {
    let replica = try Replica()
    try replica.run(
      SQL(
        text:
          "CREATE TABLE t (x); \(Self.endless) INSERT INTO t SELECT zeroblob(10000) || x FROM n LIMIT 70"
      ))
    for sql in [
      "SELECT count(*) FROM (SELECT a.x FROM t a, t b ORDER BY a.rowid + b.rowid LIMIT -1)",
      "SELECT count(DISTINCT a.x || b.rowid) FROM t a, t b",
      "SELECT max(y) FROM (SELECT length(max(a.x)) AS y FROM t a, t b GROUP BY a.rowid + b.rowid)",
    ] {
      #expect(try replica.error(SQL(text: sql), workLimit: 1_000_000)?.kind == .limit, "\(sql)")
      #expect(try replica.error(SQL(text: sql)) == nil, "\(sql)")
    }
  }

  @Test("A command that makes SQLite report corruption fails, and stops no replica")
  func contradiction() async throws {
    struct Sweep: SQLiteCommand {
      var sql: SQL?

      func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> [[SQLValue]] {
        if let sql { return try database.execute(sql).rows }
        try? database.forEach(
          "SELECT iif(s.done, j.cost, 0) FROM jobs j JOIN steps s ON s.job = j.id WHERE j.state = 'old'",
          as: Int.self
        ) { _ in try database.execute("DELETE FROM jobs WHERE id = 1") }
        return []
      }
    }
    let replica = try Replica()
    let machine = SQLiteMachine<Sweep>(in: replica.directory.path + "/typed")
    let context = ApplyContext(logID: replica.position, timestamp: .epoch)
    _ = try machine.recover()
    let schema: SQL = """
      CREATE TABLE jobs (id INTEGER PRIMARY KEY, state, cost); CREATE INDEX states ON jobs (state);
      CREATE TABLE steps (job INTEGER, done); CREATE INDEX owners ON steps (job);
      INSERT INTO jobs VALUES (1, 'old', 5), (2, 'old', 6); INSERT INTO steps VALUES (1, 0), (1, 1)
      """
    _ = try machine.apply(Sweep(sql: schema), in: context).get()
    for _ in 0..<2 {
      let error = #expect(throws: SQLiteError.self) {
        try machine.apply(Sweep(), in: context).get()
      }
      #expect(error?.message.contains("contradiction") == true)
    }
    let count = Sweep(sql: "UPDATE jobs SET cost = 0 RETURNING id")
    #expect(try machine.apply(count, in: context).get().count == 2)
  }

  @Test("Values are bound, never spliced, and rows decode into types")
  func decoding() throws {
    enum Level: String, Codable, SQLBindable { case high }
    struct Row: Decodable, Equatable {
      var userID: Int, name: String, level: Level, note: String?, isOn: Bool
      var ratio: Double, bytes: [UInt8], data: Data, id: UUID
    }
    let row = Row(
      userID: .min, name: "'); DROP TABLE t; --\0é", level: .high, note: nil, isOn: true, ratio: 2,
      bytes: [],
      data: Data([1, 2]), id: UUID())
    let replica = try Replica()
    let result = try replica.run(
      """
      SELECT \(row.userID) AS user_id, \(row.name) AS NAME, \(row.level) AS level, \(row.note) AS note,
        \(row.isOn) AS is_on, 2 AS ratio, \(row.bytes) AS bytes, \(Array(row.data)) AS data,
        \(row.id.uuidString) AS id WHERE 2 IN (\(each: [1, 2]))
      """)
    #expect(try result.decode() == [row])
    #expect(try replica.run("VALUES (1), (NULL)").decode(as: Int?.self) == [1, nil])
    #expect(throws: DecodingError.self) { try replica.run("SELECT 300").decode(as: UInt8.self) }
    #expect(throws: DecodingError.self) { try replica.run("SELECT 1 AS name").decode(as: Row.self) }
    #expect(try replica.error("SELECT '\(1)'")?.message.contains("within quotes") == true)
  }

  @Test("A typed command can catch an error, but not escape a rollback or a limit")
  func typed() throws {
    struct Attempt: SQLiteCommand {
      struct Declined: Error {}
      let risky: SQL
      var declines = false
      var workLimit: Int { 100_000 }

      func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> Int {
        try database.execute("CREATE TABLE IF NOT EXISTS t (x UNIQUE); REPLACE INTO t VALUES (0)")
        _ = try? database.execute(self.risky)
        _ = try? database.execute("INSERT INTO t VALUES (\(context.logID.index.rawValue))")
        if self.declines { throw Declined() }
        var sum = 0
        try database.forEach("SELECT x FROM t", as: Int.self) { sum += $0 }
        return sum
      }
    }
    let directory = try Replica()
    let machine = SQLiteMachine<Attempt>(in: directory.directory.path + "/typed")
    _ = try machine.recover()
    let attempts = [
      Attempt(risky: "INSERT INTO t VALUES (0)"),
      Attempt(risky: "INSERT OR ROLLBACK INTO t VALUES (0)"),
      Attempt(risky: SQL(text: "\(Self.endless) SELECT max(x) FROM n")),
      Attempt(risky: "", declines: true), Attempt(risky: "-- nothing"),
    ]
    let sums = zip(UInt64(1)..., attempts).map { index, attempt in
      let context = ApplyContext(
        logID: LogID(term: 1, node: 1, index: LogIndex(index)), timestamp: .epoch)
      return try? machine.apply(attempt, in: context).get()
    }
    #expect(sums == [1, nil, nil, nil, 6])
  }

  @Test("A command of a server with another version of SQLite is reported")
  func otherVersion() throws {
    let (replica, records) = (try Replica(), Guarded<[String: String]>([:]))
    let logger = NodeLogger { record in records.withLock { $0 = record.fields } }
    var writer = PayloadWriter()
    SQLMachine.encode(SQLCommand([]), into: &writer)
    _ = try SQLMachine.decode(PayloadReader([0xC0, 0xC6, 0x2D, 0] + writer.bytes.dropFirst(4)))
    _ = try? SQLMachine(in: replica.directory.path, logger: logger)
      .apply(SQLCommand([]), in: ApplyContext(logID: replica.position, timestamp: .epoch))
    #expect(records.withLock { $0["theirs"] } == "3.0.0")
  }
}
#endif
