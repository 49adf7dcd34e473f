import Raft
import RaftCodec
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

@Suite("A lost block is restored from parity, and never passes for the end of the log", .longRun)
struct ParityTests {
  enum Loss: CaseIterable {
    case zeros, garbage, unreadable

    func apply(toBlock number: Int, of path: String, on disk: SimulatedFileSystem) throws {
      guard self != .unreadable else { return try disk.failReads(ofBlock: number, in: path) }
      let file = try disk.open(path, .readWrite)
      defer { file.close() }
      let count = min(4096, try file.size() - number * 4096)
      try file.write(
        (0..<count).map { self == .zeros ? 0 : UInt8(truncatingIfNeeded: $0 * 37 + 11) },
        at: number * 4096)
      try file.sync()
    }
  }

  /// Votes, leaders and truncations that the neighbours of a hole would not show, over two segments.
  private static let steps: [Step] =
    [.adopt(ClusterID(high: 1, low: 2))]
    + (1...8).flatMap { (term: UInt64) -> [Step] in
      [
        .vote(term), .append(term: term, sizes: [900, 40, 7]),
        .truncate(after: LogIndex(3 * term - 2)), .append(term: term, sizes: [1200]),
      ]
    }

  private static func blocks(of path: String, on disk: SimulatedFileSystem) throws -> Range<Int> {
    0..<((try disk.status(of: path)?.size ?? 0) + 4095) / 4096
  }

  private static func files(in path: String, on disk: SimulatedFileSystem) throws -> [String] {
    guard try disk.status(of: path)?.kind == .directory else { return [path] }
    return try disk.names(in: path).flatMap { try self.files(in: "\(path)/\($0)", on: disk) }
  }

