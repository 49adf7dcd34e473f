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
  private let directory: LockedDirectory
  private let catalog: Monitor<SnapshotCatalog>
  private let snapshotCount: Int
  /// In a shared store: the replica, whose directory is created with its first snapshot.
  private let replica: String?

  private var layout: DirectoryLayout {
    DirectoryLayout(root: self.directory.layout.root, replica: self.replica)
  }

  init(
    _ directory: LockedDirectory, catalog: Monitor<SnapshotCatalog>, snapshotCount: Int,
    replica: String? = nil
  ) {
    self.replica = replica
    self.directory = directory
    self.catalog = catalog
    self.snapshotCount = snapshotCount
  }

  /// The newest complete snapshot; `nil` if there is none.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if there are snapshots, but
  ///   no description can be read.
  public func latest() async throws(StorageError) -> (any StoredSnapshot)? {
    guard self.replica != nil, try self.newest() != nil else { return try self.newest() }
    // Only this thread removes snapshots.
    return try await self.directory.thread.run { () throws(StorageError) -> FileSnapshot? in
      guard let path = try self.newest()?.path else { return nil }
      return try FileSnapshot(openedAt: path, in: self.directory)
    }
  }

  /// The index after the newest snapshot, and the length of its content.
  var extent: (end: LogIndex, byteCount: UInt64) {
    self.catalog.withLock { catalog in
      catalog.list.snapshots.last.map { ($0.meta.lastLogID.index.next, $0.meta.byteCount) } ?? (
        0, 0
      )
    }
  }

  /// Keeps a build that outlasts its replica from creating the replica's directory again.
  func rejectWrites() { self.catalog.withLock { $0.isRemoved = true } }

  private func newest() throws(StorageError) -> FileSnapshot? {
    try self.catalog.withLock { (catalog) throws(StorageError) in try catalog.list.latest() }
  }

  /// Begins to write a snapshot.
  public func begin(_ meta: SnapshotMeta) async throws(StorageError) -> any SnapshotWriter {
    let path = self.layout.snapshot(self.catalog.withLock { $0.list.takeNumber() })
    let directory = self.directory
    let draft = try await directory.thread.run { () throws(StorageError) in
      guard !self.catalog.withLock({ $0.isRemoved }) else { throw .storeClosed }
      // A new store would adopt snapshots that lie in a directory alone.
      let isLost =
        directory.fileSystem.lacks(self.layout.snapshots)
        && !directory.fileSystem.lacks(self.layout.identity)
      if isLost || self.replica != nil && (try? self.newest()) == nil {
        try onDisk { () throws(FileError) in
          try directory.reserve.retryingIfFull(keeping: directory.reserve.ledger.reserveOfLog) {
            () throws(FileError) in
            try directory.fileSystem.createDirectoryDurably(self.layout.snapshots)
          }
        }
      }
      if directory.reserve.ledger.isTight { self.retire() }
      return try SnapshotDraft(meta, path: path, in: directory)
    }
    return DraftSnapshotWriter(draft, on: directory.thread) {
      (draft) throws(StorageError) in try self.commit(&draft)
    }
  }

  /// Takes a corrupt snapshot out of use; its file is kept as evidence until there are enough other
  /// snapshots.
  public func setAside(_ snapshot: any StoredSnapshot) async {
    guard let snapshot = snapshot as? FileSnapshot else { return }
    self.catalog.withLock { $0.setAside(snapshot) }
  }

  /// Finds the snapshots, and removes unfinished and superseded ones.
  func prepare() async throws(StorageError) {
    let (directory, catalog, count) = (self.directory, self.catalog, self.snapshotCount)
    try await directory.thread.run { () throws(StorageError) in
      let found = try SnapshotCatalog(in: directory, self.layout)
      let superseded = catalog.withLock { catalog in
        catalog = found
        return catalog.retire(keeping: count)
      }
      Self.remove(superseded, from: directory)
    }
  }

  /// Finishes a draft and adds the snapshot to the store; blocks.
  func commit(_ draft: inout SnapshotDraft) throws(StorageError) -> FileSnapshot {
    let directory = self.directory
    let meta = try draft.finish()
    let file = try draft.publish(in: self.layout.snapshots)
    let snapshot = FileSnapshot(meta, file: file, path: draft.path, in: directory)
    self.catalog.withLock { $0.list.add(self.replica == nil ? snapshot : snapshot.closed) }
    self.retire()
    return snapshot
  }

  /// Removes superseded snapshots; on a tight disk, all but the newest, since the log is purged through it.
  private func retire() {
    let count = self.directory.reserve.ledger.isTight ? 1 : self.snapshotCount
    Self.remove(self.catalog.withLock { $0.retire(keeping: count) }, from: self.directory)
    self.directory.reserve.noteFreeSpace()
  }

  /// Removes superseded files; if that fails, the next opening removes them.
  static func remove(_ paths: [String], from directory: LockedDirectory) {
    for path in paths {
      try? directory.fileSystem.remove(path)
      try? ParityFile(of: path, directory.fileSystem).remove()
    }
  }
}

extension FileSnapshotStore: FileBackedStore {
  package func missingFile() async -> String? {
    guard (try? self.newest()) != nil else { return nil }
    // Only this thread removes snapshots.
    return try? await self.directory.thread.run { () throws(StorageError) -> String? in
      try (self.newest()?.path).flatMap { self.directory.fileSystem.lacks($0) ? $0 : nil }
    }
  }
}
