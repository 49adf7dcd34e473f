#if SQLite
import CRaftSQLite
import RaftCommandLine
import RaftFiles
@testable import RaftSQLite
import TestPace
import Testing

@Suite("A statement does what it does in SQLite, or is rejected", .longRun)
struct ScriptTests {
  private static let shop = """
    CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE);
    CREATE TABLE orders (user REFERENCES users ON DELETE CASCADE, state TEXT);
    CREATE INDEX names ON users (name); CREATE INDEX waiting ON orders (state) WHERE state = 'open';
    CREATE VIEW people AS SELECT name FROM users; CREATE TABLE depth (n);
    CREATE TRIGGER deeper AFTER INSERT ON depth WHEN new.n < 3 BEGIN INSERT INTO depth VALUES (new.n + 1); END;
    INSERT INTO users VALUES (1, 'a'), (2, 'b'); INSERT INTO orders VALUES (1, 'open'), (2, 'paid');
    """

  private static func log(_ dump: String = Self.shop) throws -> ChangeLog {
    let log = try ChangeLog()
    try log.importDump(dump)
    return log
  }

  private static func migrate(_ log: ChangeLog, _ steps: [String]) throws -> SQLiteError? {
    let response = try log.run(SQLCommand([], migrations: steps))
    for part in try log.takeParts() { try log.append(.part(part)) }
    if case .failure(let error) = response { return error }
    return nil
  }

  @Test("The COMMIT of a script checks deferred foreign keys")
  func deferredKeys() throws {
    let script: SQL = """
      BEGIN; PRAGMA defer_foreign_keys = ON; INSERT INTO orders VALUES (9, 'open'); COMMIT;
      PRAGMA defer_foreign_keys = OFF
      """
    let response = try Self.log().run(SQLCommand([script]))
    #expect(#expect(throws: SQLiteError.self) { try response.get() }?.kind == .constraint)
    // A savepoint is nested in the command's transaction.
    try Self.log().execute(
      """
      PRAGMA defer_foreign_keys = ON; INSERT INTO orders VALUES (9, 'open'); SAVEPOINT a; RELEASE a;
      INSERT INTO users VALUES (9, 'c')
      """)
  }

