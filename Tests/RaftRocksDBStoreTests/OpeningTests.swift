#if RocksDB
import RaftPlatform
import Raft
import RaftFiles
import RaftRocksDBStore
import RaftStoreTesting
import TestPace
import Testing

@Suite("A RocksDB store is opened for whom it belongs to, and whole")
struct OpeningTests {
  private let temporary = ScopedDirectory()
  private var directory: String { self.temporary.path }

  private func open(
    _ node: NodeID = 1, cluster: ClusterID? = nil
  ) async throws(StorageError) -> RocksDBStore {
    try await RocksDBStore.open(directory: self.directory, node: node, cluster: cluster)
  }

  /// The error with which opening, or loading the log, is rejected.
  private func rejection(
    _ node: NodeID = 1, cluster: ClusterID? = nil
  ) async -> StorageError? {
    do {
      let store = try await self.open(node, cluster: cluster)
      do throws(StorageError) {
        _ = try await store.log.load()
        await store.close()
        return nil
      } catch {
        await store.close()
        return error
      }
    } catch {
      return error
    }
  }

  @Test("A closed store says whose it is, and asking creates nothing")
  func owner() async throws {
    #expect(RocksDBStore.node(in: self.directory) == nil)
    #expect(try SystemFileSystem().names(in: self.directory) == [])
    try await self.open(3).close()
    #expect(RocksDBStore.node(in: self.directory) == 3)
    #expect(await self.rejection(3) == nil)
  }

  @Test("The record of problems outlasts the store, and a missing file is noticed")
  func problems() async throws {
    let first = try await self.open()
    try await first.log.saveProblems([1, 2])
    await first.close()
    let store = try await self.open()
    #expect(try await store.log.loadProblems() == [1, 2])
    #expect(await store.log.missingFile() == nil)
    for name in try SystemFileSystem().names(in: self.directory) where name.hasSuffix(".log") {
      try SystemFileSystem().remove("\(self.directory)/\(name)")
    }
    #expect(await store.log.missingFile()?.hasSuffix(".log") == true)
    try SystemFileSystem().remove(self.directory + "/CURRENT")
    #expect(await store.log.missingFile() == self.directory + "/CURRENT")
    await store.close()
  }

  /// A store in which a few entries are durable.
  private func fill(_ store: RocksDBStore) async throws {
    _ = try await store.log.load()
    let leader = LeaderID(term: 3, node: 1)
    _ = store.log.adopt(ClusterID(high: 1, low: 2), completion: .ignored)
    _ = store.log.save(Vote(leader: leader, isCommitted: true), completion: .ignored)
    let run = EntryRun(
      leader: leader, first: 0, count: 3, byteCount: 6, kind: .command, timestamp: .epoch)
    await self.append(EntryChunk(run: run, bytes: [1, 2, 3, 4, 5, 6], ends: [2, 4, 6]), to: store)
  }

  /// Appends entries and waits until they are durable.
  private func append(_ chunk: EntryChunk, to store: RocksDBStore) async {
    let io = IOID(sequence: 1, vote: .initial, logID: chunk.run.lastLogID)
    await withCheckedContinuation { continuation in
      _ = store.log.append(
        EntrySlice(chunk), completion: IOCompletion(io: io) { _, _ in continuation.resume() })
    }
  }

  @Test("It keeps its incarnation over reopening, and another directory gets another")
  func incarnations() async throws {
    let first = try await self.open()
    await first.close()
    let second = try await self.open()
    #expect(second.incarnation == first.incarnation)
    await second.close()
    try SystemFileSystem().removeAll(self.directory)
    let other = try await self.open()
    #expect(other.incarnation != first.incarnation)
    await other.close()
  }

  @Test("Another node, and another cluster, are rejected; a later generation is not")
  func foreign() async throws {
    let store = try await self.open()
    try await self.fill(store)
    await store.close()
    #expect(await self.rejection(2)?.kind == .foreign)
    #expect(await self.rejection(cluster: ClusterID(high: 1, low: 3))?.kind == .foreign)
    #expect(await self.rejection(cluster: ClusterID(high: 1, low: 2, generation: 4)) == nil)
    #expect(await self.rejection() == nil)
  }

  @Test("While it is open nobody else opens it")
  func locked() async throws {
    let store = try await self.open()
    let rejection = await self.rejection()
    #expect(rejection?.kind == .locked)
    #expect(rejection?.message.contains("process \(getpid())") == true)
    await store.close()
    #expect(await self.rejection() == nil)
  }

  @Test("A database that was never finished is made anew")
  func unfinished() async throws {
    let store = try await self.open()
    await store.close()
    let mark = FilePath.joining(self.directory, "unfinished")
    try SystemFileSystem().open(mark, .createNew).close()
    let again = try await self.open(2)
    #expect(again.incarnation != store.incarnation)
    await again.close()
    #expect(try SystemFileSystem().status(of: mark) == nil)
    #expect(await self.rejection(2) == nil)
  }

