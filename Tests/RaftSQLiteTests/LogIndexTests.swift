#if SQLite
import CRaftSQLite
import Raft
import RaftFiles
import TestPace
import Testing

@testable import RaftSQLite

@Suite("The index of the write-ahead log is not trusted", .timeLimit(.minutes(30)))
struct LogIndexTests {
  private static let select: SQL = "SELECT sum(n) FROM t"

  /// A follower whose newest change is only in its write-ahead log, and its index from before that.
  private func log(inFormat format: Int) async throws -> (ChangeLog, former: [UInt8]) {
    let setUp: SQL =
      "CREATE TABLE t (n, x); \(numbers(8)) INSERT INTO t SELECT 1, zeroblob(3000) FROM n"
    let log = try ChangeLog(before: format == 1 ? [setUp] : [])
    if format == 2 { try log.execute(setUp) }
    try log.follower.reopen()
    #expect(try await log.follower.query(Self.select, as: Int.self) == [8])
    let former = try SystemFileSystem().readFile(at: log.follower.machine.store.path + "-shm")
    let change: SQL = "UPDATE t SET n = 2"
    if format == 2 { try log.execute(change) } else { try log.append(.command(change)) }
    try log.follower.machine.store.sync(discardingNotesThrough: nil)
    return (log, former)
  }

  @Test(
    "A lost block fails queries and checkpoints, and a restart has the right rows",
    arguments: [1, 2], [true, false])
  func lostBlock(format: Int, isQuery: Bool) async throws {
    var failures = 0
    for (block, isZeroed) in [(0, true), (0, false), (4, true), (5, true), (6, true), (7, true)] {
      let (log, former) = try await self.log(inFormat: format)
      let (store, range) = (log.follower.machine.store, block * 4096..<(block + 1) * 4096)
      try SystemFileSystem().open(store.path + "-shm", .readWrite)
        .write(isZeroed ? range.map { _ in 0 } : Array(former[range]), at: range.lowerBound)
      do {
        if !isQuery { _ = try log.follower.machine.freeze() }
        let sum = try await store.query(within: .generous) {
          try $0.query(Self.select, as: Int.self)
        }
        #expect(sum == [16], "block \(block)")
      } catch let error as StorageError {
        #expect(error.kind == .io && error.message.contains("-shm"), "\(error)")
        failures += 1
      }
      try log.follower.reopen()
      #expect(try await log.follower.query(Self.select, as: Int.self) == [16])
    }
    #expect(failures >= 4)
  }

  @Test("No page is read with a wrong count of frames")
  func wrongCount() async throws {
    let (log, _) = try await self.log(inFormat: 2)
    try log.leader.machine.store.sync(discardingNotesThrough: nil)
    try SystemFileSystem().open(log.leader.machine.store.path + "-shm", .readWrite).write(
      [1], at: 16)
    let error = #expect(throws: StorageError.self) {
      try log.leader.machine.store.use { try $0.log.read(5, into: Page()) }
    }
    #expect(error?.message.contains("-shm") == true)
    try log.leader.reopen()
    #expect(try await log.leader.query(Self.select, as: Int.self) == [16])
  }

  @Test("A read on the writing connection is checked too")
  func writer() async throws {
    let (log, former) = try await self.log(inFormat: 1)
    let store = log.follower.machine.store
    try SystemFileSystem().open(store.path + "-shm", .readWrite).write(former, at: 0)
    #expect(throws: StorageError.self) {
      try store.runUnchecked { try $0.query(Self.select, as: Int.self) }
    }
  }

  @Test(
    "A checkpoint of another program is no corruption", arguments: [1, 2],
    ["PASSIVE", "TRUNCATE"].flatMap { mode in ["read", "write", "copy"].map { [mode, $0] } })
  func otherCheckpoint(format: Int, steps: [String]) async throws {
    let (log, _) = try await self.log(inFormat: format)
    var handle: OpaquePointer?
    defer { sqlite3_close(handle) }
    sqlite3_open(log.follower.machine.store.path, &handle)
    #expect(
      sqlite3_exec(handle, "SELECT 1 FROM t; PRAGMA wal_checkpoint(\(steps[0]))", nil, nil, nil)
        == SQLITE_OK)
    let change: SQL = "CREATE TABLE u (x)"
    if steps[1] == "write" {
      if format == 2 { try log.execute(change) } else { try log.append(.command(change)) }
    }
    if steps[1] == "copy" { _ = try await Replica.content(of: log.follower.machine.freeze()) }
    #expect(try await log.follower.query(Self.select, as: Int.self) == [16])
    _ = try await Replica.content(of: log.follower.machine.freeze())
  }

  @Test(
    "A write of its checkpoint that is lost is found", arguments: [1, 2], ["FULL", "TRUNCATE"])
  func lostCheckpoint(format: Int, mode: String) async throws {
    let (log, _) = try await self.log(inFormat: format)
    let (store, files) = (log.follower.machine.store, SystemFileSystem())
    let former = try files.readFile(at: store.path)
    var handle: OpaquePointer?
    defer { sqlite3_close(handle) }
    sqlite3_open(store.path, &handle)
    #expect(
      sqlite3_exec(handle, "SELECT 1 FROM t; PRAGMA wal_checkpoint(\(mode))", nil, nil, nil)
        == SQLITE_OK)
    try store.file?.write(Array(former.suffix(Page.size)), at: former.count - Page.size)
    let error = await #expect(throws: StorageError.self) {
      try await store.query(within: .generous) { try $0.query(Self.select, as: Int.self) }
    }
    #expect(error?.kind == .corrupted)
  }

  @Test("What another program commits while the server runs is never served", arguments: [1, 2])
  func otherProgram(format: Int) async throws {
    let (log, _) = try await self.log(inFormat: format)
    var handle: OpaquePointer?
    defer { sqlite3_close(handle) }
    sqlite3_open(log.follower.machine.store.path, &handle)
    #expect(sqlite3_exec(handle, "UPDATE t SET n = 5", nil, nil, nil) == SQLITE_OK)
    let error = await #expect(throws: StorageError.self) {
      try await log.follower.machine.store.query(within: .generous) {
        try $0.query(Self.select, as: Int.self)
      }
    }
    #expect(error?.message.contains("another program has changed it") == true)
  }
}
#endif
