public import Raft

/// The two stores of one node.
public struct StorePair: Sendable {
  /// The store for log and vote.
  public let log: any LogStore
  /// The store for snapshots.
  public let snapshots: any SnapshotStore

  /// Creates a pair.
  public init(log: any LogStore, snapshots: any SnapshotStore) {
    self.log = log
    self.snapshots = snapshots
  }
}

/// How long a store keeps its data.
public enum StoreRetention: Hashable, Sendable {
  /// Until it is closed.
  case untilClosed
  /// After closing: opened again, it has the same content.
  case acrossReopening
}

/// Makes the stores for the suites.
///
/// Each case gets its own location, opens, uses and closes stores there, perhaps several times, and
/// then has the location removed. Cases may run at the same time.
///
/// To get more cases, also conform to ``CrashingStoreFactory``, ``FailingStoreFactory`` or
/// ``DamagingStoreFactory``, if the power can be cut, the device can fail, or its bytes can be
/// changed.
///
/// For stores in memory, the objects themselves are the location:
///
/// ```swift
/// struct MemoryStores: StoreFactory {
///   let retention = StoreRetention.acrossReopening
///
///   func makePlace() -> StorePair {
///     StorePair(log: MemoryLogStore(), snapshots: MemorySnapshotStore())
///   }
///
///   func openStores(at place: StorePair) -> StorePair { place }
///
///   func removePlace(_ place: StorePair) {}
/// }
/// ```
public protocol StoreFactory: Sendable {
  /// Where the stores of one case keep their data, for example the path of a directory.
  associatedtype Place: Sendable

  /// How long the stores keep their data.
  var retention: StoreRetention { get }

  /// Makes an empty location.
  func makePlace() async throws -> Place

  /// Opens the stores at a location, with the data that earlier ones left there.
  ///
  /// Called once for a new location, and again whenever a case has closed the stores. The log store
  /// must not be loaded yet.
  func openStores(at location: Place) async throws -> StorePair

  /// Removes the location and its data; its stores are closed.
  func removePlace(_ location: Place) async throws
}
