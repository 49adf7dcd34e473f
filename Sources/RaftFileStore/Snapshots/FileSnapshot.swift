internal import Raft
internal import RaftConcurrency
internal import RaftFiles

/// A complete snapshot; its file stays open, so it can be read even after it was removed.
struct FileSnapshot: HashedSnapshot {
  let meta: SnapshotMeta
  /// The path of the file, which may have been removed.
  let path: String
  /// `nil` in the catalog of a group, since there may be more groups than descriptors.
  private var file: (any File)?
  private let thread: WorkerThread
  private let corrections: Corrections

  init(_ meta: SnapshotMeta, file: any File, path: String, in directory: LockedDirectory) {
    self.meta = meta
    self.file = file
    self.path = path
    (self.thread, self.corrections) = (directory.thread, directory.corrections)
  }

  func read() async throws(StorageError) -> any SnapshotReader {
    guard let file else { throw .storeClosed }
    return FileSnapshotReader(
      SnapshotScan(file: file, path: self.path, self.corrections), thread: self.thread)
  }

  /// The same without its reference to the file.
  var closed: FileSnapshot {
    var snapshot = self
    snapshot.file = nil
    return snapshot
  }

  /// Reads the whole snapshot from the device; blocks.
  ///
  /// - Parameter next: Called after each piece of the content, with its size.
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if it is corrupt.
  func scrub(after next: (_ piece: Int) throws(StorageError) -> Void) throws(StorageError) {
    guard let file else { return }
    file.dropCache()
    var scan = SnapshotScan(file: file, path: self.path, self.corrections)
    while let piece = try scan.nextPiece() { try next(piece.count) }
  }
}

extension FileSnapshot {
  /// Opens a snapshot and reads its description and its end; blocks.
  init(openedAt path: String, in directory: LockedDirectory) throws(StorageError) {
    let file = try onDisk { () throws(FileError) in
      try directory.fileSystem.open(path, .readOnly)
    }
    var scan = SnapshotScan(file: file, path: path, directory.corrections)
    self.init(try scan.readMeta(), file: file, path: path, in: directory)
  }
}
