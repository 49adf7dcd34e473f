#if SQLite
import CRaftSQLite
import RaftConcurrency
@testable import RaftSQLite
import TestPace
import Testing

@Suite("What SQL can reach and cost", .longRun)
struct SandboxTests {
  @Test(
    "No connection reaches the process or its files",
    arguments: [
      "SELECT fts3_tokenizer('simple')", "SELECT load_extension('')", "SELECT * FROM sqlite_stmt",
      "CREATE TABLE t (x DEFAULT (fts3_tokenizer('simple'))); INSERT INTO t DEFAULT VALUES",
      "SELECT * FROM sqlite_dbpage", "PRAGMA database_list", "SELECT * FROM pragma_database_list",
      "PRAGMA soft_heap_limit = 0", "PRAGMA hard_heap_limit = 0", "PRAGMA temp_store_directory",
      "PRAGMA mmap_size = 4096", "ATTACH ':memory:' AS other", "VACUUM INTO ':memory:'",
      "CREATE VIRTUAL TABLE Ä USING fts5(x); CREATE TRIGGER t INSERT ON Ä_data BEGIN SELECT 1; END",
      "CREATE TABLE h_stat (x); CREATE TRIGGER t INSERT ON h_stat BEGIN SELECT 1; END; CREATE VIRTUAL TABLE h USING fts3",
      "CREATE VIEW h_stat AS SELECT 1; CREATE TRIGGER t INSTEAD OF INSERT ON h_stat BEGIN SELECT 1; END; CREATE VIRTUAL TABLE g USING fts3; ALTER TABLE g RENAME TO h",
      "CREATE TABLE t (x REFERENCES _raft_notes)",
      "CREATE TABLE t (x); ALTER TABLE t RENAME TO _RAFT_t",
      "CREATE TABLE _raft_migrations (number, sql); CREATE TRIGGER t INSERT ON _raft_migrations BEGIN SELECT 1; END",
    ])
  func reach(text: String) async throws {
    let (log, sql) = (try ChangeLog(), SQL(text: text))
    #expect(try log.error(sql) != nil)
    #expect(try Replica().error(sql) != nil)
    await #expect(throws: SQLiteError.self) {
      try await log.follower.machine.store.query(within: .seconds(100)) { try $0.execute(sql) }
    }
    #expect(throws: SQLiteError.self) { try log.importDump(text) }
  }

  @Test(
    "A command changes neither the library's tables nor those of a virtual table",
    arguments: [
      "DELETE FROM f_data", "DROP TABLE f_idx", "UPDATE sqlite_master SET rootpage = 2",
      "ALTER TABLE f RENAME TO _raft", "ALTER TABLE _raft_state ADD x", "PRAGMA schema_version = 1",
      "ALTER TABLE _raft_state RENAME TO s", "CREATE TEMP TABLE _raft_t (x); DROP TABLE _raft_t",
      "CREATE TEMP TRIGGER t INSERT ON _raft_migrations BEGIN SELECT 1; END; DROP TRIGGER t",
      "CREATE TABLE t (x); CREATE TRIGGER g INSERT ON t BEGIN DELETE FROM _raft_state; END; INSERT INTO t VALUES (1)",
    ])
  func internals(text: String) async throws {
    let log = try ChangeLog()
    try log.execute("CREATE VIRTUAL TABLE f USING fts5(x)")
    #expect(try log.error(SQL(text: text)) != nil)
    try await log.rows()
  }

  @Test("EXPLAIN shows no address")
  func explain() throws {
    let rows = try ChangeLog().execute("EXPLAIN SELECT * FROM json_each('1')").rows
    #expect(!rows.isEmpty && !rows.joined().contains { $0.text?.hasPrefix("vtab:") == true })
  }

  private static let (long, half) = ("hex(zeroblob(4000000))", "hex(zeroblob(2000000))")

  @Test(
    "A call that would take minutes fails at once",
    arguments: [
      "instr(\(long), \(half) || 1)", "replace(\(long), \(half) || 1, '')",
      "trim(\(long), replace(\(half), 0, 1) || 0)", "printf('%.2000000000c%.2000000000c', 1, 1)",
      "printf('%-.*c', -2000000000, 1)",
      "json_patch(j, j) FROM (SELECT '{' || replace(hex(zeroblob(200000)), '00', '\"a\":1,') || '\"b\":1}' j)",
      "\(long) LIKE '%' || hex(zeroblob(20000)) || 1",
      "\(long) GLOB '*' || hex(zeroblob(20000)) || 1",
    ])
  func costlyCall(call: String) async throws {
    let (log, sql) = (try ChangeLog(), SQL(text: "SELECT \(call)"))
    let kind: SQLiteError.Kind = call.hasPrefix(Self.long) ? .invalid : .limit
    let error = try log.error(sql)
    #expect(error?.kind == kind && error?.message.contains("longer than") == false)
    await #expect(throws: try #require(error)) { try await log.leader.query(sql, as: Int.self) }
    try log.execute("SELECT 'a' LIKE hex(zeroblob(20000))")
    try log.execute(SQL(text: "SELECT instr(\(Self.long), 'word'), \(Self.long) LIKE '%word%'"))
  }

  /// Whether a query of a second fails, and frees its thread within 200 s.
  ///
  /// That thread takes the time, since the test's own task may wait for minutes behind others.
  private static func isInterrupted(_ sql: SQL, in store: SQLiteStore) async -> Bool {
    let time = Guarded(Duration.zero)
    let query = Task.detached(executorPreference: ExitsProcess.executor) {
      try await store.query(within: .seconds(1)) { database in
        let start = ContinuousClock.now
        defer { time.withLock { $0 = .now - start } }
        return try database.execute(sql)
      }
    }
    await #expect(throws: SQLiteError.self) { try await query.value }
    // This waits for the query's thread.
    store.close()
    return time.withLock { $0 } < .seconds(200)
  }

  @Test("The limits hold in a process that has used SQLite before its first machine", .exitsProcess)
  func earlierUse() async {
    await #expect(processExitsWith: .success) {
      #expect(sqlite3_initialize() == SQLITE_OK)
      let sql: SQL = "SELECT hex(zeroblob(4000000)) LIKE '1' || hex(zeroblob(20000))"
      let error = try ChangeLog().error(sql)
      #expect(error?.kind == .invalid)
    }
  }

  @Test("A query without a loop ends soon after its time")
  func straightLine() async throws {
    let replica = try Replica()
    let calls = Array(repeating: "?1 LIKE ?2", count: 1900).joined(separator: ",")
    let texts = [
      String(repeating: "0", count: 100_000), "%\(String(repeating: "0", count: 2000))1",
    ]
    let sql = SQL(text: "SELECT \(calls)", parameters: texts.map(SQLValue.text))
    // All calls together would take ten minutes.
    #expect(await Self.isInterrupted(sql, in: replica.machine.store))
  }

  @Test("Results count before they are copied, as do names and temporary tables")
  func copies() async throws {
    let log = try ChangeLog()
    let columns = Array(repeating: "?1", count: 2000).joined(separator: ",")
    let wide = SQL(
      text: "SELECT \(columns)", parameters: [.blob(.init(repeating: 1, count: 15 << 20))])
    #expect(try log.error(wide)?.kind == .limit)
    #expect(try Replica().error(wide)?.kind == .limit)
    await #expect(throws: SQLiteError.self) { try await log.leader.query(wide, as: Int.self) }
    try log.execute(SQL(text: "CREATE TABLE t (\(String(repeating: "x", count: 100_000)))"))
    #expect(throws: SQLiteError.self) {
      try log.run(Array(repeating: "SELECT * FROM t", count: 300)).get()
    }
    let temporary: SQL = "CREATE TEMP TABLE u AS SELECT zeroblob(9000000); DROP TABLE u"
    #expect(try log.error(temporary, workLimit: 1_000_000)?.kind == .limit)
  }

  @Test("A compilation within a step has the limit of memory, and its command rolls back")
  func innerCompilation() async throws {
    let log = try ChangeLog()
    let views = (1...13).map {
      "CREATE VIEW v\($0) AS SELECT a FROM v\($0 - 1) UNION ALL SELECT a FROM v\($0 - 1);"
    }
    let first = "CREATE VIEW v0 AS SELECT 1 a WHERE '\(String(repeating: "x", count: 100_000))';"
    try log.execute(SQL(text: first + views.joined()))
    try log.execute("CREATE TABLE t AS \(numbers(6000)) SELECT 1 x, zeroblob(3000) FROM n")
    let error = try log.error(
      "UPDATE t SET x = 2; UPDATE t SET x = (SELECT count(*) FROM pragma_table_info('v13'))",
      workLimit: .max)
    #expect(error?.message.contains("memory") == true)
    #expect(try log.execute("SELECT sum(x) FROM t").rows == [[.integer(6000)]])
  }

  @Test("Full-text searches end in time")
  func fullText() async throws {
    let log = try ChangeLog()
    try log.execute(
      """
      CREATE VIRTUAL TABLE g USING fts4(v); CREATE VIRTUAL TABLE f USING fts5(v);
      INSERT INTO f VALUES (replace(hex(zeroblob(66000)), '00', 'a '))
      """)
    let snippet = try log.error("SELECT snippet(f, 0, '', '', '', 5) FROM f('a')")
    #expect(snippet?.message.contains("too many matches") == true)
    #expect(try log.error("SELECT rank FROM f('a')", workLimit: 400_000_000) == nil)
    try log.execute("SELECT 1 FROM f('c' || replace(hex(zeroblob(10000)), '00', ' NOT b'))")
    let chain: SQL =
      "SELECT 1 FROM g WHERE g MATCH 'a' || replace(hex(zeroblob(1000000)), '00', ' NOT c')"
    #expect(await Self.isInterrupted(chain, in: log.leader.machine.store))
  }

  @Test("The check of foreign keys has the limits of its command, except that of work")
  func keyCheck() throws {
    let log = try ChangeLog()
    func migrate(_ steps: String...) throws {
      var writer = PayloadWriter()
      SQLMachine.encode(SQLCommand([], migrations: steps, workLimit: 50_000), into: &writer)
      let context = ApplyContext(logID: log.leader.position, timestamp: Replica.time)
      var reader = PayloadReader(
        try log.leader.changes.run(PayloadReader(writer.bytes), in: context))
      _ = try (reader.decode() as SQLiteResponse<[SQLResult]>).get()
    }
    try log.execute(
      """
      CREATE TABLE p (a PRIMARY KEY); CREATE TABLE c AS SELECT 100000 a; CREATE TABLE d (a REFERENCES p);
      \(numbers(50_000)) INSERT INTO d SELECT NULL FROM n
      """)
    #expect(throws: SQLiteError(.invalid, "LIKE or GLOB pattern too complex")) {
      try migrate(
        "ALTER TABLE c ADD b AS (hex(zeroblob(a)) LIKE hex(zeroblob(20000))) REFERENCES p")
    }
    try migrate("SELECT 1")
  }

  @Test(
    "Ordinary SQL on large values meets no limit",
    arguments: [
      "SELECT length(json_patch(j, j)) FROM (SELECT json_object('a', json_group_array(json_object('at', '1:2'))) j FROM n)",
      "SELECT length(randomblob(20000000)); SELECT 'a' LIKE hex(zeroblob(500))",
      "SELECT hex(zeroblob(10000000)) LIKE hex(zeroblob(60))",
      "INSERT INTO g SELECT group_concat(hex(randomblob(32)), ' ') FROM n",
      "INSERT INTO f SELECT group_concat(hex(randomblob(16)), ' ') FROM n; INSERT INTO f (f) VALUES ('integrity-check')",
      "SELECT 1; CREATE TABLE pragma_foreign_key_list (a); CREATE TABLE my_raft_t (a)",
      "SELECT 1; CREATE TABLE f_stat (a); CREATE TRIGGER t INSERT ON f_stat BEGIN SELECT 1; END",
    ])
  func ordinary(text: String) throws {
    let log = try ChangeLog()
    try log.execute("CREATE VIRTUAL TABLE g USING fts4(v); CREATE VIRTUAL TABLE f USING fts5(v)")
    try log.execute("\(numbers(45_000)) \(SQL(text: text))")
  }

  @Test("More time allows costlier calls, and an import allows all")
  func lifting() async throws {
    let (log, text) = (try ChangeLog(), "SELECT ltrim(hex(zeroblob(20000)), hex(zeroblob(20000)));")
    #expect(try log.error(SQL(text: text))?.kind == .limit)
    #expect(try log.error(SQL(text: text), workLimit: .max) == nil)
    _ = try await log.leader.machine.store.query(within: .seconds(300)) {
      try $0.execute(SQL(text: text))
    }
    _ = try ChangeLog().importDump("CREATE TABLE t AS " + text)
  }

  @Test("Short calls have the results of SQLite")
  func shortCalls() throws {
    let sql: SQL = """
      WITH v(x) AS (VALUES (NULL), (''), (0), (-12), (121), (1.5), ('1'), ('äaä1'), ('ä'), ('aaa'), ('aa'),
        (x'31'), ('a' || char(0) || '1'), (char(0)), (CAST(x'a431' AS TEXT)), (hex(zeroblob(300))),
        ('%05d|%s'), ('%s'), ('ä%4d%d%d'), ('%3d%0s'), ('%'), ('%%%d'), ('%123d'))
      SELECT instr(a.x, b.x), typeof(replace(a.x, b.x, c.x)), hex(substr(replace(a.x, b.x, c.x), 1, 9)),
        hex(replace(a.x, b.x, 'ö')), typeof(printf(a.x, b.x, c.x)), hex(printf(a.x, b.x, c.x))
      FROM v a, v b, (SELECT * FROM v LIMIT 5) c
      """
    let isEqual = try ChangeLog().execute(sql).rows == Connection(":memory:").runInternal(sql)
    #expect(isEqual)
  }

  @Test("Deeply nested SQL fails before the stack ends")
  func nesting() async throws {
    let log = try ChangeLog()
    try log.execute("CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES ('a')")
    let tables = (1...8000).map { ", c\($0) AS (SELECT * FROM c\($0 - 1))" }.joined()
    for sql in [
      "SELECT count(*) FROM f('a' || replace(hex(zeroblob(300000)), '00', ' NOT b'))",
      SQL(text: "WITH c0 AS (SELECT 1)\(tables) SELECT * FROM c8000"),
    ] {
      #expect(try log.error(sql) != nil)
      await #expect(throws: SQLiteError.self) { try await log.leader.query(sql, as: Int.self) }
    }
    try log.execute(SQL(text: "SELECT 1" + String(repeating: " + 1", count: 990)))
    try log.execute("\(numbers(100_000)) INSERT INTO f SELECT group_concat(x, ' ') FROM n")
    #expect(try await log.rows("SELECT count(*) FROM f('1* NOT b')") == [[.integer(1)]])
  }
}
#endif
