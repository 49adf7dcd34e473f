#if SQLite
import RaftSQLite
import TestPace
import Testing

@Suite("SQL that only the leader runs", .longRun)
struct RunOnceTests {
  @Test(
    "Any feature of SQLite gives all replicas the same file",
    arguments: [
      (
        "CREATE VIRTUAL TABLE f USING fts5(body); INSERT INTO f VALUES ('a quick fox'), ('a dog')",
        "SELECT rowid FROM f WHERE f MATCH 'fox'"
      ),
      (
        "CREATE VIRTUAL TABLE r USING rtree(id, a, b); INSERT INTO r VALUES (1, 0, 2), (2, 5, 6)",
        "SELECT id FROM r WHERE a <= 1 AND b >= 1"
      ),
      ("CREATE TABLE u AS SELECT random() * 0 + 1 AS x", "SELECT x FROM u"),
      (
        "CREATE TABLE u (d); CREATE INDEX i ON u (date(d, '+1 day')); INSERT INTO u VALUES ('2020-02-28')",
        "SELECT count(*) FROM u INDEXED BY i WHERE date(d, '+1 day') = '2020-02-29'"
      ),
      ("CREATE TABLE u AS SELECT datetime('now') AS t", "SELECT t = '2001-09-09 01:46:40' FROM u"),
      ("PRAGMA user_version = 1", "PRAGMA user_version"),
      (
        "CREATE TABLE u (x); CREATE INDEX i ON u (x); INSERT INTO u VALUES (1); ANALYZE; ANALYZE",
        "SELECT count(*) FROM sqlite_stat1"
      ),
      (
        "CREATE TABLE u (x); SAVEPOINT s; INSERT INTO u VALUES (2); ROLLBACK TO s; INSERT INTO u VALUES (1)",
        "SELECT x FROM u"
      ),
      (
        """
        PRAGMA foreign_keys = OFF; BEGIN; CREATE TABLE c (p REFERENCES p); INSERT INTO c VALUES (1);
        CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1); COMMIT
        """, "SELECT * FROM c"
      ),
      ("CREATE TABLE u (x); INSERT INTO u VALUES (1); /* now */ vacuum", "SELECT x FROM u"),
    ])
  func feature(command: String, query: String) async throws {
    let log = try ChangeLog()
    try log.execute(SQL(text: command))
    #expect(try await log.rows(SQL(text: query)) == [[.integer(1)]])
  }

