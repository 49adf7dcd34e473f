#if SQLite
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import TestPace
import TestServers
import Testing

@testable import RaftSQLite

@Suite("The database file", .realTime, .timeLimit(.minutes(5)))
struct FileTests {
  private static let endless: SQL =
    "WITH RECURSIVE n(x) AS (SELECT count(*) FROM t UNION ALL SELECT x + 1 FROM n) SELECT max(x) FROM n"
  private let files = SystemFileSystem()

  private static func filled() throws -> Replica {
    let replica = try Replica()
    try replica.run("CREATE TABLE t (x)")
    for _ in 0..<50 { try replica.run("INSERT INTO t VALUES (randomblob(3000))") }
    try replica.commit()
    return replica
  }

  private func flip(_ path: String, at offset: Int) throws {
    let file = try self.files.open(path, .readWrite)
    try file.write([file.read(exactly: 1, at: offset)[0] ^ 4], at: offset)
  }

  @Test("A frozen state stays the same while checkpoints overwrite the file")
  func frozen() async throws {
    let (replica, copy) = (try Self.filled(), try Replica())
    let (position, digest) = (replica.position, replica.machine.digest)
    let frozen = try replica.machine.freeze()
    let content = try await Replica.content(of: frozen)
    for _ in 0..<3 {
      try replica.run("UPDATE t SET x = randomblob(9000)")
      let later = try await Replica.content(of: replica.machine.freeze())
      #expect(later.count > content.count && !later.starts(with: content))
    }
    #expect(try await Replica.content(of: frozen) == content)
    // A restore replaces all, also a second time.
    for _ in 0..<2 { try await copy.restore(content, at: position) }
    #expect(try copy.reopen() == position && copy.machine.digest == digest)
    #expect(try await copy.query("SELECT sum(length(x)) FROM t", as: Int.self) == [150_000])
    replica.machine.store.close()
    await #expect(throws: StorageError.self) { try await Replica.content(of: frozen) }
  }