  @Test("A file store's directory is rejected, and so is a database without CURRENT or synced")
  func otherContent() async throws {
    let disk = SystemFileSystem()
    try disk.createDirectory(FilePath.joining(self.directory, "log"))
    try disk.open(FilePath.joining(self.directory, "IDENTITY"), .createNew).close()
    #expect(await self.rejection()?.kind == .foreign)
    try SystemFileSystem().removeAll(self.directory)
    let store = try await self.open()
    await store.close()
    for name in ["CURRENT", "synced"] {
      let copy = makeTemporaryDirectory()
      try copyFiles(from: self.directory, to: copy)
      try disk.remove(FilePath.joining(copy, name))
      await #expect(throws: StorageError.self) {
        try await RocksDBStore.open(directory: copy, node: 1)
      }
      try SystemFileSystem().removeAll(copy)
    }
  }

  @Test("A power cut may leave the end of an unfinished write without its middle")
  func tornWrite() async throws {
    let disk = SystemFileSystem()
    let store = try await self.open()
    try await self.fill(store)
    let count = FilePath.joining(self.directory, "synced")
    let before = try disk.readFile(at: count)
    let bytes = [UInt8](repeating: 7, count: 1 << 20)
    let run = EntryRun(
      leader: LeaderID(term: 3, node: 1), first: 3, count: 1, byteCount: bytes.count,
      kind: .command, timestamp: .epoch)
    await self.append(EntryChunk(run: run, bytes: bytes, ends: [UInt32(bytes.count)]), to: store)
    await store.close()

    let names = try disk.names(in: self.directory).filter { $0.hasSuffix(".log") }
    let name = try #require(names.last)
    let log = try disk.open(FilePath.joining(self.directory, name), .readWrite)
    #expect(try log.size() > bytes.count)
    try log.write([UInt8](repeating: 0, count: 1 << 18), at: 1 << 19)
    log.close()
    // If the synced count includes that write, it is lost; otherwise it was never acknowledged.
    #expect(await self.rejection()?.kind == .corrupted)
    try disk.replaceFile(at: count, with: before)
    let again = try await self.open()
    #expect(try await again.log.load().last?.index == 2)
    await again.close()
  }

  @Test("The loss of synced writes is reported, though RocksDB itself finds no error")
  func lostWrites() async throws {
    let early = makeTemporaryDirectory()
    let store = try await self.open()
    _ = try await store.log.load()
    try copyFiles(from: self.directory, to: early)
    await store.close()
    let filled = try await self.open()
    try await self.fill(filled)
    await filled.close()
    let disk = SystemFileSystem()
    let count = FilePath.joining(early, "synced")
    try disk.replaceFile(
      at: count, with: try disk.readFile(at: FilePath.joining(self.directory, "synced")))
    do {
      let store = try await RocksDBStore.open(directory: early, node: 1)
      await store.close()
      Issue.record("the store was opened")
    } catch {
      #expect(error.kind == .corrupted)
      #expect(error.message.contains("synced writes"))
    }
    try SystemFileSystem().removeAll(early)
  }

  @Test("The snapshot before one that is set aside is the newest")
  func settingAside() async throws {
    let store = try await self.open()
    var stored: [any StoredSnapshot] = []
    for index in [10, 20] as [LogIndex] {
      let meta = SnapshotMeta(lastLogID: LogID(term: 3, node: 1, index: index), membership: .none)
      stored.append(try await store.snapshots.begin(meta).commit())
    }
    await store.snapshots.setAside(stored[1])
    #expect(try await store.snapshots.latest()?.meta == stored[0].meta)
    await store.snapshots.setAside(stored[0])
    let error = await #expect(throws: StorageError.self) { try await store.snapshots.latest() }
    #expect(error?.kind == .corrupted)
    await store.close()
  }

  @Test("Corruption of any file, SST files too, is reported when the store is opened or read")
  func corruptFiles() async throws {
    let store = try await self.open()
    try await self.fill(store)
    let meta = SnapshotMeta(
      lastLogID: LogID(term: 3, node: 1, index: 1),
      membership: LoggedMembership(
        logID: LogID(term: 3, node: 1, index: 0),
        membership: try Membership(voters: [Member(id: 1, address: "a")])))
    let writer = try await store.snapshots.begin(meta)
    try await writer.write(Array(repeating: 9, count: 900))
    _ = try await writer.commit()
    try store.machine.apply([.put([1], under: [2])], at: LogID(term: 3, node: 1, index: 2))
    await store.close()
    // What RocksDB finds in its log at a start, it sorts into other files.
    await (try await self.open()).close()
    let whole = try await Content(of: self.directory)
    #expect(whole.applied?.index == 2 && whole.payloads.count == 3 && whole.snapshot.count == 900)
    let disk = SystemFileSystem()
    var (sortedCount, tried, reported) = (0, 0, 0)
    for name in try disk.names(in: self.directory)
    where name == "CURRENT" || name.hasPrefix("MANIFEST-") || name.hasSuffix(".log")
      || name.hasSuffix(".sst")
    {
      sortedCount += name.hasSuffix(".sst") ? 1 : 0
      let size = try disk.status(of: FilePath.joining(self.directory, name))?.size ?? 0
      for offset in stride(from: 0, to: size, by: max(1, size / TestDepth.count(40, sample: 8))) {
        let copy = makeTemporaryDirectory()
        try copyFiles(from: self.directory, to: copy)
        try flip(offset, of: FilePath.joining(copy, name))
        tried += 1
        do {
          let found = try await Content(of: copy)
          // What the machine lost with its position, the node applies again.
          let isWhole = found == whole || found == whole.withoutMachine
          #expect(isWhole, "byte \(offset) of \(name): \(found)")
        } catch {
          #expect(
            error.kind == .corrupted || error.kind == .foreign, "\(offset) of \(name): \(error)")
          reported += 1
        }
        try SystemFileSystem().removeAll(copy)
      }
    }
    #expect(sortedCount >= 4 && tried >= TestDepth.count(150, sample: 30) && reported > tried / 4)
  }

  @Test("A device that rejects a write stops the store for good, with a typed error", .exitsProcess)
  func failingDevice() async throws {
    await #expect(processExitsWith: .exitCode(17)) {
      // Nothing this process writes may be larger: the system returns EFBIG, as a device might EIO.
      signal(SIGXFSZ, SIG_IGN)
      let directory = makeTemporaryDirectory()
      let store = try await RocksDBStore.open(directory: directory, node: 1)
      _ = try await store.log.load()
      ProcessLimit.fileBytes.set(to: 64 << 10)
      let first = await failure(of: store.log, appending: 256 << 10, at: 0)
      let second = await failure(of: store.log, appending: 1, at: 1)
      let kept = (try? store.machine.apply([], at: LogID(term: 1, node: 1, index: 0))) != nil
      await store.close()
      try? SystemFileSystem().removeAll(directory)
      guard first?.kind == .io, second?.kind == .closed, !kept else { exit(1) }
      exit(17)
    }
  }
}

