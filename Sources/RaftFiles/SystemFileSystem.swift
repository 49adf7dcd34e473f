import RaftConcurrency
import RaftPlatform

/// The operating system's file system.
///
/// Descriptors are closed on exec, and interrupted calls are retried. New files have mode 0640 and
/// new directories 0750, restricted by the umask. Relative paths begin at the working directory.
public struct SystemFileSystem: FileSystem {
  /// How often a call is repeated, ten times a second, if the process has no descriptor left.
  private var retryCount = 0

  /// Creates a value; all are equivalent.
  public init() {}

  /// The same for threads whose failure would end a server: it waits up to a minute for a descriptor.
  package static var waitingForDescriptors: Self {
    var files = Self()
    files.retryCount = 600
    return files
  }

  /// Opens or creates a file, depending on the mode.
  public func open(_ path: String, _ mode: FileMode) throws(FileError) -> any File {
    let flags =
      switch mode {
      case .readOnly: O_RDONLY
      case .readWrite: O_RDWR
      case .createNew: O_RDWR | O_CREAT | O_EXCL
      case .createIfMissing: O_RDWR | O_CREAT
      }
    let descriptor = try self.descriptor(.open, path, flags)
    let kind = try descriptor.use(.open, path) { (number) throws(FileError) in
      try RaftFiles.status(.open, path) { fstat(number, $0) }.kind
    }
    guard kind != .directory else { throw FileError(.open, path, .other(errno: EISDIR)) }
    return SystemFile(path: path, descriptor: descriptor)
  }

  /// The names in a directory, sorted, without "." and "..".
  public func names(in directory: String) throws(FileError) -> [String] {
    let number = try self.openDescriptor(.list, directory, O_RDONLY | O_DIRECTORY)
    guard let stream = fdopendir(number) else {
      defer { close(number) }
      throw FileError(.list, directory, .init(errno: errno))
    }
    defer { closedir(stream) }
    var names: [String] = []
    while true {
      errno = 0
      guard let entry = readdir(stream) else { break }
      let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
        String(validating: bytes.prefix { $0 != 0 }, as: UTF8.self)
      }
      if let name, name != ".", name != ".." { names.append(name) }
    }
    guard errno == 0 else { throw FileError(.list, directory, .init(errno: errno)) }
    return names.sorted()
  }

  /// Makes a directory and its missing parents.
  public func createDirectory(_ path: String) throws(FileError) {
    do throws(FileError) {
      _ = try retrying(.createDirectory, path) { Int(mkdir(path, 0o750)) }
    } catch {
      switch error.code {
      case .alreadyExists:
        guard try self.status(of: path)?.kind == .directory else { throw error }
      case .notFound:
        let parent = FilePath.parent(of: path)
        guard parent != path, try self.status(of: parent) == nil else { throw error }
        try self.createDirectory(parent)
        try self.createDirectory(path)
      default: throw error
      }
    }
  }

  /// Removes a file.
  public func remove(_ path: String) throws(FileError) {
    _ = try retrying(.remove, path) { Int(unlink(path)) }
  }

  /// Removes an empty directory.
  public func removeDirectory(_ path: String) throws(FileError) {
    _ = try retrying(.removeDirectory, path) { Int(rmdir(path)) }
  }

  /// Renames a file and atomically replaces an existing one.
  public func rename(_ path: String, to newPath: String) throws(FileError) {
    _ = try retrying(.rename, path) { Int(RaftPlatform.rename(path, newPath)) }
  }

  /// Renames a directory within its parent; throws if the new name exists.
  public func renameDirectory(_ path: String, to newPath: String) throws(FileError) {
    // The system would replace an empty directory.
    guard try self.status(of: newPath) == nil else {
      throw FileError(.rename, path, .alreadyExists)
    }
    try self.rename(path, to: newPath)
  }

  /// Makes the creations, renames and removals in a directory durable.
  public func syncDirectory(_ path: String) throws(FileError) {
    let descriptor = try self.descriptor(.syncDirectory, path, O_RDONLY | O_DIRECTORY)
    try descriptor.use(.syncDirectory, path) { (number) throws(FileError) in
      _ = try retrying(.syncDirectory, path) { Int(raft_sync_directory(number)) }
    }
  }

  /// The kind and size of a path; `nil` if it does not exist.
  public func status(of path: String) throws(FileError) -> FileStatus? {
    do throws(FileError) {
      return try RaftFiles.status(.status, path) { stat(path, $0) }
    } catch {
      guard error.code == .notFound || error.code == .other(errno: ENOTDIR) else { throw error }
      return nil
    }
  }

  /// Whether the path itself is a symbolic link.
  public func isLink(_ path: String) -> Bool {
    var record = stat()
    return lstat(path, &record) == 0 && record.st_mode & S_IFMT == S_IFLNK
  }

  /// The absolute path without symbolic links; the path as it is if it does not exist.
  public func resolve(_ path: String) -> String? {
    guard let resolved = realpath(path, nil) else { return path }
    defer { free(resolved) }
    return String(cString: resolved)
  }

  /// Locks a file, which is created if it is missing; does not wait.
  public func lock(_ path: String) throws(FileError) -> any FileLock {
    try SystemFileLock.claim(path, self.descriptor(.lock, path, O_RDWR | O_CREAT))
  }

  /// Takes a shared lock on an existing file.
  public func lockShared(_ path: String) throws(FileError) -> any FileLock {
    try SystemFileLock.share(path, self.descriptor(.lock, path, O_RDONLY))
  }

  /// How many bytes this process may still write to the device of this path.
  public func availableBytes(at path: String) throws(FileError) -> Int {
    var bytes: UInt64 = 0
    _ = try retrying(.availableBytes, path) { Int(raft_available_bytes(path, &bytes)) }
    return Int(clamping: bytes)
  }

  private func descriptor(
    _ operation: FileOperation, _ path: String, _ flags: Int32
  ) throws(FileError) -> Descriptor {
    Descriptor(try self.openDescriptor(operation, path, flags))
  }

  private func openDescriptor(
    _ operation: FileOperation, _ path: String, _ flags: Int32
  ) throws(FileError) -> Int32 {
    var retryCount = self.retryCount
    while true {
      let number = RaftPlatform.open(path, flags | O_CLOEXEC, 0o640)
      guard number < 0, case let failure = errno else { return number }
      guard failure != EINTR else { continue }
      guard failure == EMFILE || failure == ENFILE, retryCount > 0 else {
        throw FileError(operation, path, .init(errno: failure))
      }
      retryCount -= 1
      // The system does not say when a descriptor is free.
      _ = Monitor(()).wait(atMost: 100_000_000) { _ in Void?.none }
    }
  }
}

extension FileSystem {
  /// This file system, or if it is the system's, one that does or does not wait for descriptors.
  package func waitingForDescriptors(_ waits: Bool) -> any FileSystem {
    guard self is SystemFileSystem else { return self }
    return waits ? SystemFileSystem.waitingForDescriptors : SystemFileSystem()
  }
}