  @Test("A failed restore leaves no database, and a foreign snapshot changes nothing")
  func failedRestore() async throws {
    let replica = try Self.filled()
    var content = try await Replica.content(of: replica.machine.freeze())
    await #expect(throws: StorageError.self) {
      try await replica.restore(Array(content.dropFirst()), at: replica.position)
    }
    #expect(try replica.reopen() == replica.position)
    try replica.run("DELETE FROM t")
    try replica.commit()
    content[100_000] ^= 1
    await #expect(throws: StorageError.self) {
      try await replica.restore(content, at: replica.position)
    }
    #expect(try replica.reopen() == nil)
    #expect(try replica.error("SELECT * FROM t")?.kind == .invalid)
  }

  @Test("An unfinished batch is dropped whole")
  func unfinished() async throws {
    let replica = try Self.filled()
    let (position, digest) = (replica.position, replica.machine.digest)
    try replica.run("DELETE FROM t")
    #expect(try replica.reopen() == position && replica.machine.digest == digest)
    #expect(try await replica.query("SELECT count(*) FROM t", as: Int.self) == [50])
  }

  @Test("A flipped bit in a value is corruption, and is remembered", arguments: 0..<3)
  func corruption(finder: Int) async throws {
    let replica = try Self.filled()
    let (path, stops) = (replica.machine.store.path, Guarded(0))
    try replica.reopen { try self.flip(path, at: 20 * 4096 + 3000) }
    replica.machine.store.observeFailures { _ in stops.withLock { $0 += 1 } }
    let error = await #expect(throws: StorageError.self) {
      switch finder {
      case 0: try replica.run("SELECT hex(x) FROM t")
      case 1:
        _ = try await replica.machine.store.query(within: .generous) {
          try? $0.execute("SELECT hex(x) FROM t")
        }
      default: _ = try await Replica.content(of: replica.machine.freeze())
      }
    }
    #expect(error?.kind == .corrupted && stops.withLock { $0 } == 1)
    await #expect(throws: StorageError.self) {
      try await replica.machine.store.query(within: .generous) { _ in }
    }
    #expect(#expect(throws: StorageError.self) { try replica.reopen() }?.kind == .corrupted)
  }

  @Test(
    "A zeroed page, and a flipped bit in the write-ahead log, are corruption",
    arguments: [true, false])
  func otherCorruption(isInLog: Bool) async throws {
    let replica = try Replica()
    let path = replica.machine.store.path
    try replica.run("CREATE TABLE t (x); INSERT INTO t VALUES (randomblob(10000))")
    try replica.commit()
    // The last page is the end of the value, which SQLite itself cannot check.
    if isInLog {
      try self.flip(
        path + "-wal", at: try #require(try self.files.status(of: path + "-wal")).size - 3000)
    } else {
      try replica.reopen {
        let file = try self.files.open(path, .readWrite)
        try file.write([UInt8](repeating: 0, count: 4096), at: file.size() - 4096)
      }
    }
    let error = await #expect(throws: StorageError.self) {
      try await replica.machine.store.query(within: .generous) { try $0.execute("SELECT x FROM t") }
    }
    #expect(error?.kind == .corrupted)
  }

  @Test("A query that does not end stops neither writes nor a snapshot, and bounds the log")
  func longQuery() async throws {
    let (replica, starts) = (try Self.filled(), Guarded(0))
    let store = replica.machine.store
    let query = Task {
      try await store.query(within: .seconds(3600)) { database in
        try database.execute("SELECT count(*) FROM t")
        starts.withLock { $0 += 1 }
        // Only at full depth does it occupy a core until it is interrupted.
        while !TestDepth.isFull, database.rules?.verdict == nil {
          _ = Monitor(()).wait(atMost: 5_000_000) { _ in Bool?.none }
        }
        try database.execute(Self.endless)
      }
    }
    try await LoopbackSite.until { starts.withLock { $0 } == 1 }
    for number in 0..<40 {
      try replica.run(
        "REPLACE INTO t (rowid, x) VALUES (1, printf('%.10000000c', char(\(48 + number))))")
      try replica.commit()
      #expect(try self.files.status(of: store.path + "-wal")?.size ?? .max < 320 << 20)
    }
    #expect(try await replica.query("SELECT count(*) FROM t", as: Int.self) == [50])
    try await LoopbackSite.until { starts.withLock { $0 } > 1 }
    try replica.run("DELETE FROM t WHERE rowid < 11")
    let copy = try Replica()
    try await copy.restore(Replica.content(of: replica.machine.freeze()), at: replica.position)
    #expect(try await copy.query("SELECT count(*) FROM t", as: Int.self) == [40])
    query.cancel()
    await #expect(throws: CancellationError.self) { try await query.value }
  }

  @Test("A query only reads, and has limits")
  func queryLimits() async throws {
    let store = try Self.filled()
    let cases: [(SQL, SQLiteError.Kind)] = [
      ("DELETE FROM t", .rejected), ("CREATE TEMP TABLE u (x)", .rejected), ("COMMIT", .rejected),
      ("VACUUM INTO 'copy'", .rejected), ("PRAGMA wal_checkpoint", .rejected),
      ("SELECT zeroblob(2000000) FROM t", .limit), (Self.endless, .limit),
    ]
    for (sql, kind) in cases {
      let error = await #expect(throws: SQLiteError.self, "\(sql.text)") {
        let limit = sql == Self.endless ? Duration.milliseconds(50) : LoopbackSite.limit
        return try await store.machine.store.query(within: limit) { try $0.execute(sql) }
      }
      #expect(error?.kind == kind, "\(sql.text)")
    }
  }

  @Test("The file and a command of format 1 are read")
  func fixture() async throws {
    let directory = FilePath.parent(of: #filePath) + "/Fixtures"
    let replica = try Replica()
    let position = try replica.reopen {
      try self.files.remove(replica.machine.store.path + "-wal")
      try self.files.replaceFile(
        at: replica.machine.store.path, with: self.files.readFile(at: directory + "/state-1.sqlite")
      )
    }
    #expect(
      position == LogID(term: 1, node: 1, index: 1)
        && replica.machine.digest == 0xFA2A_965A_A06F_7D93)
    #expect(try replica.machine.store.notes() == [[1, 2, 3]])
    let command = try SQLMachine.decode(
      PayloadReader(self.files.readFile(at: directory + "/command-1")))
    #expect(command == Self.command)
    let fresh = try Replica()
    _ = try fresh.apply(command)
    #expect(fresh.machine.digest == replica.machine.digest)
    #expect(try fresh.run("SELECT * FROM t") == replica.run("SELECT * FROM t"))
  }

  private static let command = SQLCommand(
    ["INSERT INTO t VALUES (\(1), \(2.5), \("é"), \([3] as [UInt8]), \(SQLValue.null), random())"],
    migrations: ["CREATE TABLE t (a, b, c, d, e, f)"])
}
#endif
