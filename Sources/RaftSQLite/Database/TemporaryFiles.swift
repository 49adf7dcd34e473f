#if SQLite
import CRaftSQLite
import Raft
import RaftConcurrency
import RaftFiles
import RaftPlatform

/// Makes SQLite's temporary files beside the database, or in `SQLITE_TMPDIR` if that is usable.
///
/// SQLite's own search ends at `/tmp` and the working directory, which may be read-only.
final class TemporaryFiles: @unchecked Sendable {
  private let files = SystemFileSystem()
  /// The one path of all files, since each is unlinked before the next is made.
  private let path = Monitor("")
  /// The same for SQLite, which keeps the pointer while a file is open.
  private var name: UnsafeMutablePointer<CChar>?

  deinit { free(self.name) }

  /// Chooses the directory by making a file there; call it before the first connection is opened.
  func prepare(beside database: String) throws(StorageError) {
    guard self.name == nil else { return }
    var path = database + "-temp"
    // Other databases may share this directory.
    if let directory = getenv("SQLITE_TMPDIR").map({ String(cString: $0) }), !directory.isEmpty,
      case let other = FilePath.joining(directory, "raft-\(UInt64.random(in: 0...UInt64.max))"),
      (try? self.probe(other)) != nil
    {
      path = other
    } else {
      do { try self.probe(path) } catch {
        throw StorageError(
          error.kind, "SQLite needs temporary files, here or in SQLITE_TMPDIR: \(error.message)")
      }
    }
    self.path.withLock { $0 = path }
    // An empty list of parameters follows the name.
    self.name = calloc(path.utf8.count + 4, 1).assumingMemoryBound(to: CChar.self)
    self.name?.update(from: path, count: path.utf8.count)
  }

  private func probe(_ path: String) throws(StorageError) {
    try onDisk {
      // A crash may have left the file.
      try self.files.open(path, .createIfMissing).close()
      try self.files.remove(path)
    }
  }

  /// Does what the system's `xOpen` does for a file without a name.
  func open(
    with system: UnsafeMutablePointer<sqlite3_vfs>, _ file: UnsafeMutablePointer<sqlite3_file>?,
    _ flags: Int32, _ result: UnsafeMutablePointer<Int32>?
  ) -> Int32 {
    // With this flag, the system's layer unlinks the file before it returns.
    let code = self.path.withLock { _ in
      system.pointee.xOpen(system, self.name, file, flags | SQLITE_OPEN_DELETEONCLOSE, result)
    }
    return code & 0xFF == SQLITE_CANTOPEN ? raft_sqlite_no_temporary_file : code
  }

  /// Whether a file of a query may grow: it leaves as much space as it takes, for the server's writes.
  func admitsQueryFile(from size: Int64, to end: Int64) -> Bool {
    guard size >> 20 != end >> 20 else { return true }
    let directory = FilePath.parent(of: self.path.withLock { $0 })
    return (try? self.files.availableBytes(at: directory)).map { $0 > end } ?? true
  }
}
#endif
