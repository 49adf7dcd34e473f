import Raft
import RaftCodec
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

@Suite("Corruption is corrected, or becomes a gap that peers fill", .longRun)
struct LogRepairTests {
  /// Records of two entries each, 200 bytes long.
  private static func steps(_ count: Int, term: UInt64 = 1) -> [Step] {
    [.vote(term)] + Array(repeating: .append(term: term, sizes: [50, 30]), count: count)
  }

  @Test("Any changed byte is repaired, at the start or in a read", arguments: [false, true])
  func changedByte(isShared: Bool) async throws {
    let (disk, model) = try await RepairRun.disk(after: FixtureTests.steps, isShared: isShared)
    var positions: [(String, Int)] = []
    let isWhole = CrashScale.count(part: 0, whole: 1) == 1
    for path in try disk.segments() + ["/data/node/IDENTITY"] {
      let size = path.hasSuffix(".log") ? SegmentHeader.size : 64
      positions += (isWhole ? Array(0..<size) : [4, size - 1]).map { (path, $0) }
    }
    for (path, record) in try disk.records().dropLast() {
      let (header, turn) = (record.header, Int(record.header.sequence) * 7)
      let some: [Int] = [turn % 64, 64 + turn % 24, turn % 2 == 0 ? 114 : header.recordLength - 1]
      positions += (0..<header.recordLength).filter { isWhole || some.contains($0) }
        .map { (path, header.offset + $0) }
    }
    CrashScale.report(positions.count, of: "repaired bytes")
    for (number, (path, offset)) in CrashScale.sample(positions.enumerated(), oneIn: 5) {
      for isRunning in isWhole ? [false, true] : [number % 3 == 0] {
        let copy = disk.copy()
        if !isRunning { try copy.change(offset..<(offset + 1), in: path) }
        let run = try await RepairRun(copy, isShared: isShared)
        if isRunning { try copy.change(offset..<(offset + 1), in: path) }
        try await run.repair(model)
        #expect(run.messages.count <= 1 && run.messages.allSatisfy { $0.contains(path) })
        if !run.findings.isEmpty {
          try await RepairRun.expectIntact(copy, model, isShared: isShared)
        }
        await run.close()
      }
    }
  }

  // tigerbeetle/tigerbeetle#645, cockroachdb/pebble#453, unistore#567
  @Test(
    "A gap is not taken for the end, and survives writes and restarts",
    arguments: [false, true], [0, 14, 16] as [LogIndex])
  func survives(isShared: Bool, index: LogIndex) async throws {
    var (disk, model) = try await RepairRun.disk(after: Self.steps(9), isShared: isShared)
    try disk.change(125..<140, ofEntry: index)
    for _ in 0..<2 {
      let run = try await RepairRun(disk, isShared: isShared)
      #expect(try await run.check(model).map(\.logID.index) == [index, index.next])
      try await run.log.repair(with: [Step.append(term: 2, sizes: [50, 30]).slice(from: index)!])
      model = try await run.take(Self.steps(4), after: model)
      #expect(run.findings == ["gap"] && run.log.gaps.count == 1)
      disk = disk.copy()
      await run.close()
    }
  }

  // malachite#1434
  @Test("A torn write is cut off, also behind a gap", arguments: [false, true])
  func torn(isShared: Bool) async throws {
    let (disk, model) = try await RepairRun.disk(after: Self.steps(3), isShared: isShared)
    let first = try await RepairRun(disk, isShared: isShared)
    let note = try disk.readFile(at: OpenStore.directory + "/SYNCED")
    _ = try await first.take([.append(term: 1, sizes: [50])], after: model)
    for offset in [10, 70, 125] {
      let copy = disk.copy()
      // The sync of a torn write has not returned.
      try copy.replaceFile(at: OpenStore.directory + "/SYNCED", with: note)
      try copy.change(offset..<(offset + 1), ofEntry: 6)
      try copy.change(ofEntry: 2)
      let run = try await RepairRun(copy, isShared: isShared)
      try await run.repair(model)
      #expect(run.findings == ["gap"])
      await run.close()
    }
    await first.close()
  }

  @Test("A last write that was synced is never taken for a torn one", arguments: [false, true])
  func syncedEnd(isShared: Bool) async throws {
    let (disk, before) = try await RepairRun.disk(after: Self.steps(3), isShared: isShared)
    let first = try await RepairRun(disk, isShared: isShared)
    let model = try await first.take([.append(term: 1, sizes: [50])], after: before)
    let (changed, lost) = (disk.copy(), disk.copy())
    let (path, last) = try #require(try disk.records().last)
    await first.close()
    try changed.change(ofEntry: 6)
    let run = try await RepairRun(changed, isShared: isShared)
    try await run.repair(model)
    #expect(run.findings == ["gap"])
    await run.close()
    try lost.change(0..<100, ofEntry: 6)
    let error = await #expect(throws: StorageError.self) {
      try await RepairRun(lost, isShared: isShared)
    }
    #expect(error?.kind == .corrupted && error?.message.contains("were synced up to") == true)
    if !isShared {
      // An examination for a recovery must neither miss the loss nor hide it.
      let view = try FileStoreView.open(directory: OpenStore.directory, fileSystem: lost)
      #expect(view.log.damage.count == 1)
      view.close()
      let store = try await FileStore.open(
        directory: OpenStore.directory, node: 7, fileSystem: lost)
      await #expect(throws: StorageError.self) { try await store.log.load() }
      await store.close()
    }

