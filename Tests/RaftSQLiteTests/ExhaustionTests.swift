#if SQLite
import RaftFiles
import RaftSQLite
import Testing

@Suite("SQL that exhausts something", .timeLimit(.minutes(5)))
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
