#if RocksDB
internal import CRaftRocksDB
import RaftPlatform
internal import Raft
internal import RaftCodec
internal import RaftFiles

extension StorageError {
  /// Converts an error text of RocksDB, which begins with the kind of error.
  init(rocksDB message: String, in directory: String) {
    if message.contains("lock hold by current process") || message.contains("While lock file") {
      self.init(
        .locked,
        "another process, or another store of this one, uses the store in \(directory): stop it "
          + "first, or give this node a directory of its own (\(message))")
    } else if message.hasPrefix("Corruption") || message.contains("olumn family not found")
      || message.contains("does not exist (create_if_missing is false)")
    {
      self = .corrupt(directory, message)
    } else if [ENOSPC, EDQUOT].contains(where: { message.contains(String(cString: strerror($0))) })
    {
      self.init(.full, "\(directory): \(message)")
    } else if message.hasPrefix("Not implemented") || message.hasPrefix("Not supported")
      || message.contains("olumn famil")
    {
      self.init(
        .foreign,
        "\(directory) holds a database that this version does not know how to read: \(message)")
    } else {
      self.init(.io, "\(directory): \(message)")
    }
  }

  /// The error for a row that cannot be decoded.
  init(_ error: CodecError, in row: String, of directory: String) {
    self =
      error.isFromNewerFormat
      ? StorageError(
        .foreign, "\(row) of \(directory) was written by a newer version: \(error.description)")
      : .corrupt(directory, "\(row): \(error.description)")
  }

  /// The error for changed or lost data.
  static func corrupt(_ directory: String, _ what: String) -> StorageError {
    StorageError(
      .corrupted,
      "the database in \(directory) is corrupt: \(what). Keep the directory as evidence, and "
        + "rebuild this node from the cluster under a new incarnation")
  }
}

/// Runs file operations, and turns a `FileError` into a `StorageError`.
func onDisk<Value>(_ body: () throws(FileError) -> Value) throws(StorageError) -> Value {
  do throws(FileError) {
    return try body()
  } catch {
    switch error.code {
    case .noSpace: throw StorageError(.full, error.description)
    case .locked(let holder):
      let process = holder.map { "process \($0)" } ?? "another process"
      throw StorageError(
        .locked,
        "\(process) uses the store in \(FilePath.parent(of: error.path)): stop it first, or give "
          + "this node a directory of its own")
    default: throw StorageError(.io, error.description)
    }
  }
}

/// Calls a RocksDB function that reports errors as a text.
func rocks<Result>(
  in directory: String,
  _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>) -> Result
) throws(StorageError) -> Result {
  var message: UnsafeMutablePointer<CChar>?
  let result = body(&message)
  guard let message else { return result }
  defer { rocksdb_free(message) }
  throw StorageError(rocksDB: String(cString: message), in: directory)
}
#endif
