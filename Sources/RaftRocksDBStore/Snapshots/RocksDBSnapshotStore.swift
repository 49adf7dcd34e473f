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
  private let list = Monitor(SnapshotList<RocksDBSnapshot>())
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
    try self.list.withLock { (list) throws(StorageError) in try list.latest() }
  }

  /// Begins to write a snapshot.
  public func begin(_ meta: SnapshotMeta) async throws(StorageError) -> any SnapshotWriter {
    let number = self.list.withLock { $0.takeNumber() }
    let draft = SnapshotDraft(meta, number: number, in: self.database)
    return DraftSnapshotWriter(draft, on: self.thread) {
      (draft) throws(StorageError) in try self.commit(&draft)
    }
  }

  /// Takes a corrupt snapshot out of use until the store is opened again; its rows stay.
  public func setAside(_ snapshot: any StoredSnapshot) async {
    guard let snapshot = snapshot as? RocksDBSnapshot else { return }
    self.list.withLock { list in
      list.snapshots.removeAll { $0 === snapshot }
      list.corruption = .corrupt(
        self.database.directory, "the snapshot at \(snapshot.meta.lastLogID) cannot be read")
    }
  }

  /// Finds the snapshots, and removes unfinished and superseded ones.
  func prepare() async throws(StorageError) {
    try await self.thread.run { () throws(StorageError) in
      let found = try SnapshotList(in: self.database, thread: self.thread)
      self.update { $0 = found }
    }
  }

  /// Finishes a draft and adds the snapshot to the store; blocks.
  func commit(_ draft: inout SnapshotDraft) throws(StorageError) -> RocksDBSnapshot {
    let newest = self.list.withLock { $0.snapshots.last?.meta.lastLogID }
    let snapshot = RocksDBSnapshot(
      try draft.finish(behind: newest), number: draft.number, in: self.database, thread: self.thread
    )
    self.update { $0.add(snapshot) }
    return snapshot
  }

  /// Changes the list, and retires all but the newest snapshots.
  private func update(_ change: (inout SnapshotList<RocksDBSnapshot>) -> Void) {
    let superseded = self.list.withLock { list in
      change(&list)
      return list.retire(keeping: self.snapshotCount)
    }
    // Release them only after the list is unlocked, since that may remove their rows.
    for snapshot in superseded { snapshot.supersede() }
  }
}
#endif
