internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The snapshots in a directory.
struct SnapshotCatalog: Sendable {
  var list = SnapshotList<FileSnapshot>()
  /// Whether the snapshots belong to a replica that was removed from a shared store.
  var isRemoved = false
  /// The paths of unreadable snapshots, in the order they were made.
  private var unreadable: [String] = []

  /// An empty catalog.
  init() {}

  /// Treats a snapshot as unreadable.
  mutating func setAside(_ snapshot: FileSnapshot) {
    guard let index = self.list.snapshots.firstIndex(where: { $0.path == snapshot.path }) else {
      return
    }
    self.list.snapshots.remove(at: index)
    self.unreadable.append(snapshot.path)
    self.list.corruption = .corrupt(snapshot.path, "its content cannot be read")
  }

  /// Drops all but the newest snapshots; returns the paths of the files to remove.
  ///
  /// Unreadable ones are kept as evidence until there are enough readable ones.
  mutating func retire(keeping count: Int) -> [String] {
    let superseded = self.list.retire(keeping: count).map(\.path)
    guard self.list.snapshots.count >= count || !superseded.isEmpty else { return [] }
    defer { self.unreadable = [] }
    return superseded + self.unreadable
  }
}

extension SnapshotCatalog {
  /// Reads the snapshots in a directory, and removes unfinished ones; blocks.
  init(in dir: LockedDirectory, _ layout: DirectoryLayout) throws(StorageError) {
    let directory = layout.snapshots
    let names = try onDisk { () throws(FileError) in
      // Renames of an earlier process may not be durable yet.
      try dir.fileSystem.syncDirectory(directory)
      let names = try dir.fileSystem.names(in: directory)
      for name in names.filter(DirectoryLayout.isUnfinished) + ParityFile.orphans(among: names) {
        try dir.fileSystem.remove(FilePath.joining(directory, name))
      }
      return names
    }
    for number in names.compactMap(DirectoryLayout.snapshotNumber).sorted() {
      self.list.markUsed(number)
      let path = layout.snapshot(number)
      do throws(StorageError) {
        let snapshot = try FileSnapshot(openedAt: path, in: dir)
        self.list.add(layout.replica == nil ? snapshot : snapshot.closed)
      } catch {
        guard error.kind == .corrupted else { throw error }
        self.unreadable.append(path)
        self.list.corruption = error
      }
    }
  }
}
