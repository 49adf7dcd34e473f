import Raft
import RaftCodec
import RaftFileStore
import RaftStoreTesting
import TestPace
import Testing

@Suite("Corrupt headers in a shared log that is open", .longRun)
struct SharedRepairTests {
  @Test(
    "Their segment is removed, so the next start succeeds", arguments: [2, 14, 22] as [LogIndex])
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
