#if SQLite
import RaftFiles
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftSQLite

@Suite("Large changes, which are written and copied in steps", .longRun)
struct StagingTests {
  private static let large: SQL = "INSERT INTO t VALUES (1, zeroblob(18000000))"
  private static let sum: SQL = "SELECT total(x) FROM t"

  @Test("No entry writes or copies all pages, and a crash after any step loses nothing")
  func steps() async throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (x, body)")
    let store = log.follower.machine.store
    store.writer?.limitLog(to: 1 << 20)
    try log.run([Self.large])
    let parts = try log.takeParts()
    #expect(parts.count == 5)
    for part in parts.dropLast() {
      try log.append(.part(part))
      #expect(try await log.follower.query(Self.sum, as: Int.self) == [0])
    }
    #expect(store.writer?.log.suspendedCount == 4 * ChangePart.pagesMax && store.hasStagedChange)
    try log.append(.part(parts[4]))
    #expect(try store.use { try !$0.log.uncopiedFrames().isEmpty } && store.isWritingLargeChange)
    let crashed = try log.follower.crashed()
    #expect(try await log.follower.query(Self.sum, as: Int.self) == [1])
    try store.use { try $0.continueCheckpoint() }
    #expect(try store.use { try $0.log.uncopiedFrames().isEmpty } && !store.hasLongCommand)
    #expect(try SystemFileSystem().readFile(at: store.path + "-wal").isEmpty)
    log.follower = crashed
    #expect(try await log.rows(Self.sum) == [[.real(1)]])
  }

  @Test(
    "Staged pages take effect exactly if their change ends",
    arguments: 1...TestDepth.count(6, sample: 1) as ClosedRange<UInt64>
  )
  func interruptions(seed: UInt64) async throws {
    var (random, expected) = (SeededGenerator(seed: seed), 0)
    let log = try ChangeLog()
    try log.execute(
      "CREATE TABLE t AS \(numbers(100)) SELECT 0 AS x, randomblob(1000) AS body FROM n")
    log.partBytes = 8000
    for _ in 0..<6 {
      try log.run(["UPDATE t SET x = x + 1, body = randomblob(1000)"])
      let (parts, isGivenUp) = (try log.takeParts(), Int.random(in: 0..<3, using: &random) == 0)
      for part in isGivenUp ? parts.dropLast() : parts[...] {
        switch Int.random(in: 0..<16, using: &random) {
        case 0: log.follower = try log.follower.crashed()
        case 1:
          try log.follower.machine.store.sync(discardingNotesThrough: nil)
          #expect(try log.follower.crashed().position == log.follower.position)
        case 2: _ = try log.leader.machine.freeze()
        case 3: #expect(try log.follower.reopen() == log.leader.position)
        default: #expect(try await log.follower.query(Self.sum, as: Int.self) == [expected])
        }
        try log.append(.part(part))
      }
      if isGivenUp { try log.leader.changes.discardPending() } else { expected += 100 }
    }
    #expect(try await log.rows(Self.sum) == [[.real(Double(expected))]])
  }

  @Test("Parts without pages do not keep later ones from being staged")
  func emptyParts() throws {
    let log = try ChangeLog()
    for number in 0..<6 { try log.append(.part(ChangePart.bytes([], number: number))) }
    try log.append(.part(ChangePart.bytes([], number: 6, records: [99, 0, 0, 0, 0, 0])))
    #expect(log.follower.machine.store.writer?.log.suspendedCount == 1)
  }

  @Test(
    "Queries are interrupted only if they hold up a second checkpoint, however often it is tried")
  func urgency() {
    var plan = Writer.Checkpoints()
    let urgent = stride(from: 70_000, to: 90_000, by: 1000).first { length in
      plan.logPages = length
      defer { plan.noteAttempt() }
      return plan.isUrgent
    }
    #expect(urgent == 79_000)
  }

  @Test("A snapshot that is due within a large change is made after it")
  func snapshot() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      let server = try cluster[1]
      try await server.execute("CREATE TABLE t (x, body)")
      // The parts of a change whose leader gives it up.
      let position = try #require(server.node.metrics.applied)
      let isStaged = try await server.read { machine in
        (try? Self.stageLarge(in: machine.store, at: position)) != nil
          && machine.store.hasStagedChange
      }
      try #require(isStaged)
      let former = server.node.metrics.snapshot
      server.node.triggers.buildSnapshot()
      try await cluster.advance(by: .seconds(2))
      #expect(server.node.metrics.snapshot == former)
      try await cluster.wait(within: .seconds(10)) { server.node.metrics.snapshot != former }
      #expect(
        try SystemFileSystem().readFile(at: cluster.directory(1) + "/state.sqlite-wal").count
          < 100_000)
      try await server.execute("INSERT INTO t VALUES (2, 0)")
      #expect(try await server.query(Self.sum) == [2])
    }
  }

  private static func stageLarge(in store: SQLiteStore, at position: LogID) throws {
    let change = try store.evaluate { evaluator throws(StorageError) in
      let context = ApplyContext(logID: position, timestamp: Replica.time)
      _ = try evaluator.run(context, workLimit: 1 << 30, within: .unlimited) {
        try $0.execute(Self.large)
      }
      return try evaluator.takeChange()
    }
    let parts = try #require(store.changes.parts)
    for _ in 0..<3 {
      try parts.append(#require(change).nextPart(bytes: 1 << 18).bytes, flags: [], at: position)
    }
    store.discardPending()
    try store.use { try $0.stage(parts, at: position) }
    store.scheduleUpkeep()
  }
}
#endif
