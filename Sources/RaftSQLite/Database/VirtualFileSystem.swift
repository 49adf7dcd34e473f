#if SQLite
import CRaftSQLite
import RaftConcurrency
import RaftPlatform

/// A file layer for SQLite, which starts as a copy of the system's; it must outlive its connections.
///
/// SQLite searches all layers that it knows to open any database, so this one is known only when needed.
final class VirtualFileSystem {
  let name: String
  private let vfs = UnsafeMutablePointer<raft_sqlite_vfs>.allocate(capacity: 1)
  private let userCount = Guarded(0)

  /// - Parameter owner: The object that the layer's functions get, which is not retained.
  init(owner: AnyObject, _ configure: (inout sqlite3_vfs) -> Void) {
    guard let system = sqlite3_vfs_find(SQLiteLibrary.fileSystem) else {
      preconditionFailure("SQLite cannot start")
    }
    self.name = "raft-\(self.vfs)"
    var vfs = raft_sqlite_vfs(
      base: system.pointee, system: system, owner: Unmanaged.passUnretained(owner).toOpaque())
    let name = UnsafeMutableBufferPointer<CChar>.allocate(capacity: self.name.utf8CString.count)
    _ = name.initialize(from: self.name.utf8CString)
    (vfs.base.zName, vfs.base.pNext) = (UnsafePointer(name.baseAddress), nil)
    configure(&vfs.base)
    self.vfs.initialize(to: vfs)
  }

  deinit {
    self.vfs.pointee.base.zName.deallocate()
    self.vfs.deallocate()
  }

  var base: UnsafeMutablePointer<sqlite3_vfs> {
    UnsafeMutableRawPointer(self.vfs).assumingMemoryBound(to: sqlite3_vfs.self)
  }

  /// Runs a body that opens or attaches a database.
  func whileKnown<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
    self.userCount.withLock { count in
      count += 1
      if count == 1 { sqlite3_vfs_register(self.base, 0) }
    }
    defer {
      self.userCount.withLock { count in
        count -= 1
        if count == 0 { sqlite3_vfs_unregister(self.base) }
      }
    }
    return try body()
  }
}

extension raft_sqlite_vfs {
  /// Reads the structure that SQLite passes to a function.
  init(_ vfs: UnsafeMutablePointer<sqlite3_vfs>?) {
    self = UnsafeRawPointer(vfs)?.load(as: Self.self) ?? Self()
  }
}

/// Repeats a call of SQLite's own file system for up to a minute, while the process has no descriptor left.
func waitingForDescriptors(if waits: Bool = true, _ call: () -> Int32) -> Int32 {
  for _ in 0..<(waits ? 600 : 0) {
    errno = 0
    let code = call()
    guard code & 0xFF == SQLITE_CANTOPEN, errno == EMFILE || errno == ENFILE else { return code }
    sqlite3_sleep(100)
  }
  return call()
}

/// Opens a file in SQLite's own file system, which settles for reading if its first attempt had no descriptor.
func openAsAsked(
  _ name: UnsafePointer<CChar>?, in system: UnsafeMutablePointer<sqlite3_vfs>,
  _ file: UnsafeMutablePointer<sqlite3_file>?, _ flags: Int32,
  _ result: UnsafeMutablePointer<Int32>?
) -> Int32 {
  errno = 0
  let code = system.pointee.xOpen(system, name, file, flags, result)
  guard code == SQLITE_OK, case let failure = errno, failure == EMFILE || failure == ENFILE,
    (result?.pointee ?? 0) & ~flags & SQLITE_OPEN_READONLY != 0
  else { return code }
  _ = file?.pointee.pMethods.pointee.xClose(file)
  file?.pointee.pMethods = nil
  errno = failure
  return SQLITE_CANTOPEN
}
#endif
