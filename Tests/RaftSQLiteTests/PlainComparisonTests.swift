#if SQLite
import CRaftSQLite
import RaftCommandLine
import RaftFiles
@testable import RaftSQLite
import TestPace
import Testing

/// A database that uses none of the library's rules, files or cached statements.
final class PlainDatabase {
  private var handle: OpaquePointer?

  init(_ path: String = ":memory:") {
    sqlite3_open(path, &self.handle)
    _ = self.run("PRAGMA foreign_keys = ON")
  }

  deinit { sqlite3_close(self.handle) }

  func run(_ text: String) -> Bool { sqlite3_exec(self.handle, text, nil, nil, nil) == SQLITE_OK }

  func commit(_ statements: [String]) -> Bool {
    if (["BEGIN"] + statements + ["COMMIT"]).allSatisfy(self.run) { return true }
    _ = self.run("ROLLBACK")
    return false
  }

  /// `nil` if the statement fails.
  func rows(_ text: String) -> [[SQLValue]]? {
    var (statement, rows) = (OpaquePointer?.none, [[SQLValue]]())
    guard sqlite3_prepare_v2(self.handle, text, -1, &statement, nil) == SQLITE_OK else {
      return nil
    }
    while sqlite3_step(statement) == SQLITE_ROW {
      let columns = 0..<sqlite3_column_count(statement)
      rows.append(columns.map { SQLValue(sqlite3_column_value(statement, $0)) })
    }
    return sqlite3_finalize(statement) == SQLITE_OK ? rows : nil
  }
}

extension ChangeLog {
  /// Replaces the databases by that of a script.
  func importDump(_ text: String) throws {
    let path = self.leader.directory.path + "/dump"
    try SystemFileSystem().replaceFile(at: path, with: Array(text.utf8))
    let copy = try DatabaseImport(of: path, beside: path, SQLExtensions()) { _ in }
    try self.append(BaseCopy(of: copy) { copy.statePage })
  }
}

@Suite("Replicated SQL against plain SQLite", .longRun)
struct PlainComparisonTests {
  @TaskLocal private static var hasOtherDefaults = false
  private static let tables = ["a", "b", "c", "d", "e"]

  /// There are few different texts, so that most come from the cache of statements.
  private static func statement(_ random: inout SeededGenerator) -> String {
    let names = Self.tables.shuffled(using: &random)
    let (table, other) = (names[0], names[1])
    let choices =
      Array(repeating: "DROP TABLE IF EXISTS \(table)", count: 5) + [
        "CREATE TABLE IF NOT EXISTS \(table) (x, y)",
        "CREATE TABLE IF NOT EXISTS \(table) (x PRIMARY KEY, y) WITHOUT ROWID",
        "CREATE VIRTUAL TABLE IF NOT EXISTS \(table) USING fts5(x, y)",
        "CREATE INDEX IF NOT EXISTS i\(other) ON \(table) (y)", "DROP INDEX IF EXISTS i\(table)",
        "ALTER TABLE \(table) RENAME TO \(other)", "ALTER TABLE \(table) ADD z DEFAULT 7",
        "CREATE TRIGGER IF NOT EXISTS t AFTER DELETE ON \(table) BEGIN INSERT INTO kept VALUES (1); END",
        "INSERT INTO \(table) (x, y) SELECT rowid, x FROM kept LIMIT 30",
        "INSERT OR ROLLBACK INTO \(table) (x, y) VALUES (1, 2)",
        "INSERT INTO kept VALUES (printf('%.9000c', 'k'))", "DELETE FROM kept WHERE rowid % 5 = 0",
        "UPDATE \(table) SET y = x WHERE x % 3 = 0", "DELETE FROM \(table) WHERE x % 2 = 0",
        "PRAGMA incremental_vacuum", "ANALYZE", "REINDEX",
      ]
    return choices[Int.random(in: choices.indices, using: &random)]
  }

  /// A statement is often compiled for a schema that is rolled back, and repeated a little later.
  ///
  /// - Parameter mayCreate: Without new tables, `auto_vacuum` moves those of the library.
  private static func commands(_ random: inout SeededGenerator, mayCreate: Bool) -> [[String]] {
    var text = Self.statement(&random)
    while !mayCreate, text.hasPrefix("CREATE") || text == "ANALYZE" {
      text = Self.statement(&random)
    }
    let write = ["INSERT INTO kept VALUES (2)"]
    switch Int.random(in: 0..<(mayCreate ? 6 : 2), using: &random) {
    case 0: return [[text, text, "SELECT * FROM missing"], write, [text]]
    case 1: return [["SAVEPOINT s", text, text, "ROLLBACK TO s"] + write, [text]]
    case 2: return [[text, Self.statement(&random), text]]
    default: return [[text]]
    }
  }

