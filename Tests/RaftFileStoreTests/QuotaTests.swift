import Raft
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftStoreTesting
import Testing

@Suite("A quota that the file system does not show is handled like a full disk")
struct QuotaTests {
  /// A file system that always calls 100 GiB free.
  private struct Blind: ForwardingFileSystem {
    let base: any FileSystem

    func availableBytes(at path: String) throws(FileError) -> Int { 100 << 30 }
  }

  private static let reserveSize: Int = 80_000

  /// Measures the disk as a node does each second, and returns the ledger's free bytes.
  private static func measure(_ open: OpenStore, _ model: inout StoreModel, term: UInt64)
    async throws -> Int
  {
    // The second vote is written after the measurement, on the same thread.
    try await open.take(.vote(term), updating: &model)
    open.store.log.disk.requestTrial()
    open.store.log.measureSpace()
    try await open.take(.vote(term + 1), updating: &model)
    try await open.take(.vote(term + 2), updating: &model)
    return open.store.log.disk.measurements.free
  }

  @Test("After a failed write the free bytes are measured, until the quota is far away")
  func measured() async throws {
    let disk = SimulatedFileSystem(capacity: 300_000, journal: .nothing)
    let open: OpenStore = try await OpenStore.open(
      Blind(base: disk), segmentSize: 30_000, reserveSize: Self.reserveSize)
    let ledger: DiskLedger = open.store.log.disk
    var model = StoreModel()
    while !ledger.isLow { try await open.take(.append(term: 1, sizes: [4000]), updating: &model) }

    // The reserve is whole again, but little else is free.
    disk.capacity = 300_000 + Self.reserveSize / 2
    #expect(try await Self.measure(open, &model, term: 2) < Self.reserveSize / 2)
    #expect(ledger.measurements.reserved == Self.reserveSize)
    #expect(ledger.room?.forGrowth == 0)

    disk.capacity = 300_000 + 3 * Self.reserveSize
    let free: Int = try await Self.measure(open, &model, term: 5)
    #expect((2 * Self.reserveSize..<3 * Self.reserveSize).contains(free))
    #expect(!ledger.isLow)
    // Writes count before the next measurement, so they end in time.
    while !ledger.isLow { try await open.take(.append(term: 7, sizes: [4000]), updating: &model) }
    #expect(try disk.availableBytes(at: "/") > Self.reserveSize / 2)

    disk.capacity = 1 << 30
    #expect(try await Self.measure(open, &model, term: 8) == 100 << 30)
    #expect(try disk.names(in: OpenStore.directory).count { $0.hasPrefix("RESERVE") } == 1)
    await open.store.close()
  }
}
