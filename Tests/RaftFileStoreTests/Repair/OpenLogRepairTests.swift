import Raft
import RaftCodec
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

@Suite("Faults of a log that is open", .longRun)
struct OpenLogRepairTests {
  private static let steps: [Step] =
    [.vote(1)] + Array(repeating: .append(term: 1, sizes: [50, 30]), count: 12)

  @Test("After a failed purge, the entries can still be read for a peer", arguments: [false, true])
  func failedPurge(isShared: Bool) async throws {
    let (disk, model) = try await RepairRun.disk(
      after: [
        .vote(1), .append(term: 1, sizes: [5, 3]),
      ], isShared: isShared)
    let run = try await RepairRun(disk, isShared: isShared)
    let purge = Step.purge(through: model.entries[0].logID)
    disk.failNext(.write, with: .ioError)
    await #expect(throws: StorageError.self) { try await run.take([purge], after: model) }
    #expect(try await run.check(model.after(purge)) == [])
    await run.close()
  }

  @Test(
    "A shared log removes a segment with a corrupt header", arguments: [2, 14, 22] as [LogIndex])
  func headers(index: LogIndex) async throws {
    let (disk, model) = try await RepairRun.disk(after: Self.steps, isShared: true)
    let run = try await RepairRun(disk, isShared: true)
    let path = try #require(try disk.records().last { (try? $1.entryRun().first) == index }).path
    try disk.change(0..<150, ofEntry: index)
    try await run.repair(model)
    // Each call waits for one batch.
    for _ in 0..<20 { try await run.log.repair(with: []) }
    #expect(try run.findings == ["gap"] && !disk.segments().contains(path))
    try await RepairRun.expectIntact(disk, model, isShared: true)
    await run.close()
  }

  @Test(
    "Scrubbing finds a lost sector in the segment that is being written",
    arguments: [false, true], [0, 12, 22] as [LogIndex])
  func currentSegment(isShared: Bool, index: LogIndex) async throws {
    let (disk, model) = try await RepairRun.disk(
      after: Self.steps, isShared: isShared, segmentSize: 1 << 16)
    let run = try await RepairRun(disk, isShared: isShared, segmentSize: 1 << 16, scrubs: true)
    let (path, record) = try #require(
      try disk.records().last { (try? $1.entryRun().first) == index })
    #expect(try disk.segments() == [path])
    let start = record.header.offset / 512 * 512
    try disk.change(start..<(start + 512), in: path, to: 0)
    #expect(await run.nextFinding() == "gap")
    try await run.repair(model)
    let later = try await run.take(Array(Self.steps.dropFirst()), after: model)
    try await RepairRun.expectIntact(disk, later, isShared: isShared)
    await run.close()
  }

  @Test("A segment is still written after scrubbing has read it", arguments: [false, true])
  func writesAfterScrubbing(isShared: Bool) async throws {
    var (disk, model) = try await RepairRun.disk(
      after: Self.steps, isShared: isShared, segmentSize: 1 << 16)
    let run = try await RepairRun(disk, isShared: isShared, segmentSize: 1 << 16, scrubs: true)
    for index: LogIndex in [22, 2] {
      try disk.change(ofEntry: index)
      #expect(await run.nextFinding() == "gap")
      try await run.repair(model)
      model = try await run.take(Array(Self.steps.dropFirst()), after: model)
    }
    #expect(try run.findings == ["gap", "gap"] && disk.segments().count == 1)
    try await RepairRun.expectIntact(disk, model, isShared: isShared)
    await run.close()
  }

  @Test(
    "Scrubbing restores the header of each segment, also twice in a row", arguments: [false, true])
  func segmentHeaders(isShared: Bool) async throws {
    let (disk, model) = try await RepairRun.disk(after: Self.steps, isShared: isShared)
    let run = try await RepairRun(disk, isShared: isShared, scrubs: true)
    let (messages, continuation) = AsyncStream.makeStream(of: String.self)
    run.shared?.observe(requests: { _, _ in }, corruption: { continuation.yield($0.message) })
    #expect(try disk.segments().count > 1)
    for path in try disk.segments().flatMap({ [$0, $0] }) {
      try disk.change(20..<28, in: path)
      if isShared {
        #expect(await messages.first { $0.hasSuffix("restored") }?.hasPrefix(path) == true)
      } else {
        #expect(await run.nextFinding() == "corrected")
      }
      try await RepairRun.expectIntact(disk, model, isShared: isShared)
    }
    await run.close()
  }

  @Test("A rewrite that fails does not report the segments that it has removed as missing")
  func failedRewrite() async throws {
    let (disk, model) = try await RepairRun.disk(
      after: Self.steps.prefix(4) + [.append(term: 1, sizes: [400])], isShared: false)
    try disk.change(0..<300, ofEntry: 2)
    for step in 0... {
      let copy: SimulatedFileSystem = disk.copy()
      let run = try await RepairRun(copy, isShared: false)
      _ = try? await run.log.entries(from: 2, through: 2, byteLimit: 0)
      let operation: Int = copy.operationCount + step
      copy.fail(operation: operation, with: .ioError)
      do throws(StorageError) {
        _ = try await run.log.repair(with: model.entries.map(\.slice))
      } catch {
        #expect(error.kind != .missing, "step \(step): \(error)")
      }
      let isReached: Bool = copy.operationCount > operation
      await run.close()
      guard isReached else { return #expect(step > 3) }
    }
  }
}
