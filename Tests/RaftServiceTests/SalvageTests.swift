import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftFiles
import TestPace
import Testing

@testable import RaftService

@Suite("Salvaging the entries after a corrupt record", .realTime, .timeLimit(.minutes(5)))
struct SalvageTests {
  /// Which records of ``write(to:snapshot:through:)`` are corrupt, and where the copy must end.
  struct Case: Sendable {
    let snapshot: String
    /// Positions among the records of entries, truncations and votes.
    let records: [Int]
    /// `nil` if nothing may be lost.
    var last: String?
  }

  private static let cases = [
    Case(snapshot: "T2-N1.4", records: [1]),
    Case(snapshot: "T2-N1.4", records: [8]),
    Case(snapshot: "T2-N1.4", records: [1, 2, 6, 7, 11]),
    Case(snapshot: "T2-N1.4", records: [1, 10], last: "T2-N1.5"),
    Case(snapshot: "T1-N1.1", records: [6]),
    // Entry 6 has the next index after the truncated entries, but does not continue them.
    Case(snapshot: "T1-N1.1", records: [6, 7, 8, 9], last: "T1-N1.5"),
  ]

  private let files = SystemFileSystem()

  /// Writes entries 0 to 5, a truncation after 2, entries 3 to 6, a vote, and further entries.
  private func write(
    to path: String, snapshot: String, through end: UInt64, kind: EntryKind = .blank
  ) async throws {
    let store = try await FileStore.open(
      directory: path, node: 1,
      configuration: FileStoreConfiguration(segmentSize: 8192, reserveSize: 0, scrubRate: nil))
    var sequence: UInt64 = 0
    func write(_ operation: (IOCompletion) -> Durability) async {
      sequence += 1
      let (done, io) = (
        Promise<StorageError?>(), IOID(sequence: sequence, vote: .initial, logID: nil)
      )
      guard operation(IOCompletion(io: io) { done.fulfill($1) }) == .pending else { return }
      #expect(await done.wait() == nil)
    }
    func append(_ indexes: Range<UInt64>, term: Term) async {
      for index in indexes {
        let run = EntryRun(
          leader: LeaderID(term: term, node: 1), first: LogIndex(index), count: 1, byteCount: 0,
          kind: kind, timestamp: .epoch)
        await write { store.log.append(EntrySlice(EntryChunk(emptyPayloads: run)), completion: $0) }
      }
    }
    func vote(in term: Term) async {
      let vote = Vote(leader: LeaderID(term: term, node: 1), isCommitted: false)
      await write { store.log.save(vote, completion: $0) }
    }
    _ = try await store.log.load()
    await write { store.log.adopt(ClusterID(high: 1, low: 2), completion: $0) }
    await append(0..<6, term: 1)
    store.log.truncate(after: LogID(term: 1, node: 1, index: 2))
    await append(3..<7, term: 2)
    await vote(in: 2)
    await append(7..<end + 1, term: 2)
    await vote(in: 3)
    let membership = LoggedMembership(
      logID: LogID(term: 1, node: 1, index: 0),
      membership: try Membership(voters: [Member(id: 1, address: "a:1")]))
    let meta = SnapshotMeta(lastLogID: try #require(LogID(snapshot)), membership: membership)
    _ = try await store.snapshots.begin(meta).commit()
    await store.close()
  }

  /// Changes the byte at this offset in records of the first segment.
  private func corrupt(_ records: [Int], at offset: Int, in path: String) throws {
    let name = try #require(try self.files.names(in: "\(path)/log").min())
    var bytes = try self.files.readFile(at: "\(path)/log/\(name)")
    let indices = bytes.ranges(of: [0xF5, 0x52, 0x45, 0x43]).map(\.lowerBound)
      .filter { (1...3).contains(bytes[$0 + 5]) }
    for record in records { bytes[indices[record] + offset] ^= 1 }
    try self.files.replaceFile(at: "\(path)/log/\(name)", with: bytes)
  }

  private func salvagedEnd(of path: String, with others: [String] = []) async throws -> String? {
    let salvage = try #require(try await Salvage.prepare(directory: path, node: 1, merging: others))
    defer { salvage.discard() }
    let log = try FileStoreView.open(directory: salvage.directory).verifyLog()
    #expect(log.damage.isEmpty)
    return log.last?.description
  }

  @Test(
    "Intact entries are kept as long as they are known to continue the snapshot",
    arguments: Self.cases, TestDepth.cases([8, 100], sample: [100]) as [UInt64])
  func keepsEntries(_ test: Case, end: UInt64) async throws {
    // In the header, and in the body. The longer log has several segments.
    for offset in [8, 64] {
      let directory = try TemporaryDirectory(prefix: "raft-salvage-tests-")
      defer { directory.remove() }
      let path = "\(directory.path)/data"
      try await self.write(to: path, snapshot: test.snapshot, through: end)
      try self.corrupt(test.records, at: offset, in: path)
      #expect(try await self.salvagedEnd(of: path) == test.last ?? "T2-N1.\(end)")
    }
  }

  @Test("Other directories supply a hole, a missing file and a lost end")
  func merges() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-salvage-tests-")
    defer { directory.remove() }
    let (own, other) = ("\(directory.path)/own", "\(directory.path)/other")
    try await self.write(to: own, snapshot: "T2-N1.4", through: 250)
    try await self.write(to: other, snapshot: "T2-N1.4", through: 300)
    try self.corrupt([12], at: 64, in: own)
    try self.files.remove("\(other)/log/00000000000000000002.log")
    #expect(try await self.salvagedEnd(of: own) == "T2-N1.6")
    #expect(try await self.salvagedEnd(of: own, with: [other]) == "T2-N1.300")
    #expect(try await self.salvagedEnd(of: other, with: [own]) == "T2-N1.300")
    await #expect(throws: StorageError.self) {
      try await self.salvagedEnd(of: own, with: [directory.path])
    }
  }

  @Test("A hole before the indexes that a recovery has skipped costs no time")
  func skippedIndexes() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-salvage-tests-")
    defer { directory.remove() }
    let (path, jump) = ("\(directory.path)/data", LogID(term: 3, node: 1, index: LogIndex(1 << 50)))
    try await self.write(to: path, snapshot: "\(jump)", through: 9)
    let (store, done) = (
      try await FileStore.open(directory: path, node: 1), Promise<StorageError?>()
    )
    _ = try await store.log.load()
    store.log.purge(through: jump)
    let end = LogID(leader: jump.leader, index: jump.index.next)
    let io = IOID(sequence: 1, vote: .initial, logID: end)
    _ = store.log.append(
      EntrySlice(blanksFrom: end.index, through: end, at: .epoch),
      completion: IOCompletion(io: io) { done.fulfill($1) })
    #expect(await done.wait() == nil)
    await store.close()
    try self.corrupt([1], at: 64, in: path)
    #expect(try await self.salvagedEnd(of: path) == "\(end)")
  }

  @Test("A witness supplies no commands")
  func witness() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-salvage-tests-")
    defer { directory.remove() }
    let (own, witness) = ("\(directory.path)/own", "\(directory.path)/witness")
    try await self.write(to: own, snapshot: "T2-N1.4", through: 9)
    try await self.write(to: witness, snapshot: "T2-N1.4", through: 9, kind: .withheld)
    try self.corrupt([12], at: 64, in: own)
    #expect(try await self.salvagedEnd(of: own, with: [witness]) == "T2-N1.6")
  }

  @Test("What lies between a hole and the lost end of a complete file is kept")
  func holeAndLostEnd() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-salvage-tests-")
    defer { directory.remove() }
    let path = "\(directory.path)/data"
    try await self.write(to: path, snapshot: "T2-N1.4", through: 250)
    try self.corrupt([1], at: 64, in: path)
    try self.files.open("\(path)/log/00000000000000000001.log", .readWrite).truncate(to: 6000)
    let end = try #require(await self.salvagedEnd(of: path).flatMap { LogID($0) })
    #expect(end.index > 20)
  }

  @Test("The log of a deposed leader is not put under a later database")
  func database() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-salvage-tests-")
    defer { directory.remove() }
    let paths = ["own", "other"].map { "\(directory.path)/\($0)" }
    for (path, end) in zip(paths, [8, 20] as [UInt64]) {
      try await self.write(to: path, snapshot: "T2-N1.4", through: end)
    }
    let logs = try paths.map { IntactLog(try FileStoreView.open(directory: $0)) }
    for (kept, last) in [("T2-N1.12", 20), ("T2-N1.30", 20), ("T3-N1.12", 8)]
      as [(String, LogIndex)]
    {
      let parts = IntactLog.merge(logs, after: LogID("T2-N1.4"), through: LogID(kept))
      #expect(parts.last?.entries.last == last)
    }
  }

  @Test("Entries that a later leader has replaced never fill a hole in its log")
  func replacedEntries() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-salvage-tests-")
    defer { directory.remove() }
    let paths = ["own", "stale", "current"].map { "\(directory.path)/\($0)" }
    for path in paths { try await self.write(to: path, snapshot: "T1-N1.1", through: 8) }
    try self.corrupt([6, 7, 8, 9], at: 64, in: paths[0])
    try self.corrupt(Array(6...13), at: 64, in: paths[1])
    try self.corrupt([12], at: 64, in: paths[2])
    #expect(try await self.salvagedEnd(of: paths[0], with: [paths[1]]) == "T1-N1.5")
    let salvage = try #require(
      try await Salvage.prepare(directory: paths[0], node: 1, merging: Array(paths[1...])))
    defer { salvage.discard() }
    let entries = try FileStoreView.open(directory: salvage.directory)
      .entries(from: 2, through: 8, byteLimit: .max)
    #expect(entries.map(\.run.leader.term) == [1, 2, 2, 2, 2, 2, 2])
  }

  @Test("Data that was set aside is compared by what can be salvaged", arguments: [1, 10])
  func setAside(record: Int) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-salvage-tests-")
    defer { directory.remove() }
    let path = "\(directory.path)/data"
    try await self.write(to: path, snapshot: "T2-N1.4", through: 9)
    try self.corrupt([record], at: 64, in: path)
    try DataDirectory(path: path).setAside()
    try await self.write(to: path, snapshot: "T2-N1.4", through: 7)
    // Intact data of the server's own directory needs no copy.
    guard record == 1 else {
      return #expect(try await Salvage.prepare(directory: path, node: 1) == nil)
    }
    #expect(try await self.salvagedEnd(of: path) == "T2-N1.9")
  }
}
