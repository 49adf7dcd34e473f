public import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// The newest snapshots of a ``FileStore``, each in one checksummed file.
///
/// A snapshot is written under another name and renamed when it is synced, so it exists completely
/// or not at all. Older ones are removed when a newer one is durable; a reader of a removed
/// snapshot can continue. The next opening removes unfinished ones.
///
/// All methods may be called from any thread. They suspend while a thread of the store uses the
/// disk.
public final class FileSnapshotStore: SnapshotStore {
  private let folder: Folder
  private let shelf: Monitor<SnapshotShelf>
  private let snapshotCount: Int
  /// In a shared store: the replica, whose directory is created with its first snapshot.
  private let replica: String?

  private var layout: FolderLayout {
    FolderLayout(root: self.folder.layout.root, replica: self.replica)
  }

  init(_ folder: Folder, shelf: Monitor<SnapshotShelf>, snapshotCount: Int, replica: String? = nil)
  {
    self.replica = replica
    self.folder = folder
    self.shelf = shelf
    self.snapshotCount = snapshotCount
  }

  /// The newest complete snapshot; `nil` if there is none.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if there are snapshots, but
  ///   no description can be read.
  public func latest() async throws(StorageError) -> (any StoredSnapshot)? {
    guard self.replica != nil, try self.newest() != nil else { return try self.newest() }
    // Only this thread removes snapshots.
    return try await self.folder.thread.run { () throws(StorageError) -> FileSnapshot? in
      guard let path = try self.newest()?.path else { return nil }
      return try FileSnapshot(openedAt: path, in: self.folder)
    }
  }

  /// The length of the newest snapshot's content.
  var byteCount: UInt64 { self.shelf.withLock { $0.list.snapshots.last?.meta.byteCount ?? 0 } }

  private func newest() throws(StorageError) -> FileSnapshot? {
    try self.shelf.withLock { (shelf) throws(StorageError) in try shelf.list.latest() }
  }

  /// Begins to write a snapshot.
  public func begin(_ meta: SnapshotMeta) async throws(StorageError) -> any SnapshotWriter {
    let path = self.layout.snapshot(self.shelf.withLock { $0.list.takeNumber() })
    let folder = self.folder
    let draft = try await folder.thread.run { () throws(StorageError) in
      if self.replica != nil, (try? self.newest()) == nil {
        try onDisk { () throws(FileError) in
          try folder.fileSystem.createDirectoryDurably(self.layout.snapshots)
        }
      }
      return try SnapshotDraft(meta, path: path, fileSystem: folder.fileSystem)
    }
    return DraftSnapshotWriter(draft, on: folder.thread) {
      (draft) throws(StorageError) in try self.keep(&draft)
    }
  }

  /// Takes a corrupt snapshot out of use; its file is kept as evidence until there are enough other
  /// snapshots.
  public func setAside(_ snapshot: any StoredSnapshot) async {
    guard let snapshot = snapshot as? FileSnapshot else { return }
    self.shelf.withLock { $0.setAside(snapshot) }
  }

  /// Finds the snapshots, and removes unfinished and superseded ones.
  func prepare() async throws(StorageError) {
    let (folder, shelf, count) = (self.folder, self.shelf, self.snapshotCount)
    try await folder.thread.run { () throws(StorageError) in
      let found = try SnapshotShelf(in: folder, self.layout)
      let superseded = shelf.withLock { shelf in
        shelf = found
        return shelf.retire(keeping: count)
      }
      Self.remove(superseded, from: folder)
    }
  }

  /// Finishes a draft and adds the snapshot to the store; blocks.
  func keep(_ draft: inout SnapshotDraft) throws(StorageError) -> FileSnapshot {
    let folder = self.folder
    let meta = try draft.finish()
    let file = try draft.publish(in: self.layout.snapshots)
    let snapshot = FileSnapshot(meta, file: file, path: draft.path, thread: folder.thread)
    let superseded = self.shelf.withLock { shelf in
      shelf.list.add(self.replica == nil ? snapshot : snapshot.closed)
      return shelf.retire(keeping: self.snapshotCount)
    }
    Self.remove(superseded, from: folder)
    return snapshot
  }

  /// Removes superseded files; if that fails, the next opening removes them.
  private static func remove(_ paths: [String], from folder: Folder) {
    for path in paths { try? folder.fileSystem.remove(path) }
  }
}