  @Test("An import rejects a cut page, a wrong index, an empty dump and what exceeds a limit")
  func corruptImports() throws {
    let (log, files) = (try Self.log(), SystemFileSystem())
    let path = log.leader.directory.path + "/source"
    func expectError(
      _ reason: String, after sql: String, cutting count: Int = 0, quota: UInt64 = 1 << 30
    ) throws {
      var handle: OpaquePointer?
      sqlite3_open(path, &handle)
      #expect(sqlite3_exec(handle, sql, nil, nil, nil) == SQLITE_OK)
      sqlite3_close(handle)
      try files.replaceFile(at: path, with: files.readFile(at: path).dropLast(count))
      let error = #expect(throws: SQLiteError.self) {
        try DatabaseImport(
          of: path, beside: path, SQLExtensions(), settings: ["max_page_count": quota]
        ) { _ in }
      }
      #expect(error?.description.contains(reason) == true)
      try files.remove(path)
    }
    try expectError(
      "cut off",
      after: "PRAGMA journal_mode = TRUNCATE; CREATE TABLE t AS SELECT randomblob(20000)",
      cutting: 2000)
    try expectError(
      "REINDEX",
      after: """
        CREATE TABLE t AS SELECT 1 AS a, 2 AS b; CREATE INDEX i ON t (a); PRAGMA writable_schema = ON;
        UPDATE sqlite_master SET sql = 'CREATE INDEX i ON t (b)' WHERE name = 'i'
        """)
    try expectError(
      "REINDEX",
      after: """
        CREATE TABLE t AS SELECT 1 AS a, 2 AS b; CREATE INDEX i ON t (a);
        CREATE TABLE u (x CHECK (x < 0)); PRAGMA ignore_check_constraints = ON;
        WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 1100) INSERT INTO u SELECT x FROM n;
        PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = 'CREATE INDEX i ON t (b)' WHERE name = 'i'
        """)
    for (function, reason) in [("abs", "REINDEX"), ("missing", "no such function")] {
      try expectError(
        reason,
        after: """
          CREATE TABLE "1a" AS SELECT 1 AS a, 2 AS b; CREATE INDEX i ON "1a" (a);
          CREATE TABLE u (x); CREATE INDEX j ON u (abs(x)); PRAGMA writable_schema = ON;
          UPDATE sqlite_master SET sql = replace(replace(sql, '(a)', '(b)'), 'abs', '\(function)')
          """)
    }
    try expectError(
      "malformed JSON",
      after: """
        CREATE TABLE t AS SELECT '[1' AS a; CREATE INDEX i ON t (length(a)); PRAGMA writable_schema = ON;
        UPDATE sqlite_master SET sql = replace(sql, 'length', 'json')
        """)
    try expectError(
      "order",
      after: """
        CREATE TABLE t (a PRIMARY KEY DESC) WITHOUT ROWID; INSERT INTO t VALUES (1), (2), (3);
        PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = replace(sql, 'DESC', '')
        """)
    try expectError("64 MiB", after: "CREATE TABLE t AS SELECT zeroblob(68000000)")
    try expectError("max_page_count", after: "CREATE TABLE t AS SELECT zeroblob(90000)", quota: 20)
    #expect(throws: SQLiteError.self) { try log.importDump("\n-- nothing\n") }
  }

  @Test("A dump may fill tables of SQLite that do not exist here")
  func absentTables() async throws {
    let log = try Self.log(
      """
      DELETE FROM sqlite_sequence;
      INSERT INTO sqlite_stat4 VALUES('t','i','1 1','0 0','0 0',X'030909');
      CREATE TABLE t AS SELECT 1;
      """)
    #expect(try await log.rows("SELECT * FROM t").count == 1)
    for dump in [
      "DELETE FROM sqlite_sequence; CREATE TABLE u (x)",
      "CREATE TABLE u AS SELECT * FROM sqlite_sequence;",
    ] {
      #expect(throws: SQLiteError.self) { try log.importDump("CREATE TABLE t (x);\n" + dump) }
    }
  }

  /// Statements, among them settings that the script takes back.
  private static func script(_ random: inout SeededGenerator) -> [String] {
    let rebuild = """
      CREATE TABLE next (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE); INSERT INTO next SELECT * FROM users;
      DROP TABLE users; ALTER TABLE next RENAME TO users
      """
    let changes = [
      "INSERT INTO users (name) VALUES ('c'); INSERT INTO orders VALUES (last_insert_rowid(), 'open')",
      "DELETE FROM users WHERE id = (SELECT min(id) FROM users)", "INSERT INTO depth VALUES (0)",
      "PRAGMA recursive_triggers = ON; INSERT INTO depth VALUES (0); PRAGMA recursive_triggers = OFF",
      "PRAGMA legacy_alter_table = ON; \(rebuild); PRAGMA legacy_alter_table = OFF", rebuild,
      "PRAGMA foreign_keys = OFF; \(rebuild); PRAGMA foreign_keys = ON",
    ]
    // SQLite rejects it within a transaction.
    let vacuum = """
      INSERT INTO depth VALUES (7), (8); DELETE FROM depth WHERE n = 7; VACUUM;
      UPDATE depth SET n = 100 + rowid WHERE n = 8
      """
    let controls = [
      "BEGIN", "COMMIT", "SAVEPOINT a", "SAVEPOINT b", "RELEASE a", "RELEASE B", "ROLLBACK TO a",
    ]
    let first = Int.random(in: 0..<5, using: &random) == 0 ? [vacuum] : []
    return first
      + (0..<Int.random(in: 1...5, using: &random)).map { _ in
        let choices = Int.random(in: 0..<5, using: &random) < 2 ? controls : changes
        return choices[Int.random(in: choices.indices, using: &random)]
      }
  }

  @Test(
    "Transactions, savepoints and settings give the rows of plain SQLite",
    arguments: 1...TestDepth.count(4, sample: 1) as ClosedRange<UInt64>)
  func seeded(seed: UInt64) async throws {
    var (random, accepted) = (SeededGenerator(seed: seed), [Self.shop])
    let log = try Self.log()
    for _ in 1...80 {
      let (text, plain) = (Self.script(&random).joined(separator: "; "), PlainDatabase())
      try #require(accepted.allSatisfy(plain.run))
      let isWhole = plain.run(text) && plain.run("BEGIN; COMMIT")
      guard try log.error(SQL(text: text)) == nil else {
        try #require(!isWhole, "\(text)")
        continue
      }
      // A savepoint may stay open once it has served.
      try #require(isWhole || text.contains("ROLLBACK TO") && plain.run("COMMIT"), "\(text)")
      accepted.append(isWhole ? text : text + "; COMMIT")
      for query in ["people", "orders", "depth"].map({ "SELECT * FROM \($0) ORDER BY 1" }) {
        try #require(try log.execute(SQL(text: query)).rows == plain.rows(query), "\(text)")
      }
    }
    #expect(accepted.count > 10)
    try await log.rows()
  }

  @Test(
    "What would act on later commands is rejected with the way to do it",
    arguments: [
      "BEGIN", "BEGIN; DELETE FROM users", "COMMIT", "SAVEPOINT a; DELETE FROM users",
      "PRAGMA defer_foreign_keys = ON", "PRAGMA foreign_keys = OFF",
      "DELETE FROM users; PRAGMA legacy_alter_table = 1",
      "PRAGMA auto_vacuum = FULL", "BEGIN; VACUUM; PRAGMA max_page_count = 9; COMMIT",
      "CREATE TEMP TABLE kept (x); VACUUM; SELECT 1",
      "PRAGMA foreign_keys = OFF; PRAGMA foreign_keys; PRAGMA defer_foreign_keys = ON; SELECT 1",
    ])
  func leftOver(text: String) async throws {
    let log = try Self.log()
    let error = try #require(try log.error(SQL(text: text)))
    #expect(error.kind == .rejected && error.message.contains("command"))
    try log.execute("PRAGMA foreign_keys = ON")
    try log.execute("PRAGMA foreign_keys = OFF; DROP TRIGGER IF EXISTS missing")
    #expect(try log.execute("PRAGMA legacy_alter_table").rows == [[.integer(0)]])
    try log.execute("DELETE FROM users WHERE id = 1; VACUUM")
    #expect(try await log.rows("SELECT user FROM orders") == [[.integer(2)]])
    #expect(try await log.rows("PRAGMA auto_vacuum") == [[.integer(0)]])
  }

  @Test("A quota and secure deletion stay in force, also under another leader")
  func storedSettings() async throws {
    let log = try Self.log()
    try log.execute("PRAGMA max_page_count = 100; PRAGMA secure_delete = ON")
    #expect(try log.error("PRAGMA max_page_count = 9000; SELECT * FROM missing") != nil)
    try log.execute("INSERT INTO depth VALUES (printf('%.9000c', '~'))")
    swap(&log.leader, &log.follower)
    log.follower.machine.store.discardPending()
    let error = try log.error("INSERT INTO depth VALUES (zeroblob(500000))")
    #expect(error?.extendedCode == SQLITE_FULL && error?.message.contains("max_page_count") == true)
    try log.execute("DELETE FROM depth")
    #expect(try await log.rows("PRAGMA max_page_count") == [[.integer(100)]])
    let file = try await Replica.content(of: log.follower.machine.freeze())
    #expect(file.count { $0 == UInt8(ascii: "~") } < 50)
  }

  @Test("Version 1 of the stored settings is read")
  func settingsFixture() async throws {
    let log = try Self.log(
      """
      CREATE TABLE _raft_settings (name TEXT PRIMARY KEY, value INTEGER) WITHOUT ROWID;
      INSERT INTO _raft_settings VALUES ('max_page_count', 77), ('secure_delete', 2), ('later', 1);
      """)
    #expect(try log.execute("PRAGMA max_page_count").rows == [[.integer(77)]])
    #expect(try await log.rows("PRAGMA secure_delete") == [[.integer(2)]])
  }

  @Test("A short change that drops many pages counts as long work, which costs no lock")
  func shrinking() throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (x); INSERT INTO t VALUES (zeroblob(1200000))")
    try log.execute("DELETE FROM t")
    try log.run(["VACUUM"])
    let part = try #require(try log.takeParts().first)
    try #require(part.count < 16 << 10)
    try log.follower.apply(part: part)
    #expect(log.follower.machine.store.isBusy)
    try log.follower.commit()
    #expect(!log.follower.machine.store.isBusy && !log.leader.machine.store.isBusy)
  }

  @Test("auto_vacuum is set before the first table, or with a VACUUM")
  func autoVacuum() async throws {
    let log = try ChangeLog()
    try log.execute("PRAGMA auto_vacuum = INCREMENTAL")
    try log.execute("CREATE TABLE t (x)")
    #expect(try await log.rows("PRAGMA auto_vacuum") == [[.integer(2)]])
    try log.execute("PRAGMA auto_vacuum = NONE; VACUUM")
    #expect(try await log.rows("PRAGMA auto_vacuum") == [[.integer(0)]])
  }

  @Test(
    "A bound value gets the plan of plain SQLite for that value",
    arguments: [("users WHERE name LIKE", "a%"), ("orders WHERE state =", "open")])
  func plans(condition: String, value: String) async throws {
    let (log, plain) = (try Self.log(), PlainDatabase())
    try #require(plain.run(Self.shop))
    let text = "EXPLAIN QUERY PLAN SELECT * FROM \(condition)"
    let (expected, bound) = (
      plain.rows("\(text) '\(value)'")?[0][3], "\(SQL(text: text)) \(value)" as SQL
    )
    #expect(expected?.text?.hasPrefix("SEARCH") == true)
    #expect(try log.execute(bound).rows[0][3] == expected)
    #expect(try await log.rows(bound)[0][3] == expected)
  }

  @TaskLocal private static var setsJournalMode = false

  @Test(
    "An automatic extension of the application may set the journal mode of each connection",
    .linuxOnly("Apple's SQLite has no automatic extensions"))
  func automaticExtension() async throws {
    let entry: @convention(c) (OpaquePointer?, OpaquePointer?, OpaquePointer?) -> Int32 = {
      handle, _, _ in
      guard ScriptTests.setsJournalMode else { return SQLITE_OK }
      return sqlite3_exec(handle, "PRAGMA journal_mode = WAL", nil, nil, nil)
    }
    let untyped = unsafeBitCast(entry, to: (@convention(c) () -> Void).self)
    sqlite3_auto_extension(untyped)
    defer { sqlite3_cancel_auto_extension(untyped) }
    let log = try Self.$setsJournalMode.withValue(true) {
      let log = try ChangeLog(before: [SQL(text: Self.shop)])
      try log.append(log.leader.changes.copyBase())
      try log.execute("INSERT INTO users VALUES (3, 'c')")
      return log
    }
    #expect(try await log.rows("SELECT count(*) FROM users") == [[.integer(3)]])
  }

  @Test("A migration may keep the orphans of an import, but add none")
  func orphans() throws {
    let log = try Self.log(
      Self.shop + """
        INSERT INTO orders VALUES (7, 'lost'); CREATE TABLE odd (name REFERENCES users (name));
        CREATE TABLE old (user REFERENCES users); INSERT INTO old VALUES (7), (8), (9);
        """)
    let first = "ALTER TABLE orders RENAME TO sales; CREATE TABLE orders (x)"
    #expect(try Self.migrate(log, [first]) == nil)
    for change in ["DROP TABLE users", "PRAGMA foreign_keys = OFF; DELETE FROM users"] {
      let error = try Self.migrate(log, [first, "DROP TABLE old; " + change])
      #expect(error?.constraint == .foreignKey)
      #expect(error?.message.hasSuffix("change those rows in it too") == true)
    }
  }

  @Test("Neither the settings nor the transaction of a migration reach the next one")
  func steps() async throws {
    let log = try Self.log()
    #expect(try Self.migrate(log, ["PRAGMA legacy_alter_table = ON"])?.kind == .rejected)
    let steps = [
      "PRAGMA legacy_alter_table = ON; BEGIN; CREATE TABLE a (x)", "ALTER TABLE users RENAME TO b",
      "VACUUM", "PRAGMA max_page_count = 900",
    ]
    #expect(try Self.migrate(log, steps) == nil)
    #expect(try await log.rows("SELECT count(*) FROM people") == [[.integer(2)]])
  }

  @Test("The work of a migration may grow with the database")
  func largeMigration() throws {
    let log = try Self.log("CREATE TABLE t AS SELECT zeroblob(9000000) AS x;")
    let work = "SELECT x FROM t; SELECT x FROM t; SELECT x FROM t"
    #expect(try log.error(SQL(text: work))?.kind == .limit)
    #expect(try Self.migrate(log, [work]) == nil)
  }

  @Test("The rows of a failed command are in no change, and earlier commands keep theirs")
  func failedCommand() async throws {
    let log = try Self.log("CREATE TABLE t (x CHECK (x < 20), y); CREATE TABLE old (x);")
    try log.execute("\(numbers(22)) INSERT INTO old SELECT zeroblob(1000000) FROM n")
    try log.execute("DROP TABLE old")
    try log.run(["INSERT INTO t VALUES (0, 'kept')"])
    let response = try log.run([
      "\(numbers(20)) INSERT INTO t SELECT x, printf('%.1000000c', '~') FROM n"
    ])
    #expect(throws: SQLiteError.self) { try response.get() }
    let parts = try log.takeParts()
    #expect(parts.joined().count < 1000)
    for part in parts { try log.append(.part(part)) }
    #expect(try await log.rows("SELECT y FROM t") == [[.text("kept")]])
  }

  @Test("The files shrink with the database")
  func shrinking() async throws {
    let log = try Self.log()
    try log.execute("CREATE TABLE junk AS SELECT zeroblob(3000000)")
    try await log.rows()
    try log.execute("DROP TABLE junk; VACUUM")
    for suffix in ["", "-wal"] {
      let path = log.follower.machine.store.path + suffix
      #expect(try #require(try SystemFileSystem().status(of: path)).size < 100_000)
    }
    try log.execute("DELETE FROM orders")
    #expect(try await log.rows("SELECT * FROM orders") == [])
  }

  @Test("An import runs a VACUUM, rolls a hot journal back, and leaves no file beside its source")
  func sources() async throws {
    let (log, files) = (try Self.log(Self.shop + "VACUUM;"), SystemFileSystem())
    try log.importDump(Self.shop + "SAVEPOINT a; DELETE FROM users; ROLLBACK TO a; RELEASE a;")
    #expect(try await log.rows("SELECT count(*) FROM users") == [[.integer(2)]])
    try log.importDump("PRAGMA max_page_count = 900; CREATE TABLE t (x);")
    #expect(try await log.rows("PRAGMA max_page_count") == [[.integer(900)]])
    #expect(throws: SQLiteError.self) { try log.importDump("VACUUM INTO 'copy';") }
    let directory = try TemporaryDirectory(prefix: "raft-import-")
    defer { directory.remove() }
    let (first, second) = (directory.path + "/first", directory.path + "/second")
    try #require(PlainDatabase(first).run("PRAGMA journal_mode = WAL; " + Self.shop))
    do {
      let writer = PlainDatabase(directory.path + "/live")
      try #require(
        writer.run(
          Self.shop + "PRAGMA cache_size = 1; BEGIN; UPDATE users SET name = zeroblob(500000)"))
      for suffix in ["", "-journal"] {
        let bytes = try files.readFile(at: directory.path + "/live" + suffix)
        try files.replaceFile(at: second + suffix, with: bytes)
      }
    }
    for path in [first, second] {
      let copy = try DatabaseImport(of: path, beside: log.leader.machine.store.path, .init()) { _ in
      }
      try log.append(BaseCopy(of: copy) { copy.statePage })
      #expect(try await log.rows("SELECT * FROM people") == [[.text("a")], [.text("b")]])
    }
    #expect(try files.names(in: directory.path).sorted() == ["first", "live", "second"])
  }
}
#endif
