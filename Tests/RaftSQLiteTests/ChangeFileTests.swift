#if SQLite
import RaftCommandLine
import RaftFiles
import RaftPlatform
import TestPace
import Testing

@testable import RaftSQLite

@Suite("The files of replicas that apply changes", .longRun)
struct ChangeFileTests {
  private static let fill: SQL = "\(numbers(300)) INSERT INTO t SELECT x, randomblob(1000) FROM n"
  private static let count: SQL = "SELECT count(*) FROM t"
  private let files = SystemFileSystem()

  private static func log() throws -> ChangeLog {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (x, body)")
    return log
  }

  @Test("A change that does not fit is never applied, and stops its replica")
  func misfit() async throws {
    let log = try Self.log()
    var changes: [[UInt8]] = []
    for _ in 0..<2 {
      try log.run(["INSERT INTO t VALUES (1, 2)"])
      changes += try log.takeParts()
    }
    var changed = changes[0]
    changed[changed.count - 3] ^= 1
    for part in [changes[1], changed] {
      let replica = try log.follower.crashed()
      let error = #expect(throws: StorageError.self) { try replica.apply(part: part) }
      #expect(error?.kind == .corrupted && error?.isOfDatabase == false)
      try replica.reopen()
      #expect(try await replica.query(Self.count, as: Int.self) == [0])
    }
  }

  @Test("A large change is atomic, also across a crash or a snapshot after any of its parts")
  func parts() async throws {
    let log = try Self.log()
    try log.run([Self.fill])
    let parts = try log.takeParts()
    #expect(parts.count > 4)
    var others: [Replica] = []
    for part in parts {
      #expect(try await log.rows(Self.count) == [[.integer(0)]])
      let refilled = try Replica()
      try await refilled.restore(
        Replica.content(of: log.leader.machine.freeze()), at: log.leader.position)
      others += [refilled, try log.follower.crashed()]
      try log.append(.part(part))
    }
    for replica in others {
      try log.catchUp(replica)
      log.follower = replica
      #expect(try await log.rows(Self.count) == [[.integer(300)]])
      #expect(try self.files.status(of: replica.machine.store.path + "-parts") == nil)
    }
  }

  @Test(
    "Parts that were not committed are applied again, and those of a given-up change are removed")
  func abandonedParts() async throws {
    let log = try Self.log()
    try log.run([Self.fill])
    let parts = try log.takeParts()
    try log.append(.part(parts[0]))
    try log.follower.apply(part: parts[1])
    log.follower = try log.follower.crashed()
    try log.append(.part(parts[1]))
    try log.leader.changes.discardPending()
    try log.execute("INSERT INTO t VALUES (1, 2)")
    #expect(try await log.rows(Self.count) == [[.integer(1)]])

    try log.run([Self.fill])
    try log.append(.part(log.takeParts()[0]))
    let path = log.follower.machine.store.path + "-parts"
    #expect(try self.files.status(of: path) != nil)
    try log.follower.machine.store.commit(through: LogID(term: 2, node: 1, index: 100), notes: [])
    #expect(try self.files.status(of: path) == nil)
  }