/// Everything that a node would find in a directory.
private struct Content: Hashable {
  var log: StoredLog
  var payloads: [[UInt8]] = []
  var snapshot: [UInt8] = []
  var applied: LogID?
  var row: [UInt8]?

  /// Opens the store, reads everything, and closes it.
  init(of directory: String) async throws(StorageError) {
    let store = try await RocksDBStore.open(directory: directory, node: 1)
    do throws(StorageError) {
      self.log = try await store.log.load()
      for index in 0..<3 as Range<UInt64> {
        for slice in try await store.log.entries(
          from: LogIndex(index), through: LogIndex(index), byteLimit: 1)
        {
          self.payloads.append(Array(slice.payload(at: LogIndex(index))))
        }
      }
      if let reader = try await store.snapshots.latest()?.read() {
        while let piece = try await reader.next() { self.snapshot += piece }
      }
      self.row = try store.machine.value(of: [2])
      self.applied = try store.machine.recover()
    } catch {
      await store.close()
      throw error
    }
    await store.close()
  }

  /// The same, with a machine that holds nothing.
  var withoutMachine: Content {
    var other = self
    (other.applied, other.row) = (nil, nil)
    return other
  }
}

/// The failure of an append of one entry with so many bytes; `nil` if it became durable.
private func failure(
  of log: RocksDBLogStore, appending byteCount: Int, at index: LogIndex
) async -> StorageError? {
  await withCheckedContinuation { continuation in
    let run = EntryRun(
      leader: LeaderID(term: 1, node: 1), first: index, count: 1, byteCount: byteCount,
      kind: .command, timestamp: .epoch)
    let chunk = EntryChunk(
      run: run, bytes: Array(repeating: 7, count: byteCount), ends: [UInt32(byteCount)])
    let completion = IOCompletion(io: IOID(sequence: 1, vote: .initial, logID: run.lastLogID)) {
      continuation.resume(returning: $1)
    }
    _ = log.append(EntrySlice(chunk), completion: completion)
  }
}

extension IOCompletion {
  /// A completion that nobody waits for.
  fileprivate static var ignored: IOCompletion {
    IOCompletion(io: IOID(sequence: 0, vote: .initial, logID: nil)) { _, _ in }
  }
}
#endif
