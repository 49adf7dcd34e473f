import RaftFileStore
import RaftMemoryStore
import RaftStoreTesting
import Testing

@testable import Raft

@Suite("The log on a disk that keeps room for a large snapshot")
struct LowDiskTests {
  @Test("A segment can be purged before it has taken the room of the next snapshot")
  func segmentEndsEarly() async throws {
    let reserveSize: Int = 4 << 20
    let snapshotSize: Int = 128 << 20
    let disk = SimulatedFileSystem(capacity: snapshotSize + reserveSize, journal: .nothing)
    let open: OpenStore = try await OpenStore.open(
      disk, segmentSize: 48 << 20, reserveSize: reserveSize)
    let ledger: DiskLedger = open.store.log.disk
    let claim = DiskClaim(on: ledger)
    claim.keep(for: DiskLedger.NextSnapshot(size: snapshotSize))
    var model = StoreModel()
    for _ in 0..<24 { try await open.take(.append(term: 1, sizes: [64 << 10]), updating: &model) }
    open.store.log.measureSpace()
    // The second vote is written after the measurement, on the same thread.
    try await open.take(.vote(2), updating: &model)
    try await open.take(.vote(3), updating: &model)
    #expect(ledger.isLow && ledger.measurements.purgeTarget != nil)
    await open.store.close()
  }
}
