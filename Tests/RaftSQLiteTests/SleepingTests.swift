#if SQLite
import RaftCommandLine
import RaftFiles
import TestPace
import Testing

@testable import RaftSQLite

@Suite("A database that sleeps", .realTime, .timeLimit(.minutes(5)))
struct SleepingTests {
  private static let count: SQL = "SELECT count(*) FROM t"
  private static let insert: SQL = "INSERT INTO t VALUES (randomblob(3000))"
  private static let files = SystemFileSystem()

  private static func log() throws -> ChangeLog {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (body)")
    try log.execute(Self.insert)
    return log
  }

  private static func suspend(_ replicas: Replica...) {
    for replica in replicas {
      replica.machine.store.fallAsleep()
      #expect(!replica.machine.store.isAwake)
    }
  }

  @Test("It leaves no log, and has its digest, size and durability without waking")
  func closed() async throws {
    let log = try Self.log()
    let (machine, changes) = (log.follower.machine, try log.follower.changes)
    _ = try await log.follower.query(Self.count, as: Int.self)
    let digest = try #require(machine.digest)
    Self.suspend(log.follower)
    try machine.store.sync(discardingNotesThrough: log.follower.position.index)
    changes.discardPending()
    #expect(machine.digest == digest && changes.takesChanges && !changes.status.takesCommands)
    #expect(try Int(machine.store.byteCount) == Self.files.status(of: machine.store.path)?.size)
    #expect(!machine.store.isAwake && machine.store.file == nil)
    let names = try Self.files.names(in: log.follower.directory.path)
    #expect(names.sorted() == ["state.sqlite", "state.sqlite-hashes"])
  }

  @Test("An entry without pages does not wake it, and is durable after the next sync")
  func blankEntry() throws {
    let log = try Self.log()
    let (store, position) = (log.follower.machine.store, LogID(term: 2, node: 3, index: 90))
    Self.suspend(log.follower)
    try store.commit(through: position, notes: [])
    #expect(!store.isAwake && store.position == position)
    try store.sync(discardingNotesThrough: nil)
    #expect(try log.follower.crashed().index == 90)
  }

  @Test("It stays awake during a batch")
  func unfinishedBatch() async throws {
    let replica = try Replica()
    try replica.run("CREATE TABLE t (body)")
    try replica.run(Self.insert)
    replica.machine.store.fallAsleep()
    #expect(replica.machine.store.isAwake)
    #expect(try await replica.query(Self.count, as: Int.self) == [1])
  }

  @Test("A copy of the base goes on across sleeps, with the commands in between")
  func baseCopy() async throws {
    let log = try ChangeLog(before: [
      "CREATE TABLE t (body)", "\(numbers(1500)) INSERT INTO t SELECT zeroblob(3000) FROM n",
    ])
    log.partBytes = 1 << 12
    let copy = try log.leader.changes.copyBase()
    var rows: Int64 = 1500
    try log.append(copy) {
      Self.suspend(log.leader, log.follower)
      guard copy.admitsCommands else { return }
      try log.append(.command("INSERT INTO t VALUES (1)"))
      rows += 1
      Self.suspend(log.leader, log.follower)
    }
    #expect(try rows > 1500 && log.follower.changes.takesChanges)
    #expect(try await log.rows(Self.count) == [[.integer(rows)]])
  }

  @Test("Later commands see the pending changes, and the parts of a change add up, across sleeps")
  func pendingChanges() async throws {
    let log = try Self.log()
    var parts: [[UInt8]] = []
    for _ in 0..<3 {
      Self.suspend(log.leader)
      _ = try log.run(["\(numbers(40)) INSERT INTO t SELECT randomblob(3000) FROM n"]).get()
      parts += try log.takeParts()
    }
    #expect(parts.count > 3)
    for part in parts {
      Self.suspend(log.leader, log.follower)
      try log.append(.part(part))
    }
    Self.suspend(log.leader)
    #expect(log.leader.machine.store.changes.evaluator == nil)
    try log.execute(Self.insert)
    #expect(try await log.rows(Self.count) == [[.integer(122)]])
  }

  @Test("A frozen state stays the same while the database sleeps, wakes and changes")
  func frozenState() async throws {
    let log = try Self.log()
    let store = log.follower.machine.store
    let expected = try await Replica.content(of: log.leader.machine.freeze())
    Self.suspend(log.follower)
    do {
      let frozen = try log.follower.machine.freeze()
      for _ in 0..<3 {
        Self.suspend(log.follower)
        try log.execute("UPDATE t SET body = randomblob(3000)")
      }
      Self.suspend(log.follower)
      #expect(try await Replica.content(of: frozen) == expected)
    }
    store.closeFileIfUnused()
    #expect(store.file == nil)
  }

  @Test("A crash while it goes to sleep, sleeps or wakes loses nothing")
  func crash() async throws {
    let log = try Self.log()
    let store = log.follower.machine.store
    try store.sync(discardingNotesThrough: nil)
    let formerLog = try Self.files.readFile(at: store.path + "-wal")
    Self.suspend(log.follower)
    var copies = [try log.follower.crashed()]
    // The log is copied, and then it is still whole, or empty.
    for content in [formerLog, []] {
      try Self.files.replaceFile(at: store.path + "-wal", with: content)
      copies.append(try log.follower.crashed())
    }
    try store.wakeUp()
    copies.append(try log.follower.crashed())
    for copy in copies {
      #expect(copy.position == log.leader.position)
      log.follower = copy
      #expect(try await log.rows(Self.count) == [[.integer(1)]])
    }
  }

  @Test("Another reader keeps its state and the write-ahead log, which a sync then covers")
  func otherReader() async throws {
    let log = try Self.log()
    let store = log.follower.machine.store
    try store.sync(discardingNotesThrough: nil)
    do {
      let other = try Connection(store.path, isReadOnly: true)
      try other.runInternal("BEGIN; SELECT 1 FROM t")
      try log.execute(Self.insert)
      Self.suspend(log.follower)
      #expect(try log.follower.crashed().position == log.leader.position)
      try store.sync(discardingNotesThrough: nil)
      #expect(store.isAwake)
      try log.execute(Self.insert)
      #expect(try other.runInternal(Self.count).first?[0] == .integer(1))
    }
    #expect(try await log.rows(Self.count) == [[.integer(3)]])
    Self.suspend(log.follower)
    #expect(try Self.files.status(of: store.path + "-wal") == nil)
  }

  @Test("A file that was removed or replaced meanwhile is corrupt", arguments: [false, true])
  func changedFile(isRemoved: Bool) throws {
    let log = try Self.log()
    let store = log.follower.machine.store
    Self.suspend(log.follower)
    let earlier = try Self.files.readFile(at: store.path)
    try log.execute(Self.insert)
    Self.suspend(log.follower)
    try Self.files.remove(store.path)
    if !isRemoved { try Self.files.replaceFile(at: store.path, with: earlier) }
    #expect(#expect(throws: StorageError.self) { try store.wakeUp() }?.kind == .corrupted)
  }
}
#endif
