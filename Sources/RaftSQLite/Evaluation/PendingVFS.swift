#if SQLite
import CRaftSQLite
import Raft

/// The *virtual file system* of the connection that runs commands on the leader: it opens no real database.
///
/// The database is a ``PendingDatabase``, and journals and temporary files are ``ScratchFile``s. It must
/// outlive its connection.
final class PendingVFS {
  private final class OpenFile {
    let content: any VirtualFile
    /// Whether it holds the intermediate results of a statement.
    let isTemporary: Bool
    unowned let system: PendingVFS

    init(_ content: any VirtualFile, isTemporary: Bool, in system: PendingVFS) {
      (self.content, self.isTemporary, self.system) = (content, isTemporary, system)
    }
  }

  private typealias Handle = UnsafeMutablePointer<sqlite3_file>?

  /// Set at the end of `init`.
  private(set) var system: VirtualFileSystem?
  let database: PendingDatabase
  /// The time, in milliseconds since 1970.
  var now: Int64 = 0
  /// By how many bytes the files with intermediate results have grown.
  var temporaryBytes = 0
  var didGrow: () -> Void = {}
  /// The first error of a file; SQLite gets only a code.
  var failure: StorageError?
  private let path: String
  private let methods = UnsafeMutablePointer<sqlite3_io_methods>.allocate(capacity: 1)

  init(_ database: PendingDatabase, at path: String) {
    (self.database, self.path) = (database, path)
    self.methods.initialize(to: Self.makeMethods())
    self.system = VirtualFileSystem(owner: self) { vfs in
      vfs.szOsFile = Int32(MemoryLayout<(sqlite3_file, UnsafeRawPointer)>.size)
      vfs.xOpen = { vfs, _, file, flags, result in
        result?.pointee = flags
        (unretained(raft_sqlite_vfs(vfs).owner) as PendingVFS).open(file, flags: flags)
        return SQLITE_OK
      }
      vfs.xDelete = { _, _, _ in SQLITE_OK }
      vfs.xAccess = { _, _, _, exists in
        exists?.pointee = 0
        return SQLITE_OK
      }
      vfs.xCurrentTimeInt64 = { vfs, time in
        time?.pointee = julianMilliseconds(
          (unretained(raft_sqlite_vfs(vfs).owner) as PendingVFS).now)
        return SQLITE_OK
      }
    }
  }

  deinit { self.methods.deallocate() }

  private func open(_ file: Handle, flags: Int32) {
    let isDatabase = flags & SQLITE_OPEN_MAIN_DB != 0
    let opened = OpenFile(
      isDatabase ? self.database : ScratchFile(beside: self.path),
      isTemporary: flags
        & (SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_TRANSIENT_DB | SQLITE_OPEN_TEMP_DB) != 0, in: self
    )
    file?.pointee.pMethods = UnsafePointer(self.methods)
    Self.slot(of: file)?.initialize(to: .passRetained(opened))
  }

  /// Where the object of a file is: behind SQLite's part.
  private static func slot(of file: Handle) -> UnsafeMutablePointer<Unmanaged<OpenFile>>? {
    UnsafeMutableRawPointer(file?.successor())?.assumingMemoryBound(to: Unmanaged<OpenFile>.self)
  }

  private static func use(_ file: Handle, _ body: (OpenFile) throws -> Int32) -> Int32 {
    guard let opened = Self.slot(of: file)?.pointee.takeUnretainedValue() else {
      return SQLITE_IOERR
    }
    do { return try body(opened) } catch {
      opened.system.failure = opened.system.failure ?? error as? StorageError
      return SQLITE_IOERR
    }
  }

  private static func makeMethods() -> sqlite3_io_methods {
    var methods = sqlite3_io_methods()
    methods.iVersion = 1
    methods.xClose = { file in
      PendingVFS.slot(of: file)?.pointee.release()
      return SQLITE_OK
    }
    methods.xRead = { PendingVFS.read($0, $1, Int($2), at: Int($3)) }
    methods.xWrite = { PendingVFS.write($0, $1, Int($2), at: Int($3)) }
    methods.xTruncate = { file, size in
      PendingVFS.use(file) {
        $0.content.truncate(to: Int(size))
        return SQLITE_OK
      }
    }
    methods.xFileSize = { file, size in
      PendingVFS.use(file) {
        size?.pointee = Int64($0.content.size)
        return SQLITE_OK
      }
    }
    methods.xSync = { _, _ in SQLITE_OK }
    methods.xLock = { _, _ in SQLITE_OK }
    methods.xUnlock = { _, _ in SQLITE_OK }
    methods.xCheckReservedLock = { _, isLocked in
      isLocked?.pointee = 0
      return SQLITE_OK
    }
    methods.xFileControl = { _, _, _ in SQLITE_NOTFOUND }
    methods.xSectorSize = { _ in 512 }
    methods.xDeviceCharacteristics = { _ in
      SQLITE_IOCAP_SAFE_APPEND | SQLITE_IOCAP_SEQUENTIAL | SQLITE_IOCAP_POWERSAFE_OVERWRITE
    }
    return methods
  }

  private static func read(
    _ file: Handle, _ bytes: UnsafeMutableRawPointer?, _ count: Int, at offset: Int
  )
    -> Int32
  {
    Self.use(file) { opened in
      guard let bytes else { return SQLITE_IOERR }
      let present = max(0, min(count, opened.content.size - offset))
      try opened.content.read(into: bytes, count: present, at: offset)
      guard present < count else { return SQLITE_OK }
      (bytes + present).initializeMemory(as: UInt8.self, repeating: 0, count: count - present)
      return raft_sqlite_short_read
    }
  }

  private static func write(
    _ file: Handle, _ bytes: UnsafeRawPointer?, _ count: Int, at offset: Int
  )
    -> Int32
  {
    Self.use(file) { opened in
      guard let bytes else { return SQLITE_IOERR }
      let (size, database) = (opened.content.size, opened.system.database)
      guard opened.content === database || size <= ScratchFile.memoryMax + database.room.forDeletion
      else { throw StorageError(.full, "the disks have no room for its temporary files") }
      try opened.content.write(bytes, count: count, at: offset)
      if opened.isTemporary { opened.system.temporaryBytes += opened.content.size - size }
      if opened.content.size > size { opened.system.didGrow() }
      return SQLITE_OK
    }
  }
}
#endif