  @Test(
    "Changes of the schema, failing commands and repeated statements give the same rows",
    arguments: ["NONE", "FULL", "INCREMENTAL"],
    1...TestDepth.count(8, sample: 1) as ClosedRange<UInt64>)
  func seeded(autoVacuum: String, seed: UInt64) async throws {
    var random = SeededGenerator(seed: seed)
    let (log, plain) = (try ChangeLog(), PlainDatabase())
    let dump = """
      PRAGMA auto_vacuum = \(autoVacuum); CREATE TABLE kept (x);
      \(Self.tables.map { "CREATE TABLE \($0) (x, y);" }.joined())
      WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 60)
      INSERT INTO kept SELECT printf('%.500c', 'k') || x FROM n;
      """
    try log.importDump(dump)
    try #require(plain.run(dump))
    var (inFlight, commands) = ([[UInt8]](), [[String]]())
    for step in 1...120 {
      if commands.isEmpty { commands = Self.commands(&random, mayCreate: step > 30) }
      let texts = commands.removeFirst()
      let response = try log.run(texts.map { SQL(text: $0) })
      try #require(
        ((try? response.get()) != nil) == plain.commit(texts), "\(step): \(texts): \(response)")
      if step % 50 == 0 {
        _ = try log.run(["VACUUM"]).get()
        try #require(plain.run("VACUUM"))
      }
      let isCompared = step % 30 == 0
      if isCompared || Int.random(in: 0..<4, using: &random) > 0 { inFlight += try log.takeParts() }
      while !inFlight.isEmpty, isCompared || Bool.random(using: &random) {
        try log.append(.part(inFlight.removeFirst()))
      }
      guard isCompared else { continue }
      try log.follower.reopen()
      let schema = "SELECT name, sql FROM sqlite_master WHERE name NOT GLOB '_raft_*' ORDER BY 1"
      try #require(try await log.rows(SQL(text: schema)) == plain.rows(schema))
      for text in (Self.tables + ["kept"]).map({ "SELECT * FROM \($0)" }) {
        let rows = try? await log.follower.machine.store.query(within: .seconds(100)) {
          try $0.execute(SQL(text: text)).rows
        }
        let areEqual = rows == plain.rows(text)
        try #require(areEqual, "\(step): \(text)")
      }
    }
  }

  @Test("A statement that did nothing when it was compiled can move the library's table")
  func movedState() async throws {
    let log = try ChangeLog()
    let tables = Self.tables.map { "CREATE TABLE \($0) (x);" }.joined()
    try log.importDump("PRAGMA auto_vacuum = FULL; \(tables)")
    try log.execute("\(numbers(50)) INSERT INTO a SELECT zeroblob(900) FROM n")
    for table in Self.tables.dropFirst() {
      let drop = SQL(text: "DROP TABLE IF EXISTS \(table)")
      try log.run([drop, drop, "SELECT * FROM missing"])
      try log.execute("INSERT INTO a VALUES (1)")
      try log.execute(drop)
    }
    #expect(try await log.rows("SELECT count(*) FROM a") == [[.integer(54)]])
  }

  @Test("Nor can such a statement leave a temporary table behind")
  func temporaryTable() throws {
    let (log, create) = (try ChangeLog(), "CREATE TEMP TABLE IF NOT EXISTS t (x)" as SQL)
    try log.run([create, create, "SELECT * FROM missing"])
    #expect(try log.error(create)?.kind == .rejected)
  }

  @Test(
    "A statement counts by what it does, and not by its words",
    arguments: [
      "CREATE TABLE log_raft_trips (x DEFAULT '_raft_')", "; VACUUM -- into less space",
      "PRAGMA foreign_keys = 00; CREATE TABLE c (p PRIMARY KEY, q REFERENCES c); INSERT INTO c VALUES (1, 2)",
    ])
  func words(text: String) throws { #expect(try ChangeLog().error(SQL(text: text)) == nil) }

  @Test("PRAGMA foreign_keys does nothing within a transaction")
  func keysInTransaction() throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE c (p PRIMARY KEY, q REFERENCES c)")
    let orphan = "PRAGMA foreign_keys = OFF; INSERT INTO c VALUES (1, 2)"
    for text in ["BEGIN; \(orphan); COMMIT", "SAVEPOINT a; \(orphan); RELEASE a"] {
      #expect(try log.error(SQL(text: text))?.constraint == .foreignKey)
    }
  }

  @Test("A VACUUM comes before later migrations, and is undone with them")
  func vacuumInOrder() async throws {
    let log = try ChangeLog()
    let steps = [
      "CREATE TABLE t (x); INSERT INTO t VALUES ('a'), ('b')",
      "DELETE FROM t WHERE x = 'a'; VACUUM",
      "CREATE TABLE u AS SELECT rowid AS x FROM t",
    ]
    let failure = try log.run(SQLCommand([], migrations: steps + ["SELECT * FROM missing"]))
    #expect(throws: SQLiteError.self) { try failure.get() }
    #expect(try log.error("SELECT * FROM t")?.message.contains("no such table") == true)
    _ = try log.run(SQLCommand([], migrations: steps)).get()
    for part in try log.takeParts() { try log.append(.part(part)) }
    #expect(try await log.rows("SELECT x FROM u") == [[.integer(1)]])
  }

  @Test("A VACUUM keeps savepoints, settings and the last row ID, and many of them meet the limits")
  func aroundVacuum() throws {
    let log = try ChangeLog()
    try log.execute(
      "CREATE TABLE c (p INTEGER PRIMARY KEY, q REFERENCES c); CREATE VIEW v AS SELECT 1")
    _ = try log.run(SQLCommand([], migrations: ["SAVEPOINT a; VACUUM; RELEASE a"])).get()
    let result = try log.execute(
      """
      INSERT INTO c VALUES (500, NULL); PRAGMA defer_foreign_keys = ON; VACUUM;
      INSERT INTO c VALUES (1, last_insert_rowid() + 1); VACUUM; INSERT INTO c VALUES (501, NULL);
      SELECT q FROM c WHERE p = 1
      """)
    #expect(result.rows == [[.integer(501)]])
    try log.execute("CREATE TABLE large AS SELECT zeroblob(20000000)")
    #expect(try log.error("VACUUM; SELECT 1", workLimit: 1_000_000) == nil)
    #expect(
      try log.error("VACUUM; VACUUM; SELECT 1; VACUUM; SELECT 1", workLimit: 1_000_000)?.kind
        == .limit)
  }

  @Test("A VACUUM that fails leaves no temporary table")
  func failedVacuum() throws {
    let log = try ChangeLog()
    try log.importDump(
      """
      CREATE TABLE t (x COLLATE NOCASE); PRAGMA writable_schema = ON;
      UPDATE sqlite_master SET sql = replace(sql, 'NOCASE', 'missing');
      """)
    let error = try log.error("CREATE TEMP TABLE kept (x); VACUUM; SELECT 1")
    #expect(error?.message.contains("collation") == true)
    #expect(try log.error("SELECT * FROM kept") != nil)
  }

  @Test("A long JSON array is not taken for a list of matches")
  func longArray() throws {
    let log = try ChangeLog()
    try log.execute(
      "CREATE TABLE t (x); \(numbers(4000)) INSERT INTO t SELECT hex(zeroblob(150)) FROM n")
    for length in 264...280 {
      try log.execute("UPDATE t SET x = substr(hex(zeroblob(500)), 1, \(length)) WHERE rowid = 1")
      #expect(try log.error("SELECT length(json_group_array(x)) FROM t") == nil)
    }
  }

  @Test(
    "Other defaults of a build of SQLite change no result",
    .linuxOnly("Apple's SQLite has no automatic extensions"))
  func defaults() throws {
    let entry: @convention(c) (OpaquePointer?, OpaquePointer?, OpaquePointer?) -> Int32 = {
      handle, _, _ in
      guard PlainComparisonTests.hasOtherDefaults else { return SQLITE_OK }
      let text =
        "PRAGMA legacy_alter_table = 1; PRAGMA recursive_triggers = 1; PRAGMA automatic_index = 0"
      return sqlite3_exec(handle, text, nil, nil, nil)
    }
    let untyped = unsafeBitCast(entry, to: (@convention(c) () -> Void).self)
    sqlite3_auto_extension(untyped)
    defer { sqlite3_cancel_auto_extension(untyped) }
    try Self.$hasOtherDefaults.withValue(true) {
      let log = try ChangeLog()
      for (name, value) in CommandScript.settings {
        #expect(try log.execute(SQL(text: "PRAGMA \(name)")).rows[0][0].bits == value, "\(name)")
      }
    }
  }

  @Test("Functions with a limit of cost have SQLite's own results")
  func functions() throws {
    let (log, plain) = (try ChangeLog(), PlainDatabase())
    let values = [
      "NULL", "''", "x''", "1.5", "51", "'äb1ä'", "'ä'", "x'6200ff'", "'%5d%.2c'", "'{}'",
    ]
    for (a, b) in values.flatMap({ a in values.map { (a, $0) } }) {
      for call in [
        "instr(\(a), \(b))", "replace(\(a), \(b), 7)", "trim(\(a), \(b))", "ltrim(\(a), \(b))",
        "rtrim(\(a), \(b)), trim(\(a))", "printf(\(a), \(b), \(b)), printf()",
        "json_array(json_patch(\(a), \(b)))",
      ] {
        let rows = try? log.execute(SQL(text: "SELECT \(call)")).rows
        #expect(rows == plain.rows("SELECT \(call)"), "\(call)")
      }
    }
    try log.execute(
      "CREATE TABLE t (x TEXT COLLATE NOCASE UNIQUE); CREATE INDEX i ON t (instr(x, 'a'))")
    for condition in ["x LIKE 'a%'", "instr(x, 'a') = 1"] {
      let plan = try log.execute(SQL(text: "EXPLAIN QUERY PLAN SELECT * FROM t WHERE \(condition)"))
      #expect(plan.rows[0][3].text?.hasPrefix("SEARCH") == true)
    }
  }
}
#endif
