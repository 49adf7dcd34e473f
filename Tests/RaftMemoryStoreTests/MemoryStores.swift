import Raft
import RaftMemoryStore
import RaftStoreTesting

/// The stores under test; their location is the objects themselves.
struct MemoryStores: StoreFactory {
  let retention = StoreRetention.acrossReopening

  func makePlace() -> StorePair {
    StorePair(log: MemoryLogStore(), snapshots: MemorySnapshotStore())
  }

  func openStores(at location: StorePair) -> StorePair { location }

  func removePlace(_ location: StorePair) {}
}
