#if SQLite
import CRaftSQLite
import Raft
import RaftCommandLine
import RaftFiles
import TestPace
import Testing

@testable import RaftSQLite
@testable import RaftService

@Suite("No corruption of the files of a database gives wrong rows", .timeLimit(.minutes(30)))
struct PageHashTests {
  enum Fault: CaseIterable { case zeros, zeroedEnd, garbage, formerContent, truncation, removal }

  private struct Stored: StoredSnapshot {
    let meta: SnapshotMeta
    let content: [UInt8]

    init(_ content: [UInt8], at position: LogID) throws {
      let membership = try Membership(
        voters: [Member(id: 1, address: "a:1")], terms: .init(cluster: ClusterID(high: 5, low: 6)))
      self.content = content
      self.meta = SnapshotMeta(
        lastLogID: position, membership: LoggedMembership(logID: position, membership: membership),
        byteCount: UInt64(content.count))
    }

    func read() -> any SnapshotReader { PieceReader(self.content, size: 10_000) }
  }

  private typealias Files = [String: [UInt8]]

  private static let select: SQL = "SELECT n || ':' || hex(x) FROM t ORDER BY rowid"
  private static let hashes = "state.sqlite" + PageHashes.suffix

  private let files = SystemFileSystem()

  private func log(inFormat format: Int) throws -> ChangeLog {
    let setUp: SQL = """
      CREATE TABLE t (n, x); \(numbers(8)) INSERT INTO t SELECT 0, printf('%.6000c', x) FROM n
      """
    let log = try ChangeLog(before: format == 1 ? [setUp] : [])
    if format == 2 { try log.execute(setUp) }
    return log
  }

  /// Changes a row, of which a part is on a page that SQLite itself cannot check.
  private func change(_ log: ChangeLog, row: Int) throws {
    let sql: SQL =
      "UPDATE t SET n = n + 1, x = printf('%.6000c', char(65 + n)) WHERE rowid = \(row)"
    if log.leader.machine.store.takesChanges == true {
      try log.execute(sql)
    } else {
      try log.append(.command(sql))
    }
    try log.follower.machine.store.sync(discardingNotesThrough: nil)
  }

  private func content(of replica: Replica) throws -> Files {
    try self.files.names(in: replica.directory.path).filter { !$0.hasSuffix("-shm") }
      .reduce(into: [:]) { $0[$1] = try self.files.readFile(at: "\(replica.directory.path)/\($1)") }
  }

  private func install(_ content: Files, at replica: Replica) throws {
    try replica.reopen {
      for name in try self.files.names(in: replica.directory.path) {
        try self.files.remove("\(replica.directory.path)/\(name)")
      }
      for (name, bytes) in content {
        try self.files.replaceFile(at: "\(replica.directory.path)/\(name)", with: bytes)
      }
    }
  }

  private func corrupted(
    _ bytes: [UInt8], _ fault: Fault, former: [UInt8], _ random: inout SeededGenerator
  ) -> [UInt8]? {
    guard !bytes.isEmpty else { return bytes }
    let start = Int.random(in: 0..<bytes.count, using: &random) / Page.size * Page.size
    let block = start..<min(start + Page.size, bytes.count)
    var bytes = bytes
    switch fault {
    case .zeros: for index in block { bytes[index] = 0 }
    case .zeroedEnd: for index in block.suffix(64) { bytes[index] = 0 }
    case .garbage: for index in block { bytes[index] = UInt8(truncatingIfNeeded: random.next()) }
    case .formerContent:
      for index in block { bytes[index] = index < former.count ? former[index] : 0 }
    case .truncation: bytes.removeLast(bytes.count - start)
    case .removal: return nil
    }
    return bytes
  }

