internal import RaftPlatform

/// The file operations that log and snapshots use.
///
/// Every call blocks its thread until the system call returns, so use a separate thread. Nothing is
/// durable by itself: ``File/sync()`` makes bytes durable, and ``syncDirectory(_:)`` names. A power
/// cut may undo everything else, in part and in any order.
public protocol FileSystem: Sendable {
  /// Opens or creates a file, depending on the mode.
  ///
  /// A new file is empty, and its name is durable only after its directory was synced. Throws
  /// ``FileError/Code/notFound``, ``FileError/Code/alreadyExists``, or `EISDIR` for a directory.
  func open(_ path: String, _ mode: FileMode) throws(FileError) -> any File

  /// The names in a directory, sorted, without "." and "..".
  ///
  /// Names that are not valid UTF-8 are left out.
  func names(in directory: String) throws(FileError) -> [String]

  /// Makes a directory and its missing parents; does nothing if it exists.
  func createDirectory(_ path: String) throws(FileError)

  /// Removes a file. Where it is open, it can still be used until it is closed.
  func remove(_ path: String) throws(FileError)

  /// Removes an empty directory.
  ///
  /// Throws `ENOTEMPTY` if it is not empty.
  func removeDirectory(_ path: String) throws(FileError)

  /// Renames a file and atomically replaces an existing one.
  ///
  /// Both paths must be in one file system. After a rename between two directories both must be
  /// synced, the new one first. For directories there is ``renameDirectory(_:to:)``.
  func rename(_ path: String, to newPath: String) throws(FileError)

  /// Renames a directory within its parent, atomically.
  ///
  /// Throws ``FileError/Code/alreadyExists`` if the new name exists.
  func renameDirectory(_ path: String, to newPath: String) throws(FileError)

  /// Makes the creations, renames and removals in a directory durable, but not the files' bytes.
  ///
  /// When this throws, never retry it: see ``FileError``.
  func syncDirectory(_ path: String) throws(FileError)

  /// The kind and size of a path; `nil` if it does not exist.
  func status(of path: String) throws(FileError) -> FileStatus?

  /// Locks a file, which is created if it is missing. Does not wait.
  ///
  /// Throws ``FileError/Code/locked(byPID:)`` while another process, or another lock in this one,
  /// holds it. Do not remove the lock file while any process may use it.
  func lock(_ path: String) throws(FileError) -> any FileLock

  /// Takes a shared lock on an existing file, for readers. Does not wait and writes nothing.
  ///
  /// It excludes ``lock(_:)``, and with it all writers. Throws ``FileError/Code/notFound`` if the
  /// file is missing, and ``FileError/Code/locked(byPID:)`` while a lock from ``lock(_:)`` is held.
  func lockShared(_ path: String) throws(FileError) -> any FileLock

  /// How many bytes this process may still write to the device of this path.
  func availableBytes(at path: String) throws(FileError) -> Int

  /// Whether the path itself is a symbolic link.
  func isLink(_ path: String) -> Bool

  /// The path without symbolic links; `nil` if the file system cannot tell.
  ///
  /// A host replaces a corrupt directory only on a file system that can, since it must not rename a link.
  func resolve(_ path: String) -> String?
}

extension FileSystem {
  /// Returns `false`, for file systems without symbolic links.
  public func isLink(_ path: String) -> Bool { false }

  /// Returns `nil`, for file systems that do not support it.
  public func resolve(_ path: String) -> String? { nil }

  /// Throws `ENOSYS`, for file systems that do not support it.
  public func renameDirectory(_ path: String, to newPath: String) throws(FileError) {
    throw FileError(.rename, path, .other(errno: ENOSYS))
  }

  /// Throws `ENOSYS`, for file systems that do not support it.
  public func removeDirectory(_ path: String) throws(FileError) {
    throw FileError(.removeDirectory, path, .other(errno: ENOSYS))
  }

  /// Takes an exclusive lock, for file systems without shared ones.
  public func lockShared(_ path: String) throws(FileError) -> any FileLock {
    try self.lock(path)
  }
}

/// How a file is opened, and whether it may or must be new.
public enum FileMode: Hashable, Sendable, CaseIterable {
  /// An existing file for reading only; writes throw `EBADF`.
  case readOnly
  /// An existing file, for reading and writing.
  case readWrite
  /// A new file for reading and writing; throws if it exists.
  case createNew
  /// A file for reading and writing, created if it is missing.
  case createIfMissing
}

/// The kind of a path, and the size of a file.
public struct FileStatus: Hashable, Sendable {
  /// The kinds of paths.
  public enum Kind: Hashable, Sendable {
    /// A file with bytes.
    case file
    /// A directory.
    case directory
    /// Anything else: a device, a socket, a pipe.
    case other
  }

  /// The kind.
  public let kind: Kind
  /// The size in bytes; zero for anything but a file.
  public let size: Int

  /// Creates a status; ignores the size unless it is that of a file.
  public init(_ kind: Kind, size: Int = 0) {
    self.kind = kind
    self.size = kind == .file ? size : 0
  }
}
