#if RocksDB
internal import CRaftRocksDB
internal import Raft
internal import RaftFiles

/// The directory of a store.
///
/// Locks it, and distinguishes a new one from one with missing files; blocks.
struct StoreDirectory: Sendable {
  let path: String
  private let files = SystemFileSystem()

  /// Creates a value for this path.
  init(_ path: String) {
    self.path = path
  }

  /// The file that exists while the database is being created.
  private var mark: String { FilePath.joining(self.path, "unfinished") }

  /// Creates the directory if it does not exist, and locks it.
  func claim() throws(StorageError) -> any FileLock {
    try onDisk { () throws(FileError) in
      try self.files.createDirectoryDurably(self.path)
      return try self.files.lock(FilePath.joining(self.path, "store.lock"))
    }
  }

  /// Returns whether the directory has a database; marks a new one as unfinished, and removes the
  /// remains of an unfinished one.
  func prepare() throws(StorageError) -> Database.Condition {
    let names = try onDisk { () throws(FileError) in try self.files.names(in: self.path) }
    if names.contains("unfinished") {
      try self.removeUnfinished()
      return .new
    }
    guard !names.contains("CURRENT") else { return .made }
    if names.contains("IDENTITY"), names.contains("log") {
      throw StorageError(
        .foreign,
        "\(self.path) holds the data of another kind of store, in files: open it as that, or give "
          + "this store a new directory")
    }
    let remains = names.filter { name in
      name == "IDENTITY" || name.hasPrefix("MANIFEST-") || name.hasSuffix(".sst")
        || name.hasSuffix(".log")
    }
    guard remains.isEmpty else {
      throw .corrupt(
        self.path, "the file CURRENT is missing, though there is \(remains.joined(separator: ", "))"
      )
    }
    try onDisk { () throws(FileError) in
      try self.files.open(self.mark, .createIfMissing).close()
      try self.files.syncDirectory(self.path)
    }
    return .new
  }

  /// Removes the mark when the database is complete.
  func finish() throws(StorageError) {
    try onDisk { () throws(FileError) in
      try self.files.remove(self.mark)
      try self.files.syncDirectory(self.path)
    }
  }

  private func removeUnfinished() throws(StorageError) {
    guard let options = rocksdb_options_create() else {
      preconditionFailure("RocksDB made no options")
    }
    defer { rocksdb_options_destroy(options) }
    try rocks(in: self.path) { message in rocksdb_destroy_db(options, self.path, message) }
  }
}
#endif
