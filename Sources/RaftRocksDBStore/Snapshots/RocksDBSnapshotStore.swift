#if RocksDB
public import Raft
internal import RaftConcurrency

/// The newest snapshots of a ``RocksDBStore``, in checksummed pieces in the database.
///
/// The description of a snapshot is written last and synced, so a snapshot exists completely or not
/// at all. Older ones are removed when a newer one is durable; a reader of a superseded snapshot
/// can continue. The next opening removes unfinished ones.
///
/// All methods may be called from any thread. They suspend while a thread of the store uses the
/// disk.
public final class RocksDBSnapshotStore: SnapshotStore {
  private let database: Database
  private let thread: WorkerThread
  private let shelf = Monitor(SnapshotShelf())
  private let snapshotCount: Int

  init(_ database: Database, thread: WorkerThread, snapshotCount: Int) {
    self.database = database
    self.thread = thread
    self.snapshotCount = snapshotCount
  }

  /// The newest complete snapshot; `nil` if there is none.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if there are snapshots, but
  ///   no description can be read.
  public func latest() async throws(StorageError) -> (any StoredSnapshot)? {
    try self.shelf.withLock { (shelf) throws(StorageError) in
      if let newest = shelf.newest { return newest }
      if let damage = shelf.damage { throw damage }
      return nil
    }
  }

  /// Begins to write a snapshot.
  public func begin(_ meta: SnapshotMeta) async throws(StorageError) -> any SnapshotWriter {
    let number = self.shelf.withLock { $0.takeNumber() }
    let draft = SnapshotDraft(meta, number: number, in: self.database)
    return DraftSnapshotWriter(draft, on: self.thread) {
      (draft) throws(StorageError) in try self.keep(&draft)
    }
  }

  /// Finds the snapshots, and removes unfinished and superseded ones.
  func prepare() async throws(StorageError) {
    let (database, thread, shelf) = (self.database, self.thread, self.shelf)
    let count = self.snapshotCount
    try await thread.run { () throws(StorageError) in
      let found = try SnapshotShelf(in: database, thread: thread)
      let superseded = shelf.withLock { shelf in
        shelf = found
        return shelf.retire(keeping: count)
      }
      _ = superseded
    }
  }

  /// Finishes a draft and adds the snapshot to the store; blocks.
  func keep(_ draft: inout SnapshotDraft) throws(StorageError) -> RocksDBSnapshot {
    let newest = self.shelf.withLock { $0.newest?.meta.lastLogID }
    let snapshot = RocksDBSnapshot(
      try draft.finish(behind: newest), number: draft.number, in: self.database, thread: self.thread
    )
    // Release them only after the shelf is unlocked, since that may remove their rows.
    let superseded = self.shelf.withLock { shelf in
      shelf.add(snapshot)
      return shelf.retire(keeping: self.snapshotCount)
    }
    _ = superseded
    return snapshot
  }
}
#endif
