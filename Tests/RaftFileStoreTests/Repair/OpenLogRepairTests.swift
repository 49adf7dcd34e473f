import Raft
import RaftCodec
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

@Suite("Faults of a log that is open", .longRun)
struct OpenLogRepairTests {
  @Test("After a failed purge, the entries can still be read for a peer")
  func failedPurge() async throws {
    let (disk, model) = try await RepairRun.disk(after: [
      .vote(1), .append(term: 1, sizes: [5, 3]),
    ])
    let run = try await RepairRun(disk)
    let purge = Step.purge(through: model.entries[0].logID)
    disk.failNext(.write, with: .ioError)
    await #expect(throws: StorageError.self) { try await run.take([purge], after: model) }
    #expect(try await run.check(model.after(purge)) == [])
    await run.close()
  }

  @Test(
    "A shared log removes a segment with a corrupt header", arguments: [2, 14, 22] as [LogIndex])
  func headers(index: LogIndex) async throws {
    let steps: [Step] = [.vote(1)] + Array(repeating: .append(term: 1, sizes: [50, 30]), count: 12)
    let (disk, model) = try await RepairRun.disk(after: steps, isShared: true)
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
}
