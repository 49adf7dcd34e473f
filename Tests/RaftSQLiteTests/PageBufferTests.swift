#if SQLite
import Raft
import RaftConcurrency
import RaftFiles
import TestPace
import TestServers
import Testing

@testable import RaftSQLite

@Suite("Changes that follow each other closely", .realTime, .serialized, .timeLimit(.minutes(5)))
struct PageBufferTests {
  private static let insert: SQL = "INSERT INTO t VALUES (hex(randomblob(8)), zeroblob(300))"
  private static let count: SQL = "SELECT count(*) FROM t"

  private static func log() throws -> ChangeLog {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (key TEXT PRIMARY KEY, body)")
    return log
  }

  /// Inserts rows until a copy of the follower's files lacks the last; returns that copy and the count.
  private static func insertUntilBuffered(_ log: ChangeLog) async throws -> (Replica, rows: Int) {
    var (copy, rows) = (log.follower, 0)
    try await LoopbackSite.until {
      for _ in 0..<20 { try log.execute(Self.insert) }
      (copy, rows) = (try log.follower.crashed(), rows + 20)
      return copy.index < log.follower.index
    }
    return (copy, rows)
  }

  @Test("A query and a snapshot have the pages that are only in memory")
  func visible() async throws {
    let log = try Self.log()
    var rows = try await Self.insertUntilBuffered(log).rows
    let store = log.follower.machine.store
    #expect(
      try await store.query(within: .generous) { try $0.query(Self.count, as: Int.self) } == [rows])
    rows += try await Self.insertUntilBuffered(log).rows
    let refilled = try Replica()
    try await refilled.restore(
      Replica.content(of: log.follower.machine.freeze()), at: log.follower.position)
    log.follower = refilled
    #expect(try await log.rows(Self.count) == [[.integer(Int64(rows))]])
  }

  @Test("A crash leaves a whole earlier state, and a sync or a close leaves the last one")
  func durable() async throws {
    let log = try Self.log()
    var (copy, rows) = try await Self.insertUntilBuffered(log)
    try log.catchUp(copy)
    log.follower = copy
    #expect(try await log.rows(Self.count) == [[.integer(Int64(rows))]])
    rows += try await Self.insertUntilBuffered(log).rows
    try log.follower.machine.store.sync(discardingNotesThrough: nil)
    #expect(try log.follower.crashed().position == log.leader.position)
    rows += try await Self.insertUntilBuffered(log).rows
    #expect(try log.follower.reopen() == log.leader.position)
    #expect(try await log.rows(Self.count) == [[.integer(Int64(rows))]])
  }

  @Test("The files get the last change without a query")
  func flushedAfterPause() async throws {
    let log = try Self.log()
    _ = try await Self.insertUntilBuffered(log)
    try await LoopbackSite.until { try log.follower.crashed().position == log.leader.position }
  }

  @Test("The files get the last change although all threads for queries are busy")
  func flushedBesideQueries() async throws {
    let log = try Self.log()
    let (store, running, isDone) = (log.follower.machine.store, Guarded(0), Monitor(false))
    try await withThrowingDiscardingTaskGroup { group in
      defer {
        isDone.withLock { $0 = true }
        isDone.wake()
      }
      for _ in 0..<8 {
        group.addTask {
          _ = try? await store.query(within: .seconds(300)) { _ in
            running.withLock { $0 += 1 }
            _ = isDone.wait(atMost: nil) { $0 ? true : nil }
          }
        }
      }
      try await LoopbackSite.until { running.withLock { $0 } == 8 }
      _ = try await Self.insertUntilBuffered(log)
      try await LoopbackSite.until { try log.follower.crashed().position == log.leader.position }
    }
  }

  @Test("A flush that fails stops the node, although no write follows")
  func failedFlush() async throws {
    let log = try Self.log()
    let (store, failure) = (log.follower.machine.store, Guarded<StorageError?>(nil))
    store.observeFailures { error in failure.withLock { $0 = error } }
    let buffer = try #require(store.writer?.pages?.buffer)
    try await LoopbackSite.until {
      try log.execute(Self.insert)
      // An error in the middle of a change leaves pages that must never be written.
      return (try? buffer.change { _ in throw StorageError(.io, "injected") }) == nil
    }
    await #expect(throws: StorageError.self) { try await store.query(within: .generous) { _ in } }
    #expect(failure.withLock { $0 }?.kind == .io)
  }

  @Test("Frequent syncs keep no checkpoint from happening")
  func checkpoints() throws {
    let log = try Self.log()
    let store = log.follower.machine.store
    // Each round changes over 200 pages, in few bytes.
    try log.execute("\(numbers(220)) INSERT INTO t SELECT x, '0' || zeroblob(3000) FROM n")
    for round in 1...80 {
      try log.execute("UPDATE t SET body = \(1 + round % 2) || zeroblob(3000)")
      // A sync flushes the buffer in this way, and would end the burst on a slow disk.
      try store.use { _ in }
    }
    let size = try SystemFileSystem().status(of: store.path + "-wal")?.size
    #expect(size ?? .max < 40_000_000)
  }

  @Test("No more pages wait in memory than a nearly full disk allows between checkpoints")
  func nearlyFullDisk() throws {
    let log = try Self.log()
    let store = log.follower.machine.store
    let ledger = DiskLedger(reserveSize: 0)
    ledger.update { $0.free = 8 << 20 }
    store.observeDisk(ledger) { _ in false }
    let pagesMax: Int = store.layer.space.logPagesMax
    #expect(pagesMax == 64)
    try store.use { try $0.commit(notes: []) }
    var lagMax: Int = 0
    // Each row adds a page.
    for rows in 1...600 {
      try log.execute("INSERT INTO t VALUES (\(rows), zeroblob(3000))")
      lagMax = max(lagMax, rows - Int(store.byteCount) / Page.size)
    }
    #expect(lagMax <= 2 * pagesMax)
  }

  @Test("Large changes, changes of the schema and a VACUUM may follow pages in memory")
  func mixed() async throws {
    let log = try Self.log()
    let others: [SQL] = [
      "INSERT INTO t VALUES ('large', zeroblob(3000000))", "CREATE INDEX i ON t (length(body))",
      "UPDATE t SET body = randomblob(200000) WHERE key = 'large'",
      "DELETE FROM t WHERE key = 'large'; VACUUM",
    ]
    var rows = 0
    for sql in others {
      rows += try await Self.insertUntilBuffered(log).rows
      try log.execute(Self.insert)
      try log.execute(sql)
    }
    #expect(try await log.rows(Self.count) == [[.integer(Int64(rows + others.count))]])
  }

  @Test("A query beside the writer sees whole changes, and all that were applied before it")
  func concurrent() async throws {
    let log = try Self.log()
    let (store, applied) = (log.follower.machine.store, Guarded<Int?>(0))
    async let reading: Void = {
      while let before = applied.withLock({ $0 }) {
        let count = try await store.query(within: .generous) {
          try $0.query(Self.count, as: Int.self)[0]
        }
        #expect(count >= before && count.isMultiple(of: 2))
        // Longer pauses let the writer use its buffer again.
        _ = await Promise<Void>().value(within: .milliseconds(.random(in: 0...200)))
      }
    }()
    do {
      defer { applied.withLock { $0 = nil } }
      for round in 1...TestDepth.count(1500, sample: 200) {
        try log.execute("\(Self.insert); \(Self.insert)")
        applied.withLock { $0 = 2 * round }
        await Task.yield()
      }
    }
    try await reading
    #expect(try await log.rows(Self.count) == [[.integer(2 * TestDepth.count(1500, sample: 200))]])
  }
}
#endif
