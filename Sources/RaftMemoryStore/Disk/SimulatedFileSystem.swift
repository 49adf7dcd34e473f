import RaftConcurrency
public import RaftFiles

/// A file system in memory that loses unsynced changes in a crash, and can simulate errors.
///
/// For the bytes of each file and the names in each directory, it stores separately what processes
/// see and what is durable. ``crash(_:)`` shows what a power cut may leave,
/// ``fail(operation:with:)`` and similar methods simulate a failing device, and the ``journal`` has
/// all events in order. It is stricter than most disks: a sync of a file does not sync its name,
/// directories are synced independently, and a crash during a rename between two directories may
/// leave both names or none. The same calls in the same order always have the same results.
///
/// Paths begin at the root, which always exists. All methods may be called from any thread.
public final class SimulatedFileSystem: FileSystem {
  let disk: Guarded<SimulatedDisk>
  private let isHanging = Monitor(false)

  /// Creates an empty disk.
  ///
  /// - Parameters:
  ///   - capacity: The greatest total size of all files, in bytes; `nil` for no limit.
  ///   - retention: How many events the journal keeps.
  public convenience init(
    capacity: Int? = nil, journal retention: FileJournal.Retention = .everything
  ) {
    let journal = FileJournal(retention: retention)
    self.init(SimulatedDisk(capacity: capacity, journal: journal))
  }

  init(_ disk: SimulatedDisk) {
    self.disk = Guarded(disk)
  }

  /// Sets whether the syncs of files block.
  package func setHanging(_ isHanging: Bool) {
    self.isHanging.withLock { $0 = isHanging }
    self.isHanging.wake()
  }

  /// Opens or creates a file, depending on the mode.
  public func open(_ path: String, _ mode: FileMode) throws(FileError) -> any File {
    let (handle, run) = try self.disk.withLock { (disk) throws(FileError) in
      (try disk.open(DiskPath(path), mode), disk.run)
    }
    return SimulatedFile(
      path: path, handle: handle, run: run, disk: self.disk, isHanging: self.isHanging)
  }

  /// The names in a directory, sorted.
  public func names(in directory: String) throws(FileError) -> [String] {
    try self.disk.withLock { (disk) throws(FileError) in try disk.names(in: DiskPath(directory)) }
  }

  /// Makes a directory and its missing parents, each in a separate operation.
  public func createDirectory(_ path: String) throws(FileError) {
    try self.disk.withLock { (disk) throws(FileError) in try disk.createDirectory(DiskPath(path)) }
  }

  /// Removes a file; its space is free when its last handle is closed.
  public func remove(_ path: String) throws(FileError) {
    try self.disk.withLock { (disk) throws(FileError) in try disk.remove(DiskPath(path)) }
  }

  /// Removes an empty directory.
  public func removeDirectory(_ path: String) throws(FileError) {
    try self.disk.withLock { (disk) throws(FileError) in
      try disk.removeDirectory(DiskPath(path))
    }
  }

  /// Renames a file and replaces an existing one; fails for directories.
  public func rename(_ path: String, to newPath: String) throws(FileError) {
    try self.disk.withLock { (disk) throws(FileError) in
      try disk.rename(DiskPath(path), to: DiskPath(newPath))
    }
  }

  /// Renames a directory within its parent; throws if the new name exists.
  public func renameDirectory(_ path: String, to newPath: String) throws(FileError) {
    try self.disk.withLock { (disk) throws(FileError) in
      try disk.renameDirectory(DiskPath(path), to: DiskPath(newPath))
    }
  }

  /// Makes the creations, renames and removals in a directory durable.
  public func syncDirectory(_ path: String) throws(FileError) {
    try self.disk.withLock { (disk) throws(FileError) in try disk.syncDirectory(DiskPath(path)) }
  }

  /// The kind and size of a path; `nil` if it does not exist.
  public func status(of path: String) throws(FileError) -> FileStatus? {
    try self.disk.withLock { (disk) throws(FileError) in try disk.status(of: DiskPath(path)) }
  }

  /// Returns the path, since the disk has no symbolic links.
  public func resolve(_ path: String) -> String? { path }

  /// Locks a file, which is created if it is missing; errors name ``processID``.
  public func lock(_ path: String) throws(FileError) -> any FileLock {
    let handle = try self.disk.withLock { (disk) throws(FileError) in
      try disk.lock(DiskPath(path))
    }
    return SimulatedFileLock(path: path, handle: handle, disk: self.disk)
  }

  /// Takes a shared lock on an existing file.
  public func lockShared(_ path: String) throws(FileError) -> any FileLock {
    let handle = try self.disk.withLock { (disk) throws(FileError) in
      try disk.lockShared(DiskPath(path))
    }
    return SimulatedFileLock(path: path, handle: handle, disk: self.disk)
  }

  /// The free part of the capacity; `Int.max` without a limit.
  public func availableBytes(at path: String) throws(FileError) -> Int {
    try self.disk.withLock { (disk) throws(FileError) in try disk.availableBytes(at: DiskPath(path))
    }
  }
}
