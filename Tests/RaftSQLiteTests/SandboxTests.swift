#if SQLite
import RaftSQLite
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
      "CREATE TABLE t (x REFERENCES _raft_notes)",
      "CREATE TABLE t (x); ALTER TABLE t RENAME TO _RAFT_t",
      "CREATE TABLE _raft_migrations (number, sql); CREATE TRIGGER t INSERT ON _raft_migrations BEGIN SELECT 1; END",
    ])
  func reach(text: String) async throws {
    let (log, sql) = (try EffectLog(), SQL(text: text))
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
    let log = try EffectLog()
    try log.execute("CREATE VIRTUAL TABLE f USING fts5(x)")
    #expect(try log.error(SQL(text: text)) != nil)
    try await log.rows()
  }

  @Test("EXPLAIN shows no address")
  func explain() throws {
    let rows = try EffectLog().execute("EXPLAIN SELECT * FROM json_each('1')").rows
    #expect(!rows.isEmpty && !rows.joined().contains { $0.text?.hasPrefix("vtab:") == true })
  }

  private static let (long, half) = ("hex(zeroblob(4000000))", "hex(zeroblob(2000000))")

  @Test(
    "A call that would take minutes fails at once",
    arguments: [
      "instr(\(long), \(half) || 1)", "replace(\(long), \(half) || 1, '')",
      "trim(\(long), replace(\(half), 0, 1) || 0)", "printf('%.2000000000c%.2000000000c', 1, 1)",
      "printf('%-.*c', -2000000000, 1)",
      "json_patch('{}', json_object('a', \(long), 'b', 1) || replace(\(half), 0, ':'))",
      "\(long) LIKE '%' || hex(zeroblob(20000)) || 1",
      "\(long) GLOB '*' || hex(zeroblob(20000)) || 1",
    ])
  func costlyCall(call: String) async throws {
    let (log, sql) = (try EffectLog(), SQL(text: "SELECT \(call)"))
    let kind: SQLiteError.Kind = call.hasPrefix(Self.long) ? .invalid : .limit
    let error = try log.error(sql)
    #expect(error?.kind == kind && error?.message.contains("longer than") == false)
    await #expect(throws: try #require(error)) { try await log.leader.query(sql, as: Int.self) }
    try log.execute("SELECT 'a' LIKE hex(zeroblob(20000))")
    try log.execute(SQL(text: "SELECT instr(\(Self.long), 'word'), \(Self.long) LIKE '%word%'"))
  }

  @Test("A query without a loop ends soon after its time")
  func straightLine() async throws {
    let replica = try Replica()
    let calls = Array(repeating: "?1 LIKE ?2", count: 1900).joined(separator: ",")
    let texts = [
      String(repeating: "0", count: 100_000), "%\(String(repeating: "0", count: 2000))1",
    ]
    let sql = SQL(text: "SELECT \(calls)", parameters: texts.map(SQLValue.text))
    let start = ContinuousClock.now
    await #expect(throws: SQLiteError.self) {
      try await replica.machine.store.query(within: .seconds(1)) { try $0.execute(sql) }
    }
    // This waits for the query's thread, which all calls would keep for ten minutes.
    replica.machine.store.close()
    #expect(ContinuousClock.now - start < .seconds(200))
  }

  @Test("Results count before they are copied, as do names and temporary tables")
  func copies() async throws {
    let log = try EffectLog()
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

  @Test("Deeply nested SQL fails before the stack ends")
  func nesting() async throws {
    let log = try EffectLog()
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
