import Raft
import RaftMemoryStore
import RaftStoreTesting

/// The stores under test; their location is the objects themselves.
struct MemoryStores: StoreFactory {
  let retention = StoreRetention.acrossReopening

  func makePlace() -> StorePair {
    StorePair(log: MemoryLogStore(), snapshots: MemorySnapshotStore())
  }

  func openStores(at index: StorePair) -> StorePair { index }

  func removePlace(_ index: StorePair) {}
}
