#if SQLite
import RaftFiles
import RaftSQLite
import TestPace
import Testing

@Suite("SQL that exhausts something", .longRun)
struct ExhaustionTests {
  private static let numbers: SQL =
    "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 3000)"

  @Test(
    "An insert fails if AUTOINCREMENT has no number left, and its batch stays",
    arguments: ["VALUES ('b')", "SELECT mail || 'b' FROM users"])
  func rowIDs(source: String) async throws {
    let replica = try Replica()
    try replica.run("CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, mail UNIQUE)")
    try replica.run("INSERT INTO users (mail) VALUES ('a')")
    try replica.run("INSERT INTO users VALUES (\(Int64.max), 'a') ON CONFLICT DO NOTHING")
    let insert = SQL(text: "INSERT INTO users (mail) \(source)")
    let error = try replica.error("UPDATE users SET mail = 'lost'; \(insert)")
    #expect(error?.kind == .limit && error?.message.contains("sqlite_sequence") == true)
    #expect(try await replica.query("SELECT mail FROM users", as: String.self) == ["a"])
    #expect(try replica.run("DELETE FROM sqlite_sequence; \(insert)").lastInsertedRowID == 2)
  }

  @Test("A value that outgrows SQLite's largest allocation fails its command or query")
  func hugeValue() async throws {
    let replica = try Replica()
    try replica.run("CREATE TABLE t (x)")
    try replica.run("INSERT INTO t VALUES (printf('%.1060000c', 'x'))")
    try replica.run("\(Self.numbers) INSERT INTO t SELECT 0 FROM n")
    // With this length the buffer ends just above 1 GiB, the least that cannot be doubled.
    let sql: SQL = "SELECT json_group_array((SELECT x FROM t WHERE rowid = 1)) FROM t"
    #expect(try replica.error(sql)?.kind == .limit)
    let error = await #expect(throws: SQLiteError.self) {
      try await replica.query(sql, as: String.self)
    }
    #expect(error?.kind == .limit)
    #expect(try await replica.query("SELECT count(*) FROM t", as: Int.self) == [3001])
  }

  @Test("A few instructions on long values cannot exceed the limit of memory")
  func longValues() async throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (x)")
    let values = (0..<12).map { "zeroblob(60000000) || \($0)" }.joined(separator: ", ")
    let select = SQL(text: "SELECT length(max(\(values)))")
    let error = try log.error("INSERT INTO t VALUES (1); INSERT INTO t \(select)")
    #expect(error?.message.contains("384 MiB") == true)
    await #expect(throws: SQLiteError.self) { try await log.leader.query(select, as: Int.self) }
    try log.execute("INSERT INTO t SELECT zeroblob(60000000) || 1 IS NOT NULL")
    #expect(try await log.rows("SELECT x FROM t") == [[.integer(1)]])
  }

  @Test("The limits hold while a statement is compiled")
  func compilation() throws {
    // SQLite copies the text into each place where a column is used, which doubles with each table.
    let text = String(repeating: "x", count: 100_000)
    let tables = (1...13).map { ", c\($0) AS (SELECT a + a AS a FROM c\($0 - 1))" }.joined()
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (x)")
    let error = try log.error(
      SQL(text: "WITH c0 AS (SELECT '\(text)' AS a FROM t)\(tables) SELECT * FROM c13"))
    #expect(error?.message.contains("384 MiB") == true)
  }

  @Test("Temporary files are made beside the database, and a query without them only fails")
  func temporaryFiles() async throws {
    let (replica, files) = (try Replica(), SystemFileSystem())
    let path = replica.machine.store.path + "-temp"
    let distinct: SQL = "\(Self.numbers) SELECT count(DISTINCT x || zeroblob(9000)) FROM n"
    try replica.reopen { try files.replaceFile(at: path, with: [1]) }
    #expect(try replica.run(distinct).rows == [[.integer(3000)]])
    #expect(try await replica.query(distinct, as: Int.self) == [3000])
    #expect(try files.status(of: path) == nil)
    try files.createDirectory(path)
    let error = await #expect(throws: SQLiteError.self) {
      try await replica.query(distinct, as: Int.self)
    }
    #expect(error?.kind == .limit)
    #expect(try await replica.query("SELECT 1", as: Int.self) == [1])
    // Other replicas would succeed, so this is no response.
    #expect(throws: StorageError.self) { try replica.error(distinct) }
    let failure = #expect(throws: StorageError.self) { try replica.reopen() }
    #expect(failure?.message.contains("temporary files") == true)
  }
}
#endif
