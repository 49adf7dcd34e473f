public import Raft
import RaftConcurrency

/// Snapshots in memory; they end with the process.
///
/// Keeps the newest complete snapshot; readers can finish an earlier one. All methods may be called
/// from any thread, and several snapshots may be written and read at once.
public final class MemorySnapshotStore: SnapshotStore {
  private let newest = Guarded<MemorySnapshot?>(nil)

  /// Creates a store without a snapshot.
  public init() {}

  /// The newest complete snapshot; `nil` if there is none.
  public func latest() async throws(StorageError) -> (any StoredSnapshot)? {
    self.newest.withLock { $0 }
  }

  /// Begins to write a snapshot; its length and hash are computed from the content.
  public func begin(_ meta: SnapshotMeta) async throws(StorageError) -> any SnapshotWriter {
    MemorySnapshotWriter(meta, for: self)
  }

  /// Makes this the newest snapshot, unless the present one has a greater position.
  func keep(_ snapshot: MemorySnapshot) {
    self.newest.withLock { newest in
      if let newest, newest.meta.lastLogID > snapshot.meta.lastLogID { return }
      newest = snapshot
    }
  }
}

/// A complete snapshot in memory.
struct MemorySnapshot: HashedSnapshot {
  let meta: SnapshotMeta
  let pieces: [[UInt8]]

  func read() async throws(StorageError) -> any SnapshotReader {
    MemorySnapshotReader(self.pieces)
  }
}

/// Returns the pieces of a snapshot in memory, none of them empty.
final class MemorySnapshotReader: SnapshotReader {
  private let rest: Guarded<ArraySlice<[UInt8]>>

  init(_ pieces: [[UInt8]]) {
    self.rest = Guarded(pieces[...])
  }

  func next() async throws(StorageError) -> [UInt8]? {
    self.rest.withLock { $0.popFirst() }
  }
}