  @Test("SQLite recovers the write-ahead log after a crash, also when that has begun anew")
  func recovery() async throws {
    let log = try Self.log()
    for round in 1...TestDepth.count(3, sample: 2) {
      // More pages than one region of the log's index has, and a checkpoint in each second round.
      try log.execute("INSERT INTO t VALUES (\(round), zeroblob(18000000))")
      try log.execute("DELETE FROM t WHERE x < \(round)")
      // A query makes sure that no page is only in memory.
      #expect(try await log.follower.query(Self.count, as: Int.self) == [1])
      let copy = try log.follower.crashed()
      #expect(
        copy.position == log.follower.position && copy.machine.digest == log.leader.machine.digest)
      #expect(try await copy.query("SELECT x FROM t", as: Int.self) == [round])
      #expect(try await copy.query("PRAGMA integrity_check", as: String.self) == ["ok"])
    }
  }

  @Test("A frozen state survives a VACUUM that shrinks the file")
  func frozenBeforeVacuum() async throws {
    let log = try Self.log()
    try log.execute(Self.fill)
    let frozen = try log.leader.machine.freeze()
    let before = try await Replica.content(of: frozen)
    try log.execute("DELETE FROM t; VACUUM")
    #expect(try await Replica.content(of: log.leader.machine.freeze()).count < before.count / 10)
    let isUnchanged = try await Replica.content(of: frozen) == before
    #expect(isUnchanged)
  }

  @Test(
    "Another process reads whole changes, and its open transaction blocks no snapshot",
    .needsPrograms("sqlite3", "stdbuf"))
  func outsideReader() async throws {
    let log = try Self.log()
    try log.execute("INSERT INTO t VALUES (0, 0)")
    #expect(try await log.leader.query(Self.count, as: Int.self) == [1])
    // The shell waits at this pipe, within its transaction.
    let pipe = log.leader.directory.path + "/pipe"
    try #require(mkfifo(pipe, 0o600) == 0)
    let shell = try await ChildProcess.start(
      "/usr/bin/env",
      [
        "stdbuf", "-oL", "sqlite3", "-readonly", log.leader.machine.store.path,
        "BEGIN; SELECT count(*) FROM t", ".read \(pipe)",
      ], standardError: "/dev/null")
    defer { shell.signal(SIGKILL) }
    #expect(await shell.line(within: .generous) == "1")
    for sql in [Self.fill, "DELETE FROM t WHERE x > 100; VACUUM"] {
      try log.execute(sql)
      try await log.rows()
    }
    #expect(shell.ended == nil)
    #expect(try await log.rows(Self.count) == [[.integer(101)]])
  }

  @Test("The base replaces files that differ, while commands go on")
  func base() async throws {
    let log = try ChangeLog(before: [
      "CREATE TABLE t (x, body)", "\(numbers(1500)) INSERT INTO t SELECT x, zeroblob(3000) FROM n",
    ])
    try log.follower.machine.store.runUnchecked(isChange: true) {
      _ = try $0.execute("DELETE FROM t")
    }
    log.partBytes = 8000
    let copy = try log.leader.changes.copyBase()
    var commands = 0
    try log.append(copy) {
      if commands == 3 { log.follower = try log.follower.crashed() }
      guard copy.admitsCommands else { return }
      commands += 1
      try log.append(
        .command("UPDATE t SET x = 0 WHERE rowid = \(commands); INSERT INTO t VALUES (0, 0)"))
    }
    #expect(commands > 3)
    #expect(try log.leader.changes.takesChanges && log.follower.changes.takesChanges)
    #expect(try await log.rows("SELECT count(*) FROM t WHERE x = 0") == [[(2 * commands).sqlValue]])
    try log.execute("CREATE VIRTUAL TABLE f USING fts5(body)")
    try await log.rows()
    #expect(try log.follower.error("DELETE FROM t")?.kind == .rejected)
  }

  @Test("A record of the file of parts has the bytes of version 1")
  func partsFormat() throws {
    let directory = try TemporaryDirectory(prefix: "raft-parts-")
    defer { directory.remove() }
    let parts = try PartsFile(beside: "\(directory.path)/state", at: nil)
    try parts.append([7, 8], flags: .base, at: LogID(term: 3, node: 1, index: 9))
    let golden: [UInt8] = [
      2, 0, 0, 0, 88, 230, 213, 1, 2, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 9, 0,
      0, 0, 0, 0, 0, 0, 18, 138, 214, 26, 7, 8,
    ]
    #expect(try self.files.readFile(at: "\(directory.path)/state-parts") == golden)
  }

  @Test("The responses from before the base survive a crash, until a mark has them")
  func responsesBeforeBase() throws {
    let log = try ChangeLog(before: ["CREATE TABLE t (x, body)"])
    try log.follower.machine.store.commit(through: log.follower.position, notes: [1, 2, 3])
    try log.append(log.leader.changes.copyBase())
    let replica = try log.follower.crashed()
    let store = replica.machine.store
    let file = try self.files.readFile(at: store.path + "-notes")
    #expect(file.dropLast(4) == [UInt8(replica.index), 0, 0, 0, 0, 0, 0, 0, 1, 2, 3])
    try store.sync(discardingNotesThrough: 1)
    #expect(try replica.changes.takesChanges && store.notes() == [[1, 2, 3]])
    try store.sync(discardingNotesThrough: replica.position.index)
    #expect(try store.notes().isEmpty)
    try self.files.replaceFile(at: store.path + "-notes", with: [file[0] ^ 1] + file[1...])
    #expect(#expect(throws: StorageError.self) { try store.notes() }?.kind == .corrupted)
  }

  @Test("A base is dropped if a command follows its seal, also on a replica that restarts")
  func brokenSeal() async throws {
    let log = try ChangeLog(before: ["CREATE TABLE t (x, body)"])
    let copy = try log.leader.changes.copyBase()
    try log.append(.part(copy.nextPart(bytes: 1 << 20).bytes))
    #expect(try !log.leader.changes.status.takesCommands)
    let last = try copy.nextPart(bytes: 1 << 20)
    try log.append(.command("INSERT INTO t VALUES (1, 2)"))
    log.follower = try log.follower.crashed()
    try log.append(.part(last.bytes))
    #expect(
      try last.isLast && log.leader.changes.status.takesCommands
        && !log.follower.changes.takesChanges)
    try log.append(log.leader.changes.copyBase())
    #expect(try await log.rows(Self.count) == [[.integer(1)]])
  }

  @Test("A complete base replaces the database although the process ended before that")
  func interruptedReplacement() async throws {
    let (log, old) = try (Self.log(), Replica())
    let next = try await Replica.content(of: log.leader.machine.freeze())
    try old.run("CREATE TABLE other (x)")
    try old.commit()
    try old.reopen { try self.files.replaceFile(at: old.machine.store.path + "-next", with: next) }
    #expect(old.position == log.leader.position)
    #expect(try await old.query(Self.count, as: Int.self) == [0])
  }

  @Test("A replica that cannot parse the schema says why it serves nothing, and is not corrupt")
  func newerSchema() async throws {
    let log = try ChangeLog(before: ["CREATE TABLE t (x, body)"])
    let copy = try log.leader.changes.copyBase()
    try log.append(.part(copy.nextPart(bytes: 1 << 20).bytes))
    let base = try copy.nextPart(bytes: 1 << 20).bytes
    let word = try #require(base.indices.first { base[$0...].starts(with: "TABLE t ".utf8) })
    var unknown = base
    unknown[word] = UInt8(ascii: "C")
    try log.append(.part(unknown))
    for replica in [log.follower, try log.follower.crashed()] {
      #expect(try replica.changes.status.obstacle?.contains("cannot read the schema") == true)
      let error = await #expect(throws: ClusterError.self) {
        try await replica.query(Self.count, as: Int.self)
      }
      #expect(error?.kind == .unavailable)
      try await replica.restore(
        Replica.content(of: log.leader.machine.freeze()), at: log.leader.position)
    }
    let readable = try Self.log().leader
    try await log.follower.restore(
      Replica.content(of: readable.machine.freeze()), at: readable.position)
    #expect(try log.follower.changes.status.obstacle == nil)
  }

  @Test("A database and a change of format 2 are read")
  func fixture() async throws {
    let directory = FilePath.parent(of: #filePath) + "/Fixtures"
    let replica = try Replica()
    try replica.reopen {
      try self.files.remove(replica.machine.store.path + "-wal")
      try self.files.replaceFile(
        at: replica.machine.store.path, with: self.files.readFile(at: directory + "/state-2.sqlite")
      )
    }
    #expect(try replica.changes.takesChanges && replica.machine.store.notes() == [[1, 2, 3]])
    try replica.apply(part: self.files.readFile(at: directory + "/effect-1"))
    #expect(try await replica.query("SELECT body FROM t", as: String.self) == ["é"])
  }
}
#endif
