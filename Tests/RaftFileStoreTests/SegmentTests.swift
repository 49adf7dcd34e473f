import Raft
import RaftCodec
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import Testing

@Suite("The files of a log are set aside, used again, and passed over at a start")
struct SegmentTests {
  private static let log = "/data/node/log"
  private static let longLog = [Step](repeating: .append(term: 1, sizes: [100]), count: 1000)

  /// Appends so many entries of 100 bytes, each by itself, and purges all but the last few.
  private static func fill(
    _ open: OpenStore, from model: StoreModel, count: Int, keeping kept: UInt64?
  ) async throws -> StoreModel {
    var model = model
    for _ in 0..<count {
      try await open.take(.append(term: 1, sizes: [100]), updating: &model)
      guard let kept, let last = model.last?.index.rawValue, last > kept, last % 4 == 0 else {
        continue
      }
      try await open.take(
        .purge(through: LogID(term: 1, node: 1, index: LogIndex(last - kept))), updating: &model)
    }
    return model
  }

  @Test("Purged files are written over: a log that is purged as it grows takes no more space")
  func recycles() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let open = try await OpenStore.open(disk, segmentSize: 4096, allocation: .prewritten)
    var model = try await Self.fill(open, from: StoreModel(), count: 200, keeping: 20)
    let before = try disk.dataNames(in: Self.log)
    let created = disk.journal.count
    model = try await Self.fill(open, from: model, count: 400, keeping: 20)
    let after = try disk.dataNames(in: Self.log)
    #expect(before.count == after.count)
    #expect(after.filter { $0.hasSuffix(".spare") }.count <= 16)
    #expect(disk.journal.count > created)
    await open.store.close()
    let reopened = try await OpenStore.open(disk, segmentSize: 4096, allocation: .prewritten)
    #expect(try await reopened.readAndClose() == model)
    let grown = try await OpenStore.open(disk, segmentSize: 4096, allocation: .asWritten)
    #expect(try await grown.contents() == model)
    #expect(try disk.dataNames(in: Self.log).allSatisfy { $0.hasSuffix(".log") })
    await grown.store.close()
  }

  @Test(
    "Of a long log that is purged at once, some files are kept, and the next process needs none",
    arguments: [SegmentAllocation.prewritten, .asWritten])
  func keepsSome(_ allocation: SegmentAllocation) async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    func spares() throws -> Int {
      try disk.names(in: Self.log).filter { $0.hasSuffix(".spare") }.count
    }
    let open = try await OpenStore.open(disk, segmentSize: 4096, allocation: allocation)
    var model = try await Self.fill(open, from: StoreModel(), count: 900, keeping: nil)
    let count = try disk.names(in: Self.log).count
    #expect(count > 20)
    try await open.take(.purge(through: LogID(term: 1, node: 1, index: 895)), updating: &model)
    await open.store.close()
    #expect(try spares() == (allocation == .prewritten ? 16 : 0))
    let reopened = try await OpenStore.open(disk, segmentSize: 4096, allocation: allocation)
    #expect(try await reopened.readAndClose() == model)
    #expect(try spares() == 0)
  }

  @Test(
    "Another program may remove files that the log gives up before it needs them",
    arguments: [SegmentAllocation.prewritten, .asWritten])
  func removedByOthers(_ allocation: SegmentAllocation) async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let open = try await OpenStore.open(disk, segmentSize: 4096, allocation: allocation)
    var model = try await Self.fill(open, from: StoreModel(), count: 200, keeping: nil)
    try disk.remove("\(Self.log)/00000000000000000002.log")
    try await open.take(.purge(through: LogID(term: 1, node: 1, index: 195)), updating: &model)
    model = try await Self.fill(open, from: model, count: 1, keeping: nil)
    // The log may be removing a file itself.
    for name in try disk.names(in: Self.log) where name.hasSuffix(".spare") {
      try? disk.remove("\(Self.log)/\(name)")
    }
    model = try await Self.fill(open, from: model, count: 100, keeping: nil)
    await open.store.close()
    #expect(try await OpenStore.open(disk).readAndClose() == model)
  }

  /// Where a purge is when a large append reaches the log's thread.
  enum PurgeStage: CaseIterable { case done, inSameBatch, behindEntries }

  @Test(
    "Files that are kept for use again are given back before the disk is full",
    arguments: [SegmentAllocation.prewritten, .asWritten], PurgeStage.allCases)
  func givesBack(_ allocation: SegmentAllocation, _ stage: PurgeStage) async throws {
    let disk = GatedFileSystem()
    let open = try await OpenStore.open(disk, segmentSize: 4096, allocation: allocation)
    var model = try await Self.fill(open, from: StoreModel(), count: 400, keeping: nil)
    // Nothing is left for files that grow, and the batch is longer than a file that was kept.
    func fillDisk() throws {
      disk.simulated.capacity = try disk.simulated.names(in: Self.log).reduce(1 << 10) {
        $0 + (try #require(try disk.simulated.status(of: "\(Self.log)/\($1)")).size)
      }
    }
    let log = open.store.log
    let purged = LogID(term: 1, node: 1, index: 395)
    if stage == .done {
      log.purge(through: purged)
      // The files are renamed after the first report, and before the second write.
      try await open.take(.vote(1), next: model.next, after: model)
      try await open.take(.vote(2), next: model.next, after: model)
      try fillDisk()
    } else {
      try fillDisk()
      // While the thread syncs, all further writes form one batch.
      let syncs = disk.syncs.count
      disk.syncs.shut()
      async let voted: Void = open.take(.vote(2), next: 0, after: StoreModel())
      await disk.syncs.arrival(syncs + 1)
      if stage == .behindEntries {
        let small = Step.append(term: 1, sizes: [100])
        _ = log.append(try #require(small.slice(from: model.next)), completion: .ignored)
        model = model.after(small)
      }
      log.purge(through: purged)
      let large = Step.append(term: 1, sizes: [20_000])
      _ = log.append(try #require(large.slice(from: model.next)), completion: .ignored)
      model = model.after(large)
      disk.syncs.open()
      try await voted
    }
    model = model.after(.vote(2)).after(.purge(through: purged))
    try await open.take(.append(term: 1, sizes: [stage == .done ? 20_000 : 100]), updating: &model)
    await open.store.close()
    let reopened = try await OpenStore.open(disk, segmentSize: 4096, allocation: allocation)
    #expect(try await reopened.readAndClose() == model)
  }

  @Test("A segment that is read while it is purged is not written over")
  func sparesReaders() async throws {
    let disk = GatedFileSystem()
    let open = try await OpenStore.open(
      disk, segmentSize: 4096, allocation: .prewritten, tailSize: 1)
    let model = try await Self.fill(open, from: StoreModel(), count: 30, keeping: nil)
    let log = open.store.log
    let reads = disk.reads.count
    disk.reads.shut()
    async let slices = log.entries(from: 0, through: 9, byteLimit: 1 << 20)
    await disk.reads.arrival(reads + 1)
    try await open.take(
      .purge(through: LogID(term: 1, node: 1, index: 28)), next: model.next, after: model)
    // The first report shows that the purge is durable; what follows it was done when the second
    // write began.
    try await open.take(.vote(2), next: model.next, after: model)
    try await open.take(.vote(3), next: model.next, after: model)
    let names = try disk.simulated.names(in: Self.log)
    #expect(!names.contains("00000000000000000001.log"))
    #expect(!names.contains("00000000000000000001.spare"), "\(names)")
    disk.reads.open()
    #expect(try await slices.flatMap(StoreModel.items) == Array(model.entries[...9]))
    await open.store.close()
  }

  @Test("A start reads the newest file, and of the others what they say of themselves")
  func startsQuickly() async throws {
    let (disk, model) = try await OpenStore.disk(
      after: Self.longLog, segmentSize: 8192, allocation: .prewritten)
    let segments = try disk.dataNames(in: Self.log).count
    #expect(segments > 20)
    let counted = CountedFileSystem(base: disk)
    let again = try await OpenStore.open(counted, segmentSize: 8192, allocation: .prewritten)
    #expect(again.loaded.last == model.last)
    // For each older file: the header, and the index with some bytes that follow it.
    #expect(counted.read < 2 * 8192 + segments * 1024, "\(counted.read) bytes")
    #expect(try await again.contents() == model)
    await again.store.close()
  }

  @Test("A node learns from the indexes who wrote what, and reads no more than it must")
  func outlinesQuickly() async throws {
    let (disk, model) = try await OpenStore.disk(
      after: Self.longLog, segmentSize: 8192, allocation: .prewritten)
    let segments = try disk.dataNames(in: Self.log).count
    let counted = CountedFileSystem(base: disk)
    let again = try await OpenStore.open(counted, segmentSize: 8192, allocation: .prewritten)
    let last = try #require(model.last)
    let before = counted.read
    let outline = try await again.store.log.outline(from: 0, through: last.index)
    // For each older file the index with some bytes that follow it, and a stretch of the newest.
    #expect(
      counted.read - before < segments * 3072 + 4 * 8192, "\(counted.read - before)")
    #expect(outline.stretches.map(\.last) == [last.index])
    #expect(outline.stretches.map(\.leader) == [last.leader])
    #expect(outline.kinds == [.command])
    await again.store.close()
  }

  @Test("The outline of a log of the first version is that of its entries")
  func outlinesFirstVersion() async throws {
    let disk = try FixtureTests.disk("version-1")
    let open = try await OpenStore.open(disk, segmentSize: 700)
    let entries = FixtureTests.model.entries.map(\.logID)
    let first = try #require(entries.first)
    let last = try #require(entries.last)
    let outline = try await open.store.log.outline(from: first.index, through: last.index)
    let found = outline.stretches.flatMap { stretch in
      (stretch.first.rawValue...stretch.last.rawValue).map {
        LogID(leader: stretch.leader, index: LogIndex($0))
      }
    }
    #expect(found == entries)
    await open.store.close()
  }

  @Test("Entries are found in long files too, wherever they were cut off and written anew")
  func findsEntries() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    var model = StoreModel()
    var random = SystemRandomNumberGenerator()
    let seed = random.next()
    var generator = SmallRandom(state: seed)
    let open = try await OpenStore.open(
      disk, segmentSize: 1 << 20, allocation: .prewritten, tailSize: 1)
    for round in 1...400 {
      if round % 3 == 0, let last = model.last?.index.rawValue {
        try await open.take(
          .truncate(after: LogIndex(last - min(last, generator.next(below: 12)))), updating: &model)
      }
      let sizes = (0...generator.next(below: 6)).map { _ in Int(generator.next(below: 2500)) }
      try await open.take(.append(term: UInt64(round), sizes: sizes), updating: &model)
    }
    try await self.expectReads(open, model, &generator, seed)
    await open.store.close()
    #expect(try disk.names(in: Self.log).count >= 2)
    let again = try await OpenStore.open(disk, segmentSize: 1 << 20, tailSize: 1)
    try await self.expectReads(again, model, &generator, seed)
    #expect(try await again.contents() == model)
    await again.store.close()
  }

  private func expectReads(
    _ open: OpenStore, _ model: StoreModel, _ random: inout SmallRandom, _ seed: UInt64
  ) async throws {
    for _ in 0..<200 {
      let first = Int(random.next(below: UInt64(model.entries.count)))
      let last = min(model.entries.count - 1, first + Int(random.next(below: 60)))
      let limit = Int(random.next(below: 30_000))
      let found = try await open.store.log.entries(
        from: LogIndex(UInt64(first)), through: LogIndex(UInt64(last)), byteLimit: limit
      ).flatMap(StoreModel.items)
      #expect(!found.isEmpty && found.count <= last - first + 1, "seed \(seed)")
      #expect(found == Array(model.entries[first..<(first + found.count)]), "seed \(seed)")
      let size = found.reduce(0) { $0 + $1.payload.count }
      #expect(size <= limit || found.count == 1, "seed \(seed)")
    }
  }

  @Test("A full disk is found before anything of a write is on it")
  func findsFullDiskEarly() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let open = try await OpenStore.open(disk, segmentSize: 4096, allocation: .prewritten)
    var model = StoreModel()
    // That leaves room for the stripes behind the records of one file, but not of two.
    disk.capacity = 34_000
    var failure: StorageError?
    for _ in 0..<60 {
      let step = Step.append(term: 1, sizes: [300])
      do throws(StorageError) {
        try await open.take(step, updating: &model)
      } catch {
        failure = error
        break
      }
    }
    #expect(failure?.kind == .full)
    #expect(model.entries.count >= 5)
    await open.store.close()
    disk.crash(.keepAll)
    disk.capacity = nil
    let again = try await OpenStore.open(disk, segmentSize: 4096, allocation: .prewritten)
    #expect(try await again.contents() == model)
    let step = Step.append(term: 1, sizes: [300])
    try await again.take(step, next: model.next, after: model)
    await again.store.close()
  }
}