  @Test(
    "Any block of any file is restored at a start, after a stop and after a power cut",
    arguments: [false, true], Loss.allCases)
  func anyBlock(isShared: Bool, loss: Loss) async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let first = try await RepairRun(disk, isShared: isShared, segmentSize: 13_000)
    let model = try await first.take(Self.steps, after: StoreModel())
    let cut = disk.copy()
    cut.crash(.dropUnsynced)
    await first.close()
    #expect(try disk.segments().count > 1)
    for left in [disk, cut] {
      for path in try Self.files(in: OpenStore.directory, on: left) {
        for block in try Self.blocks(of: path, on: left).sampled(oneIn: 5) {
          let copy = left.copy()
          try loss.apply(toBlock: block, of: path, on: copy)
          let run = try await RepairRun(copy, isShared: isShared, segmentSize: 13_000)
          #expect(try await run.check(model) == [], "block \(block) of \(path)")
          #expect(run.loaded.vote == model.vote && run.loaded.cluster == model.cluster)
          let later = try await run.take([.append(term: 8, sizes: [5000])], after: model)
          await run.close()
          try await RepairRun.expectIntact(copy, later, isShared: isShared)
        }
      }
    }
  }

  @Test(
    "A running log restores a block of each stripe of a long segment", arguments: [false, true],
    Loss.allCases)
  func whileRunning(isShared: Bool, loss: Loss) async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let run = try await RepairRun(disk, isShared: isShared, segmentSize: 1 << 20)
    let model = try await run.take(
      [.vote(1)] + Array(repeating: .append(term: 1, sizes: [70_000]), count: 9),
      after: StoreModel())
    for block in [3, 100] {
      try loss.apply(toBlock: block, of: disk.segments()[0], on: disk)
      #expect(try await run.check(model) == [])
    }
    #expect(!run.findings.contains("gap"))
    await run.close()
    try await RepairRun.expectIntact(disk, model, isShared: isShared)
  }

  @Test("A corrupt stripe does not hide the later ones")
  func corruptStripe() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let run = try await RepairRun(disk, segmentSize: 1 << 20)
    let model = try await run.take(
      [.vote(1)] + Array(repeating: .append(term: 1, sizes: [70_000]), count: 9),
      after: StoreModel())
    try Loss.garbage.apply(toBlock: 0, of: disk.segments()[0] + ".parity", on: disk)
    try Loss.garbage.apply(toBlock: 100, of: disk.segments()[0], on: disk)
    #expect(try await run.check(model) == [] && !run.findings.contains("gap"))
    await run.close()
  }

  @Test("After a power cut, unreadable records without their stripe are no torn write")
  func recordsAndStripe() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let run = try await RepairRun(disk, segmentSize: 1 << 20)
    _ = try await run.take([.vote(1), .append(term: 1, sizes: [4500])], after: StoreModel())
    let cut = disk.copy()
    cut.crash(.dropUnsynced)
    await run.close()
    let path = try cut.segments()[0]
    for block in try Self.blocks(of: path, on: cut).dropFirst() {
      try (block == 1 ? Loss.unreadable : .zeros).apply(toBlock: block, of: path, on: cut)
    }
    await #expect(throws: StorageError.self) { try await RepairRun(cut, segmentSize: 1 << 20) }
  }

  // nats-io/nats-server#7556
  @Test("A missing directory of snapshots is made again", arguments: [false, true], [false, true])
  func missingDirectory(isShared: Bool, restarts: Bool) async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    var run = try await RepairRun(disk, isShared: isShared)
    let model = try await run.take([.vote(1), .append(term: 1, sizes: [1])], after: StoreModel())
    try disk.removeDirectory("/data/node/snapshots")
    if restarts {
      await run.close()
      run = try await RepairRun(disk, isShared: isShared)
    }
    let meta = SnapshotMeta(lastLogID: try #require(model.last), membership: .none)
    _ = try await run.snapshots.begin(meta).commit()
    #expect(try await run.snapshots.latest()?.meta.lastLogID == model.last)
    await run.close()
  }

  @Test("Any block of a snapshot is restored when it is read", arguments: Loss.allCases)
  func snapshots(loss: Loss) async throws {
    let (disk, model) = try await RepairRun.disk(after: [.vote(1), .append(term: 1, sizes: [1])])
    let content = (0..<300_000).map { UInt8(truncatingIfNeeded: $0 % 251) }
    let first = try await RepairRun(disk)
    let writer = try await first.snapshots.begin(
      SnapshotMeta(lastLogID: try #require(model.last), membership: .none))
    try await writer.write(content)
    _ = try await writer.commit()
    await first.close()
    disk.crash(.dropUnsynced)
    let path = "/data/node/snapshots/00000000000000000001.snapshot"
    for block in [0, 1, 64, try Self.blocks(of: path, on: disk).upperBound - 1] {
      let copy = disk.copy()
      try loss.apply(toBlock: block, of: path, on: copy)
      let run = try await RepairRun(copy)
      let reader = try await #require(try await run.snapshots.latest()).read()
      var found: [UInt8] = []
      while let piece = try await reader.next() { found += piece }
      #expect(found == content && run.findings == ["corrected"], "block \(block)")
      #expect(try copy.readFile(at: path) == disk.readFile(at: path))
      await run.close()
    }
  }

  @Test(
    "Without repairs, a power cut at any time and a lost block or end lose nothing silently",
    arguments: [SegmentAllocation.prewritten, .asWritten])
  func endOfLog(allocation: SegmentAllocation) async throws {
    let (disk, copies) = (SimulatedFileSystem(journal: .nothing), Copies())
    let open = try await OpenStore.open(disk, segmentSize: 40_000, allocation: allocation)
    disk.observeOperations(copies.take)
    var (model, acknowledged) = (StoreModel(), [(operation: 0, count: 0)])
    // The large one would overwrite the stripe of the batch before it.
    for size in [3000, 700, 600, 16_000, 10] {
      try await open.take(.append(term: 1, sizes: [size]), updating: &model)
      acknowledged.append((disk.operationCount, model.entries.count))
    }
    let crashes = copies.all + [(disk.operationCount + 1, disk.copy())]
    await open.store.close()
    var (restoredCount, rejectedCount) = (0, 0)
    for (operation, left) in crashes {
      let count = try #require(acknowledged.last { $0.operation < operation }).count
      left.crash(operation % 2 == 0 ? .dropUnsynced : .sectors(seed: UInt64(operation)))
      let intact = try await OpenStore.open(left.copy()).readAndClose()
      #expect(intact.entries.count >= count && model.entries.starts(with: intact.entries))
      let (path, last) = try #require(try left.records().last)
      let end = last.header.end.offset
      for variant in 0..<5 where count > 0 {
        let copy = left.copy()
        if variant < 3 {
          let block = max(0, (end - 1) / 4096 - variant)
          try Loss.zeros.apply(toBlock: block, of: path, on: copy)
        } else {
          try copy.open(path, .readWrite).truncate(to: variant == 3 ? last.header.offset : end - 9)
        }
        do {
          let found = try await OpenStore.open(copy).readAndClose()
          #expect(found.entries.count >= count, "operation \(operation), variant \(variant)")
          #expect(model.entries.starts(with: found.entries))
          restoredCount += 1
        } catch let error as StorageError {
          #expect(error.kind == .corrupted)
          rejectedCount += 1
        }
      }
    }
    #expect(restoredCount > 0 && rejectedCount > 0)
  }

  @Test("More than a block that a complete segment has lost at its end becomes a gap")
  func truncated() async throws {
    let (disk, model) = try await RepairRun.disk(
      after: [.vote(1)] + Array(repeating: .append(term: 1, sizes: [50, 30]), count: 60),
      segmentSize: 11_000)
    try disk.open(disk.segments()[0], .readWrite).truncate(to: 3000)
    let run = try await RepairRun(disk, segmentSize: 11_000)
    try await run.repair(model)
    #expect(run.findings == ["gap"])
    await run.close()
  }

  @Test("The stripe of a torn write never replaces what was written after it")
  func staleStripe() async throws {
    let (disk, before) = try await RepairRun.disk(after: [.vote(1), .append(term: 1, sizes: [9])])
    let path = try disk.segments()[0]
    let torn = disk.copy()
    let run = try await RepairRun(torn)
    _ = try await run.take([.append(term: 1, sizes: [300])], after: before)
    let stripes = Array(try torn.readFile(at: path)[4096...])
    await run.close()
    // Release 0.4.0 cuts the write off, leaves its stripe, and writes something else.
    let later = try await RepairRun(disk)
    let model = try await later.take([.append(term: 1, sizes: [20])], after: before)
    await later.close()
    try disk.removeAllButRecords()
    try disk.open(path, .readWrite).write(stripes, at: 4096)
    let again = try await RepairRun(disk)
    #expect(try await again.check(model) == [] && again.findings == [])
    await again.close()
  }

  @Test("Batches of similar sizes cost one sync each")
  func syncs() async throws {
    let disk = GatedFileSystem()
    let open = try await OpenStore.open(disk, segmentSize: 1 << 24, allocation: .prewritten)
    var model = StoreModel()
    try await open.take(.append(term: 1, sizes: [20_000]), updating: &model)
    let before = disk.syncs.count
    for number in 0..<60 {
      try await open.take(.append(term: 1, sizes: [10_000 + number % 7 * 2000]), updating: &model)
    }
    #expect(disk.syncs.count == before + 60)
    await open.store.close()
  }

  @Test("A stripe has the bytes that FORMATS.md describes")
  func format() throws {
    var (encoder, writer) = (StripeEncoder(start: 4096), ByteWriter())
    encoder.append([UInt8](repeating: 1, count: 4096) + [2, 3])
    encoder.encode(syncedEnd: 5000, salt: 7, into: &writer)
    #expect(
      writer.bytes == [
        0xF5, 0x50, 0x41, 0x52, 0x53, 0xB9, 0x5A, 0x71, 0x00, 0x10, 0x00, 0x00, 0x00, 0x00, 0x00,
        0x00, 0x02, 0x20, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x88, 0x13, 0x00, 0x00, 0x00, 0x00,
        0x00, 0x00, 0x7F, 0x6B, 0x18, 0x42, 0xC8, 0xB4, 0x74, 0xC5, 0x03, 0x02,
      ] + [UInt8](repeating: 1, count: 4094))
    #expect(try Stripe(at: 0, of: writer.bytes, salt: 7).range == 4096..<8194)
    #expect(throws: CodecError.self) { try Stripe(at: 0, of: writer.bytes, salt: 8) }
  }
}
