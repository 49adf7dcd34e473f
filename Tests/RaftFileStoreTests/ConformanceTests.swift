import Raft
import RaftFileStore
import RaftStoreTesting
import TestPace
import Testing

@Suite("The stores in files keep every rule", .longRun)
struct ConformanceTests {
  private static let onDisk = SimulatedFileStores(
    configuration: FileStoreConfiguration(
      segmentSize: 4096, reserveSize: 256 << 10, tailSize: 1, sealDelay: nil, scrubRate: nil))
  private static let shared = SimulatedFileStores(
    configuration: Self.onDisk.configuration, isShared: true)
  private static let byDefault = SystemFileStores(configuration: FileStoreConfiguration())

  @Test(
    "With small segments and nothing in memory, over power cuts and failures, the rule is kept",
    arguments: StoreTestSuite.cases(for: Self.onDisk) + HashingSuite.cases)
  func conformsOnTheDisk(_ rule: StoreCase) async throws {
    try await rule.examining(oneIn: TestDepth.count(1, sample: 29)).run(
      against: Self.onDisk, waitingAtMost: .generous)
  }

  @Test(
    "A group's view of a shared log, which is compacted all the time, keeps the rule",
    arguments: StoreTestSuite.cases(for: Self.shared))
  func conformsAsAGroup(_ rule: StoreCase) async throws {
    try await rule.examining(oneIn: TestDepth.count(1, sample: 29)).run(
      against: Self.shared, waitingAtMost: .generous)
  }

  @Test(
    "As it is by default, on the machine's disk, the rule is kept",
    arguments: ReopenedStoreSuite.cases)
  func conformsByDefault(_ rule: StoreCase) async throws {
    try await rule.run(against: Self.byDefault, waitingAtMost: .generous)
  }
}