  @Test("A replica has the right rows for its position, or says that it cannot", arguments: [1, 2])
  func anyBlock(format: Int) async throws {
    let (log, copy) = (try self.log(inFormat: format), try Replica())
    var random = SeededGenerator(seed: UInt64(format))
    var rows = [log.follower.index: try await log.leader.query(Self.select, as: String.self)]
    _ = try log.follower.machine.freeze()
    var (former, findings) = (Files(), 0)
    for round in 0..<TestDepth.count(12, sample: 4) {
      for _ in 0..<3 {
        try self.change(log, row: .random(in: 1...8, using: &random))
        rows[log.follower.index] = try await log.leader.query(Self.select, as: String.self)
        if Bool.random(using: &random) { _ = try log.follower.machine.freeze() }
      }
      // The others are the files after a crash.
      if round.isMultiple(of: 3) { log.follower.machine.store.fallAsleep() }
      let content = try self.content(of: log.follower)
      for fault in Fault.allCases {
        let names = content.keys.sorted() + ["state.sqlite"]
        let name = try #require(names.randomElement(using: &random))
        var files = content
        files[name] = self.corrupted(
          content[name] ?? [], fault, former: former[name] ?? [], &random)
        let label: Comment = "round \(round): \(fault) of \(name)"
        do {
          try self.install(files, at: copy)
          guard let position = copy.machine.store.position else { continue }
          let found = try await copy.query(Self.select, as: String.self)
          // It may have lost the end of its write-ahead log, which the node applies again.
          let isRight = found == rows[position.index.rawValue]
          #expect(isRight, label)
        } catch let error as StorageError {
          #expect(name != Self.hashes, "\(label): \(error)")
          findings += 1
        }
      }
      former = content
    }
    #expect(findings > TestDepth.count(20, sample: 6))
  }