  @Test(
    "What pages cannot carry is rejected, and leaves nothing behind",
    arguments: [
      "ATTACH ':memory:' AS other", "VACUUM INTO 'copy'", "PRAGMA journal_mode = OFF",
      "PRAGMA application_id = 1", "PRAGMA application_id = ''", "PRAGMA writable_schema = ON",
      "CREATE TEMP TABLE u (x)",
      "DELETE FROM _raft_state", "DROP TABLE _raft_notes", "CREATE INDEX i ON _raft_state (term)",
      "ROLLBACK",
    ])
  func rejected(statement: String) async throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (x)")
    #expect(try log.error(SQL(text: "INSERT INTO t VALUES (1); " + statement))?.kind == .rejected)
    try log.execute("INSERT INTO t VALUES (2)")
    #expect(try await log.rows("SELECT x FROM t") == [[.integer(2)]])
  }

  @Test("A command that fails has no effect, and the others of its batch keep theirs")
  func failures() async throws {
    let log = try ChangeLog()
    try log.execute(
      """
      CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE);
      CREATE TABLE c (p REFERENCES t DEFERRABLE INITIALLY DEFERRED); CREATE TABLE large (x)
      """)
    let failing: [(SQL, SQLiteError.Kind)] = [
      ("INSERT INTO t (x) VALUES (-1); INSERT OR ROLLBACK INTO t (x) VALUES (-1)", .constraint),
      ("INSERT INTO t (x) VALUES (-1); INSERT INTO c VALUES (99)", .constraint),
      ("INSERT INTO t VALUES (\(Int64.max), -1); INSERT INTO t (x) VALUES (-2)", .limit),
      // This outgrows the cache, so SQLite has written pages when the limit interrupts it.
      ("\(numbers(100_000)) INSERT INTO large SELECT zeroblob(10000) FROM n", .limit),
      ("\(numbers(-1)) SELECT count(*) FROM n", .limit),
    ]
    for (number, (sql, kind)) in failing.enumerated() {
      _ = try log.run(["INSERT INTO t (x) VALUES (\(number))"]).get()
      let error = #expect(throws: SQLiteError.self) {
        try log.run([sql], workLimit: 2_000_000).get()
      }
      #expect(error?.kind == kind)
    }
    let parts = try log.takeParts()
    #expect(parts.joined().count < 2000)
    for part in parts { try log.append(.part(part)) }
    let rows = try await log.rows("SELECT sum(x), count(*), (SELECT count(*) FROM large) FROM t")
    #expect(rows == [[.integer(10), .integer(5), .integer(0)]])
  }

  @Test("A command sees no count, rowid or setting of the one before it")
  func isolation() throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p)")
    try log.execute("PRAGMA foreign_keys = OFF; INSERT INTO c VALUES (7)")
    let result = try log.execute("SELECT changes(), last_insert_rowid()")
    #expect(result.rows == [[.integer(0), .integer(0)]])
    #expect(try log.error("INSERT INTO c VALUES (8)")?.kind == .constraint)
  }

  @Test("Later commands see pending changes, but queries and snapshots do not")
  func pending() async throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (x UNIQUE)")
    var parts: [[UInt8]] = []
    for sql in ["INSERT INTO t VALUES (1)", "VACUUM", "INSERT INTO t SELECT x + 1 FROM t"] as [SQL]
    {
      _ = try log.run([sql]).get()
      parts += try log.takeParts()
    }
    #expect(try await log.leader.query("SELECT count(*) FROM t", as: Int.self) == [0])
    try await log.rows()
    for part in parts { try log.append(.part(part)) }
    #expect(try await log.rows("SELECT sum(x) FROM t") == [[.integer(3)]])

    _ = try log.run(["INSERT INTO t VALUES (3)"]).get()
    _ = try log.takeParts()
    #expect(throws: SQLiteError.self) { try log.run(["INSERT INTO t VALUES (3)"]).get() }
    try log.leader.changes.discardPending()
    try log.execute("INSERT INTO t VALUES (3)")
    #expect(try await log.rows("SELECT sum(x) FROM t") == [[.integer(6)]])
  }

  @Test("A small change takes a few bytes, and a read none")
  func size() throws {
    let log = try ChangeLog()
    try log.execute(
      "CREATE TABLE t (x, y); \(numbers(2000)) INSERT INTO t SELECT 1000, zeroblob(200) FROM n")
    try log.run(["UPDATE t SET x = x + 1 WHERE rowid = 777"])
    #expect(try log.takeParts().joined().count < 80)
    try log.run(["SELECT * FROM t WHERE rowid = 1"])
    #expect(try log.takeParts().isEmpty)
  }

  @Test(
    "Random commands, with changes in flight and restarts, equal those on one plain database",
    arguments: 1...TestDepth.count(3, sample: 1))
  func random(seed: UInt64) async throws {
    var random = SeededGenerator(seed: seed)
    let (log, plain) = try (ChangeLog(), Replica())
    log.partBytes = 20_000
    let schema: SQL = "CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE, b)"
    try log.execute(schema)
    try plain.run(schema)
    var inFlight: [[UInt8]] = []
    for _ in 0..<120 {
      let (a, length) = (
        Int.random(in: 0..<300, using: &random), Int.random(in: 0..<9000, using: &random)
      )
      let choices: [SQL] = [
        "\(numbers(a % 20)) INSERT INTO t (a, b) SELECT x + \(a), printf('%.*c', \(length), 'x') FROM n LIMIT 20",
        "REPLACE INTO t (a, b) VALUES (\(a), zeroblob(\(length * 4)))",
        "UPDATE t SET b = a || \(length) WHERE a % 7 = \(a % 7)", "DELETE FROM t WHERE a > \(a)",
        "CREATE INDEX i ON t (b)", "DROP INDEX i", "VACUUM",
      ]
      let sql = choices[Int.random(in: 0..<choices.count, using: &random)]
      let response = try log.run([sql])
      if sql != "VACUUM" {
        #expect(try (try? response.get()).map { _ in true } ?? false == (plain.error(sql) == nil))
      }
      if Bool.random(using: &random) { inFlight += try log.takeParts() }
      while !inFlight.isEmpty, Int.random(in: 0..<3, using: &random) > 0 {
        try log.append(.part(inFlight.removeFirst()))
      }
      if a < 15 { try log.follower.reopen() }
    }
    for part in try inFlight + log.takeParts() { try log.append(.part(part)) }
    let areEqual = try await log.rows("SELECT * FROM t") == plain.run("SELECT * FROM t").rows
    #expect(areEqual)
  }
}
#endif
