import Counter
import Raft
import RaftMemoryStore
import RaftStoreTesting
import Testing

/// Stores whose location is the objects that outlive them.
struct JournalStores: CrashingStoreFactory {
  struct Place: Sendable {
    let journal: Journal
    let snapshots: MemorySnapshotStore
  }

  let retention = StoreRetention.acrossReopening

  func makePlace() -> Place { Place(journal: Journal(), snapshots: MemorySnapshotStore()) }

  func openStores(at location: Place) -> StorePair {
    StorePair(log: JournalStore(over: location.journal), snapshots: location.snapshots)
  }

  func removePlace(_ location: Place) {}

  func remains(of location: Place, seed: UInt64) -> Place {
    Place(journal: location.journal.copy(), snapshots: location.snapshots)
  }
}

@Suite("The journal store keeps the storage contract")
struct JournalStoreTests {
  @Test("It keeps the rule", arguments: StoreTestSuite.cases(for: JournalStores()))
  func conforms(_ rule: StoreCase) async throws {
    try await rule.run(against: JournalStores())
  }
}