  @Test(
    "A lost write is found after a restart, also where the replicas' files differ",
    arguments: [1, 2], [false, true])
  func lostWrite(format: Int, isStatePage: Bool) async throws {
    let log = try self.log(inFormat: format)
    try log.follower.reopen()
    let old = try #require(try self.content(of: log.follower)["state.sqlite"])
    try self.change(log, row: 8)
    // It is killed after a start whose only batch has changed nothing.
    try log.follower.reopen()
    if format == 1 { try log.follower.commit() }
    var content = try self.content(of: log.follower)
    let start = isStatePage ? Page.size : old.count - Page.size
    content["state.sqlite"]?[start..<start + Page.size] = old[start..<start + Page.size]
    // In format 2, the database of an earlier release has a checksum that tells it too.
    for hasHashes in format == 1 ? [true] : [true, false] {
      if !hasHashes { content[Self.hashes] = nil }
      let error = await #expect(throws: StorageError.self) {
        try self.install(content, at: log.follower)
        _ = try await log.follower.query(Self.select, as: String.self)
      }
      #expect(error?.kind == .corrupted)
    }
  }

  @Test("In format 1, a lost write is found after a kill, also with the state page")
  func lostWriteBesideLog() async throws {
    let log = try self.log(inFormat: 1)
    try log.follower.reopen()
    let old = try #require(try self.content(of: log.follower)["state.sqlite"])
    try self.change(log, row: 8)
    try log.follower.reopen()
    try self.change(log, row: 1)
    let (killed, path) = (try self.content(of: log.follower), log.follower.machine.store.path)
    let error = await #expect(throws: StorageError.self) {
      try log.follower.reopen {
        for (name, bytes) in killed {
          try self.files.replaceFile(at: "\(log.follower.directory.path)/\(name)", with: bytes)
        }
        for start in [old.count - Page.size, Page.size] {
          try self.files.open(path, .readWrite).write(
            Array(old[start..<start + Page.size]), at: start)
        }
      }
      _ = try await log.follower.query(Self.select, as: String.self)
    }
    #expect(error?.kind == .corrupted)
  }

  @Test("A backup whose database has an old page with a valid trailer is rejected")
  func backup() async throws {
    let log = try self.log(inFormat: 2)
    let old = try await Replica.content(of: log.follower.machine.freeze())
    try self.change(log, row: 8)
    let intact = try await Replica.content(of: log.follower.machine.freeze())
    for content in [intact, intact.dropLast(Page.size) + old.suffix(Page.size)] {
      let path = "\(log.leader.directory.path)/\(content == intact).backup"
      var source = try await BackupSource(
        Stored(content, at: log.follower.position),
        BackupHeader(isLocal: true, node: 1, createdAt: .epoch, machine: "SQLMachine"))
      var file: [UInt8] = []
      while case let piece = try await source.next(), !piece.isEmpty { file += piece }
      try self.files.replaceFile(at: path, with: file)
      do throws(StorageError) {
        try await BackupInfo.verify(path)
        #expect(content == intact)
      } catch {
        #expect(content != intact && error.message.contains("contradicts its checksum"), "\(error)")
      }
    }
  }

  @Test(
    "The hashes from before a rollback to an earlier release raise no alarm", arguments: [1, 2],
    [false, true])
  func staleHashes(format: Int, isClosed: Bool) async throws {
    let log = try self.log(inFormat: format)
    log.follower.machine.store.fallAsleep()
    let old = try self.content(of: log.follower)[Self.hashes]
    for row in 1...3 {
      try self.change(log, row: row)
      if row == 2 { _ = try log.follower.machine.freeze() }
    }
    if isClosed { log.follower.machine.store.fallAsleep() }
    var content = try self.content(of: log.follower)
    content[Self.hashes] = old
    try self.install(content, at: log.follower)
    let rows = try await log.follower.query(Self.select, as: String.self)
    #expect(try await rows == log.leader.query(Self.select, as: String.self))
  }

  @Test("A VACUUM of another program raises no alarm where the replicas' files differ")
  func vacuum() async throws {
    let log = try self.log(inFormat: 1)
    try log.append(.command("DELETE FROM t WHERE rowid < 5"))
    let path = log.follower.machine.store.path
    try log.follower.reopen {
      var handle: OpaquePointer?
      defer { sqlite3_close(handle) }
      sqlite3_open(path, &handle)
      #expect(sqlite3_exec(handle, "VACUUM", nil, nil, nil) == SQLITE_OK)
    }
    #expect(try await log.follower.query(Self.select, as: String.self).count == 4)
  }

  @Test("A write-ahead log that was cut is corruption")
  func cutLog() async throws {
    let log = try self.log(inFormat: 1)
    _ = try await log.follower.query("SELECT 1 FROM sqlite_master", as: Int.self)
    try self.files.open(log.follower.machine.store.path + "-wal", .readWrite).truncate(to: 9000)
    let error = await #expect(throws: StorageError.self) {
      try await log.follower.machine.store.query(within: .generous) { try $0.execute(Self.select) }
    }
    #expect(error?.kind == .corrupted)
  }

  @Test("An examination without a node leaves a corrupt page to be repaired later")
  func examination() async throws {
    let log = try self.log(inFormat: 2)
    log.follower.machine.store.fallAsleep()
    try log.follower.machine.store.corrupt(page: 10)
    try log.follower.reopen()
    log.follower.machine.store.close()
    let machine = SQLMachine(in: log.follower.directory.path)
    _ = try machine.recover()
    await #expect(throws: StorageError.self) { try await Replica.content(of: machine.freeze()) }
    machine.store.close()
    #expect(try log.follower.reopen() != nil)
  }

  @Test("The file has the bytes of version 1")
  func format() throws {
    let replica = try Replica()
    let hashes = PageHashes(of: replica.directory.path + "/other")
    hashes.replace(with: .init(hashes: [5, 6]))
    hashes.save { $0 = .init(nextIndex: 9, isLogEmpty: true) }
    let bytes = try self.files.readFile(at: replica.directory.path + "/other-hashes")
    let words = bytes.withUnsafeBytes { Array($0.bindMemory(to: UInt64.self)) }
    #expect(words.map(\.littleEndian) == [1, 2, 9, 1, 4_103_162_493, 5, 6])
    #expect(hashes.stored()?.hashes == [5, 6] && hashes.stored()?.origin.nextIndex == 9)
  }
}
#endif
