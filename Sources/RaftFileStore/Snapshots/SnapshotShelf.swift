internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The snapshots in a directory.
struct SnapshotShelf: Sendable {
  /// The snapshots, the newest one last.
  private var snapshots: [FileSnapshot] = []
  /// The paths of unreadable snapshots, in the order they were made.
  private var unreadable: [String] = []
  private var nextNumber: UInt64 = 1
  /// The damage of the newest unreadable snapshot.
  private(set) var damage: StorageError?

  /// An empty shelf.
  init() {}

  /// The snapshot with the greatest position; of several, the one made last.
  var newest: FileSnapshot? { self.snapshots.last }

  /// Returns a number that no snapshot had before.
  mutating func takeNumber() -> UInt64 {
    defer { self.nextNumber += 1 }
    return self.nextNumber
  }

  /// Adds a durable snapshot.
  mutating func add(_ snapshot: FileSnapshot) {
    let position = snapshot.meta.lastLogID
    let place = self.snapshots.lastIndex { $0.meta.lastLogID <= position }.map { $0 + 1 } ?? 0
    self.snapshots.insert(snapshot, at: place)
  }

  /// Treats a snapshot as unreadable.
  mutating func setAside(_ snapshot: FileSnapshot) {
    guard let place = self.snapshots.firstIndex(where: { $0.path == snapshot.path }) else { return }
    self.snapshots.remove(at: place)
    self.unreadable.append(snapshot.path)
    self.damage = .damaged(snapshot.path, "its content cannot be read")
  }

  /// Drops all but the newest snapshots; returns the paths of the files to remove.
  ///
  /// Unreadable ones are kept as evidence until there are enough readable ones.
  mutating func retire(keeping count: Int) -> [String] {
    let outdated = self.snapshots.map(\.meta).outdatedCount(keeping: count)
    guard self.snapshots.count >= count || outdated > 0 else { return [] }
    let superseded = self.snapshots.prefix(outdated).map(\.path)
    self.snapshots.removeFirst(superseded.count)
    defer { self.unreadable = [] }
    return superseded + self.unreadable
  }
}

extension SnapshotShelf {
  /// Reads the snapshots in a directory, and removes unfinished ones; blocks.
  init(in folder: Folder, _ layout: FolderLayout) throws(StorageError) {
    let directory = layout.snapshots
    let names = try onDisk { () throws(FileError) in
      // Renames of an earlier process may not be durable yet.
      try folder.fileSystem.syncDirectory(directory)
      let names = try folder.fileSystem.names(in: directory)
      for name in names where FolderLayout.isUnfinished(name) {
        try folder.fileSystem.remove(FilePath.joining(directory, name))
      }
      return names
    }
    for number in names.compactMap(FolderLayout.snapshotNumber).sorted() {
      self.nextNumber = number + 1
      let path = layout.snapshot(number)
      do throws(StorageError) {
        let snapshot = try FileSnapshot(openedAt: path, in: folder)
        self.add(layout.replica == nil ? snapshot : snapshot.closed)
      } catch {
        guard error.kind == .corrupted else { throw error }
        self.unreadable.append(path)
        self.damage = error
      }
    }
  }
}