    let note = try lost.readFile(at: OpenStore.directory + "/SYNCED")
    let fields: [UInt8] =
      try withUnsafeBytes(of: (last.header.end.offset - 1).littleEndian) { [UInt8]($0) }
      + lost.readFile(at: path)[24..<32]
    let checksum = CRC32C.checksum(of: fields).littleEndian
    #expect(note == fields + withUnsafeBytes(of: checksum) { [UInt8]($0) })
  }

  // etcd-io/etcd#6515
  @Test(
    "A sector of zeros or garbage becomes a gap, also over an index",
    arguments: [0, nil] as [UInt8?])
  func sectors(value: UInt8?) async throws {
    let (disk, model) = try await RepairRun.disk(
      after: Self.steps(25) + Self.steps(72, term: 2), segmentSize: 11_000)
    for (segment, start) in [(0, 4096), (0, 8192), (1, 4096)] {
      let copy = disk.copy()
      try copy.change(start..<(start + 4096), in: copy.segments()[segment], to: value)
      let run = try await RepairRun(copy)
      try await run.repair(model)
      #expect(Set(run.findings) == ["gap"])
      try await RepairRun.expectIntact(copy, run.take(Self.steps(1, term: 3), after: model))
      await run.close()
    }
  }

  @Test("A hole that may hide a vote, another leader or the end is an error", arguments: 0..<4)
  func uncertain(variant: Int) async throws {
    let steps: [[Step]] = [
      Self.steps(3), Self.steps(1) + Self.steps(2, term: 2) + [.vote(2)],
      Self.steps(2) + [.vote(1)], Self.steps(2) + [.vote(1)],
    ]
    let (disk, _) = try await RepairRun.disk(after: steps[variant])
    try disk.change(variant == 3 ? 72..<74 : 0..<8, ofEntry: 2)
    let error = await #expect(throws: StorageError.self) { try await RepairRun(disk) }
    #expect(error?.kind == .corrupted)
  }

  @Test("Wide corruption of any history is an error or an exact gap")
  func histories() async throws {
    var random = SmallRandom(state: 52)
    var repairedCount = 0
    for seed in 0..<CrashScale.count(part: 2, whole: 150) {
      let (disk, model) = try await RepairRun.disk(
        after: RandomSteps.draw(40, seed: UInt64(seed)), segmentSize: seed % 2 == 0 ? 3000 : 1 << 20
      )
      let records = try disk.records()
      for _ in 0..<15 {
        let (path, record) = records[Int(random.next(below: UInt64(records.count - 1)))]
        let start =
          record.header.offset + Int(random.next(below: UInt64(record.header.recordLength)))
        let limit = path == records.last!.path ? records.last!.record.header.offset : .max
        let copy = disk.copy()
        try copy.change(start..<min(limit, start + 2 << Int(random.next(below: 9))), in: path)
        guard let run = try? await RepairRun(copy) else { continue }
        // The last purge may be lost, as in a crash.
        if let purged = model.purged, run.loaded.purged != purged {
          _ = try await run.take([.purge(through: purged)], after: model)
        }
        try await run.repair(model)
        try await RepairRun.expectIntact(copy, model)
        repairedCount += run.findings.count
        await run.close()
      }
    }
    #expect(repairedCount > 0)
    CrashScale.report(repairedCount, of: "repairs of wide corruption")
  }

  @Test("A purge in a hole is known from its repetition")
  func lostPurge() async throws {
    let purge = Step.purge(through: LogID(term: 1, node: 1, index: 27))
    let (disk, model) = try await RepairRun.disk(
      after: Self.steps(15) + [purge] + Self.steps(6), segmentSize: 3000)
    #expect(try disk.segments().count == 1)
    try disk.change(200..<210, ofEntry: 28)
    let run = try await RepairRun(disk)
    #expect(try await run.check(model) == [] && run.findings == ["corrected"])
    await run.close()
  }

  @Test("A read that meets a hole without entries repairs it")
  func withoutEntries() async throws {
    let (disk, model) = try await RepairRun.disk(after: Self.steps(1) + Self.steps(1, term: 2))
    let run = try await RepairRun(disk)
    try disk.change(200..<210, ofEntry: 0)
    #expect(try await run.check(model) == [] && run.findings == ["corrected"])
    try await RepairRun.expectIntact(disk, model)
    await run.close()
  }

  @Test("A corrupt index is written again from the records")
  func index() async throws {
    let (disk, _) = try await RepairRun.disk(after: Self.steps(9))
    let (path, record) = try #require(try disk.records().first { $1.kind == .index })
    let original = try disk.readFile(at: path)
    try disk.change((record.header.offset + 64)..<record.header.end.offset, in: path)
    let run = try await RepairRun(disk)
    #expect(try disk.readFile(at: path) == original && run.findings == ["corrected"])
    await run.close()
  }

  @Test("A membership that was in a gap is in the index of its segment")
  func membership() async throws {
    let (disk, _) = try await RepairRun.disk(after: Self.steps(1))
    var run = try await RepairRun(disk)
    let entry = EntrySlice(
      EntryChunk(
        emptyPayloads: EntryRun(
          leader: LeaderID(term: 1, node: 1), first: 2, count: 1, byteCount: 0, kind: .membership,
          timestamp: .epoch, membership: try Membership(voters: [Member(id: 1, address: "")]))))
    _ = run.log.append(entry, completion: .ignored)
    await run.close()
    try disk.change(ofEntry: 2)
    run = try await RepairRun(disk)
    let model = try await run.take(Self.steps(8), after: StoreModel(purged: entry.lastLogID))
    await #expect(throws: StorageError.self) { try await run.log.outline(from: 0, through: 18) }
    try await run.log.repair(with: [entry])
    _ = try await run.take(Self.steps(1), after: model)
    #expect(try disk.segments().map { $0.suffix(5) } == ["1.log", "2.log"])
    #expect(
      try await run.log.outline(from: 0, through: 18).memberships.map(\.logID) == [entry.lastLogID])
    await run.close()
  }

  // tigerbeetle/tigerbeetle#2653
  @Test(
    "After a crash or a failure at any operation of a repair, it can be repeated",
    arguments: [(false, 9..<10), (false, 125..<140), (false, 0..<300), (true, 125..<140)])
  func crashes(isShared: Bool, range: Range<Int>) async throws {
    let (disk, model) = try await RepairRun.disk(
      after: Self.steps(3) + [.append(term: 1, sizes: [400])], isShared: isShared)
    func attempt(_ prepare: (SimulatedFileSystem) -> Void) async throws -> SimulatedFileSystem {
      let copy = disk.copy()
      try copy.change(range, ofEntry: 2)
      let run = try await RepairRun(copy, isShared: isShared)
      prepare(copy)
      _ = try? await run.log.entries(from: 2, through: 2, byteLimit: 0)
      if (try? await run.log.repair(with: model.entries.map(\.slice))) != nil {
        try await RepairRun.expectIntact(copy, model, isShared: isShared)
      }
      await run.close()
      return copy
    }
    let copies = Copies()
    _ = try await attempt { $0.observeOperations(copies.take) }
    #expect(copies.all.count >= 2)
    for (number, before) in copies.all.sampled(oneIn: 7) {
      let failed = try await attempt { $0.fail(operation: number, with: .ioError) }
      let remains: [(SimulatedFileSystem, CrashMode)] = [
        (before.copy(), .dropUnsynced), (before.copy(), .sectors(seed: UInt64(number))),
        (before, .keepAll), (failed, .keepAll),
      ]
      for (copy, mode) in remains {
        for mode in mode == .keepAll ? [mode, .dropUnsynced] : [mode] {
          copy.crash(mode)
          let run = try await RepairRun(copy, isShared: isShared)
          try await run.repair(model)
          await run.close()
        }
      }
    }
  }

  @Test(
    "A gap may be truncated or purged, also in part", arguments: [false, true],
    [Step.truncate(after: 1), .truncate(after: 2)]
      + ([2, 3, 50] as [LogIndex]).map { Step.purge(through: LogID(term: 1, node: 1, index: $0)) })
  func removed(isShared: Bool, step: Step) async throws {
    let (disk, before) = try await RepairRun.disk(after: Self.steps(3), isShared: isShared)
    try disk.change(ofEntry: 2)
    let run = try await RepairRun(disk, isShared: isShared)
    let model = try await run.take([step], after: before)
    try await run.repair(model)
    try await RepairRun.expectIntact(disk, model, isShared: isShared)
    await run.close()
  }

  @Test("A full disk or a further gap leaves the old log usable")
  func obstacles() async throws {
    let (disk, model) = try await RepairRun.disk(after: Self.steps(14))
    try disk.change(ofEntry: 12)
    try disk.change(0..<8, ofEntry: 2)
    let (run, entries) = (try await RepairRun(disk), model.entries.map(\.slice))
    _ = try? await run.log.entries(from: 2, through: 2, byteLimit: 0)
    disk.capacity = 6000
    #expect(
      await #expect(throws: StorageError.self) { try await run.log.repair(with: entries) }?.kind
        == .full)
    disk.capacity = nil
    disk.failNext(.write, with: .noSpace)
    await #expect(throws: StorageError.self) { try await run.log.repair(with: []) }
    try await run.log.repair(with: [])
    #expect(run.log.gaps.map(\.first) == [12])
    try await run.repair(model)
    try await RepairRun.expectIntact(disk, model)
    await run.close()
  }

  @Test("Writes that arrive while the log is copied take effect after it")
  func concurrent() async throws {
    let (disk, before) = try await RepairRun.disk(after: Self.steps(9))
    try disk.change(0..<8, ofEntry: 2)
    let run = try await RepairRun(disk)
    let lost = try await run.check(before)
    let (append, first) = (Step.append(term: 2, sizes: [7]), disk.operationCount + 2)
    disk.observeOperations { [log = run.log] number, _ in
      guard number == first else { return }
      log.truncate(after: before.entries[8].logID)
      _ = log.append(append.slice(from: 9)!, completion: .ignored)
      log.purge(through: before.entries[0].logID)
    }
    try await run.log.repair(with: lost.map(\.slice))
    let model = before.after(.truncate(after: 8)).after(append).after(
      .purge(through: before.entries[0].logID))
    try await run.log.repair(with: [])
    #expect(try await run.check(model) == [])
    try await RepairRun.expectIntact(disk, model)
    await run.close()
    disk.crash(.keepAll)
  }

  @Test(
    "The scrubber finds gaps and snapshots, and nothing that is repaired", arguments: [false, true])
  func scrubbing(isShared: Bool) async throws {
    let (disk, model) = try await RepairRun.disk(after: Self.steps(9), isShared: isShared)
    var run = try await RepairRun(disk, isShared: isShared, scrubs: true)
    try disk.change(70..<140, ofEntry: 2)
    #expect(await run.nextFinding() == "gap")
    #expect((run.log as? FileLogStore)?.damage.count ?? 1 == 1)
    try await run.repair(model)
    await run.close()
    run = try await RepairRun(disk, isShared: isShared, scrubs: true)
    let writer = try await run.snapshots.begin(
      SnapshotMeta(lastLogID: model.last!, membership: .none))
    try await writer.write(Step.content(model.last!))
    _ = try await writer.commit()
    let directory = run.shared?.groups[0].directory ?? "/data/node/snapshots"
    try disk.change(500..<501, in: directory + "/00000000000000000001.snapshot")
    #expect(await run.nextFinding() == "snapshot")
    try await run.log.repair(with: [])
    #expect(run.findings == ["snapshot"])
    await run.close()
  }

  @Test("Entries that are still in memory need no peer")
  func cached() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let run = try await RepairRun(disk, scrubs: true, tailSize: 1 << 20)
    let model = try await run.take(Self.steps(9), after: StoreModel())
    try disk.change(ofEntry: 2)
    #expect(await run.nextFinding() == "corrected")
    while (run.log as? FileLogStore)?.damage != [] { try await run.log.repair(with: []) }
    try await RepairRun.expectIntact(disk, model)
    await run.close()
  }

  @Test("Compaction moves a gap and frees its segment, safely under a crash at any operation")
  func compaction() async throws {
    let (disk, model) = try await RepairRun.disk(after: Self.steps(3), isShared: true)
    let (shared, copies) = (try await SharedRun(on: disk, sizeMax: 2048), Copies())
    try await shared.create(2)
    try disk.change(ofEntry: 2, keepingParityAway: true)
    disk.observeOperations(copies.take)
    // Until the segment that the gap has moved to is gone too.
    func isCompacted() throws -> Bool { try disk.segments()[0].suffix(6) > "04.log" }
    for _ in 0..<40 where try !isCompacted() { try await shared.churn(1, in: 2) }
    await shared.store.close()
    #expect(try isCompacted())
    // It loads only groups that are not corrupt, and allows no repairs.
    let error = await #expect(throws: StorageError.self) { try await SharedRun(on: disk.copy()) }
    #expect(error?.kind == .corrupted)
    for (number, copy) in copies.all.sampled(oneIn: 7) {
      copy.crash(number % 2 == 0 ? .keepAll : .sectors(seed: UInt64(number)))
      for path in try copy.segments() { try copy.removeParity(of: path) }
      let run = try await RepairRun(copy, isShared: true)
      #expect(try await run.check(model).map(\.logID.index) == [2, 3])
      await run.close()
    }
    disk.crash(.dropUnsynced)
    let run = try await RepairRun(disk, isShared: true)
    try await run.repair(model)
    await run.close()
  }
}
