#if SQLite
import CRaftSQLite
import RaftCodec
import RaftConcurrency
import RaftPlatform
import Synchronization

/// Lies between SQLite and the system's files, as two of its *virtual file systems*.
///
/// It checks each page that is read, lets frozen states save a page before it is overwritten, and
/// gives the writing connection the time of the log and a limit for temporary files. It must
/// outlive the connections.
final class ChecksumVFS: @unchecked Sendable {
  private struct Observer {
    weak var file: FrozenFile?
  }

  /// The files whose functions are replaced.
  private enum Kind: Int, CaseIterable {
    case database, log, temporary, journal, query
  }

  static let pageSize = 4096
  /// The end of each page, which SQLite leaves alone.
  static let reservedSize = 8

  /// The layers of the writing connection and of the others; set at the end of `init`.
  private(set) var systems: (writer: VirtualFileSystem?, reader: VirtualFileSystem?)
  /// The time of the writing connection, in milliseconds since 1970; only its thread uses this.
  var now: Int64 = 0
  /// Receives the growth of a temporary file of the writing connection; `false` forbids it.
  var admitsGrowth: (Int) -> Bool = { _ in true }
  /// Whether the disk had no space for the writing connection; only its thread uses this.
  var wasDiskFull = false
  /// Unless it is `nil`, collects the pages that the writing connection writes; only its thread uses this.
  var changedPages: Set<Int>?
  /// Is called before each write to the write-ahead log; set while nothing is written.
  var willWriteLog: (() -> Void)?
  let temporaryFiles = TemporaryFiles()
  let space: DiskSpace
  /// Set while the machine opens a reading connection, whose failure would end the server.
  let checksSchema = Atomic(false)
  let repair: PageRepair
  let index: LogIndexCopy
  /// The hashes, as page 0, of the pages that this process has written to the write-ahead log or
  /// found there, by their offsets.
  ///
  /// SQLite checks the log only when it opens it.
  private let logChecksums = Guarded<[Int64: UInt64]>([:])
  private let methods = UnsafeMutablePointer<raft_sqlite_methods>.allocate(
    capacity: Kind.allCases.count)
  private let methodsLock = Guarded(())
  /// The page that the writing connection is writing.
  private let page = Page()
  private let observers = Monitor<[Observer]>([])

  init(for path: String) {
    self.space = DiskSpace(of: path)
    (self.repair, self.index) = (PageRepair(of: path), LogIndexCopy(of: path))
    self.repair.prepare.replace { [weak self] in self?.findCopies() }
    // This must precede the first use of SQLite.
    _ = AllocationHook.isInstalled
    self.methods.initialize(repeating: raft_sqlite_methods(), count: Kind.allCases.count)
    self.systems.reader = VirtualFileSystem(owner: self) {
      $0.xOpen = { ChecksumVFS.open($0, $1, $2, $3, $4) }
    }
    self.systems.writer = VirtualFileSystem(owner: self) { vfs in
      vfs.xOpen = { ChecksumVFS.open($0, $1, $2, $3, $4) }
      vfs.xCurrentTimeInt64 = { vfs, time in
        let layer: ChecksumVFS = unretained(raft_sqlite_vfs(vfs).owner)
        time?.pointee = julianMilliseconds(layer.now)
        return SQLITE_OK
      }
    }
  }

  deinit { self.methods.deallocate() }

  /// Call it after the last connection has closed the write-ahead log.
  func forgetLog() { self.logChecksums.withLock { $0 = [:] } }

  // MARK: Checksums

  /// The last bytes of a page: a checksum of content and offset, and a bit that makes them not 0.
  private static func pageTrailer(of page: UnsafeRawBufferPointer, at offset: Int) -> UInt64 {
    let content = UnsafeRawBufferPointer(rebasing: page.dropLast(Self.reservedSize))
    let number = UInt32(truncatingIfNeeded: offset / Self.pageSize)
    return (1 << 32 | UInt64(CRC32C.checksum(of: content, after: number))).littleEndian
  }

  /// Gives a page the trailer that it has in the database file.
  static func addTrailer(to page: UnsafeMutableRawPointer, at offset: Int) {
    let trailer = Self.pageTrailer(of: .init(start: page, count: Self.pageSize), at: offset)
    page.storeBytes(of: trailer, toByteOffset: Self.pageSize - Self.reservedSize, as: UInt64.self)
  }

  /// Notes the checksum of a page that is written to the write-ahead log.
  func noteLogPage(_ page: UnsafeRawBufferPointer, at offset: Int64) {
    let checksum = Page.hash(of: page, as: 0)
    self.logChecksums.withLock { $0[offset] = checksum }
  }

  /// The hash of a frame's page as that page of the database.
  func hash(ofFrame frame: Int, as number: Int) -> UInt64? {
    let offset = Int64(WriteAheadLog.offset(ofFrame: frame) + WriteAheadLog.frameHeaderSize)
    return self.logChecksums.withLock { $0[offset] }.map { $0 &* (2 * UInt64(number) + 1) }
  }

  /// Whether a page has the trailer of its content.
  static func hasTrailer(_ page: UnsafeRawBufferPointer, at offset: Int) -> Bool {
    page.loadUnaligned(fromByteOffset: Page.contentSize, as: UInt64.self)
      == Self.pageTrailer(of: page, at: offset)
  }

  /// Whether a page has its trailer, or has none and is not all zeros.
  ///
  /// Pages in the write-ahead log have none, and `sqlite3` copies them to the file as they are.
  static func isIntact(_ page: UnsafeRawBufferPointer, at offset: Int) -> Bool {
    guard page.loadUnaligned(fromByteOffset: Page.contentSize, as: UInt64.self) == 0 else {
      return Self.hasTrailer(page, at: offset)
    }
    // SQLite never writes the page at 1 GiB, where it puts its locks.
    return offset == 1 << 30 || page.contains { $0 != 0 }
  }

  // MARK: Frozen states

  /// Notifies a frozen file of each page before it changes, as long as the object exists.
  func add(_ file: FrozenFile) {
    self.observers.withLock { $0 = $0.filter { $0.file != nil } + [Observer(file: file)] }
  }

  var hasFrozenFiles: Bool { self.observers.withLock { $0 }.contains { $0.file != nil } }

  /// Ends all frozen files, because the database file is closed.
  func closeFrozenFiles(because reason: String = "the database was closed") {
    for observer in self.observers.withLock({ exchange(&$0, with: []) }) {
      observer.file?.close(because: reason)
    }
  }

  // MARK: Calls of SQLite

  private typealias File = UnsafeMutablePointer<sqlite3_file>?

  private static func extended(_ file: File) -> raft_sqlite_methods {
    UnsafeRawPointer(file?.pointee.pMethods)?.load(as: raft_sqlite_methods.self) ?? .init()
  }

  private static func open(
    _ vfs: UnsafeMutablePointer<sqlite3_vfs>?, _ name: UnsafePointer<CChar>?, _ file: File,
    _ flags: Int32, _ result: UnsafeMutablePointer<Int32>?
  ) -> Int32 {
    let own = raft_sqlite_vfs(vfs)
    let layer: ChecksumVFS = unretained(own.owner)
    let code =
      name == nil
      ? layer.temporaryFiles.open(with: own.system, file, flags, result)
      : waitingForDescriptors(
        if: vfs == layer.systems.writer?.base || layer.checksSchema.load(ordering: .relaxed)
      ) {
        openAsAsked(name, in: own.system, file, flags, result)
      }
    // Journals of savepoints are left out: their size depends on the batch.
    let temporary = SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_TRANSIENT_DB
    let kind: Kind? =
      switch flags {
      case _ where flags & SQLITE_OPEN_MAIN_DB != 0: .database
      case _ where flags & SQLITE_OPEN_WAL != 0: .log
      case _ where vfs == layer.systems.writer?.base: flags & temporary != 0 ? .temporary : .journal
      default: name == nil ? .query : nil
      }
    guard code == SQLITE_OK, let kind, let system = file?.pointee.pMethods else { return code }
    let methods = layer.methods + kind.rawValue
    // Queries may come here at the same time.
    layer.methodsLock.withLock { _ in
      guard methods.pointee.system == nil else { return }
      methods.pointee = raft_sqlite_methods(base: system.pointee, system: system, owner: own.owner)
      // Version 3 could map the file into memory.
      methods.pointee.base.iVersion = min(2, system.pointee.iVersion)
      switch kind {
      case .database:
        methods.pointee.base.xRead = { ChecksumVFS.read($0, $1, $2, $3) }
        methods.pointee.base.xWrite = { ChecksumVFS.write($0, $1, $2, $3) }
        methods.pointee.base.xTruncate = { ChecksumVFS.truncate($0, $1) }
        if system.pointee.iVersion > 1, system.pointee.xShmMap != nil {
          methods.pointee.base.xShmMap = { ChecksumVFS.mapIndex($0, $1, $2, $3, $4) }
        }
      case .log:
        methods.pointee.base.xRead = { ChecksumVFS.readLog($0, $1, $2, $3) }
        methods.pointee.base.xWrite = { ChecksumVFS.writeLog($0, $1, $2, $3) }
      case .temporary: methods.pointee.base.xWrite = { ChecksumVFS.writeTemporary($0, $1, $2, $3) }
      case .journal: methods.pointee.base.xWrite = { ChecksumVFS.writeThrough($0, $1, $2, $3) }
      case .query: methods.pointee.base.xWrite = { ChecksumVFS.writeForQuery($0, $1, $2, $3) }
      }
    }
    file?.pointee.pMethods = UnsafeRawPointer(methods).assumingMemoryBound(
      to: sqlite3_io_methods.self)
    return code
  }

  /// Reads from the system's file; what the device fails to read twice is corrupt.
  private static func readTwice(
    _ file: File, _ bytes: UnsafeMutableRawPointer?, _ count: Int32, _ offset: Int64
  ) -> Int32 {
    for _ in 0..<2 {
      let code = Self.extended(file).system.pointee.xRead(file, bytes, count, offset)
      if code == SQLITE_OK || code == raft_sqlite_short_read || errno != EIO { return code }
    }
    return raft_sqlite_bad_checksum
  }

  private static func read(
    _ file: File, _ bytes: UnsafeMutableRawPointer?, _ count: Int32, _ offset: Int64
  ) -> Int32 {
    let methods = Self.extended(file)
    guard count == Self.pageSize else {
      // The header is read before the log is recovered; newer versions read long values in parts.
      let check = withUnsafeTemporaryAllocation(byteCount: Self.pageSize, alignment: 8) {
        guard offset >= Self.pageSize else { return SQLITE_OK }
        return Self.read(file, $0.baseAddress, Int32($0.count), offset - offset % Int64($0.count))
      }
      // The check may repair the page, so it comes first.
      let code = Self.readTwice(file, bytes, count, offset)
      return code == SQLITE_OK ? check : code
    }
    let layer: ChecksumVFS = unretained(methods.owner)
    let (repair, number) = (layer.repair, Int(offset) / Self.pageSize + 1)
    if layer.index.hasCopies { try? repair.excluded { layer.noteCopies() } }
    let page = UnsafeMutableRawBufferPointer(start: bytes, count: Self.pageSize)
    func readChecked() -> Int32 {
      switch Self.readTwice(file, bytes, count, offset) {
      case SQLITE_OK where repair.hashes.matches(.init(page), as: number): SQLITE_OK
      case SQLITE_OK: raft_sqlite_bad_checksum
      // SQLite would take the pages of a truncated file for zeros.
      case raft_sqlite_short_read where repair.hashes.has(number): raft_sqlite_bad_checksum
      case let code: code
      }
    }
    var code = readChecked()
    if code != SQLITE_OK, code != raft_sqlite_short_read, repair.repair(pageAt: Int(offset)) {
      code = readChecked()
    }
    page.storeBytes(of: 0, toByteOffset: Page.contentSize, as: UInt64.self)
    return code
  }

  private static func write(
    _ file: File, _ bytes: UnsafeRawPointer?, _ count: Int32, _ offset: Int64
  )
    -> Int32
  {
    let methods = Self.extended(file)
    guard count == Self.pageSize else { return SQLITE_IOERR }
    let layer: ChecksumVFS = unretained(methods.owner)
    for observer in layer.observers.withLock({ $0 }) { observer.file?.save(pageAt: Int(offset)) }
    let page = layer.page
    UnsafeMutableRawBufferPointer(start: page.start, count: Self.pageSize)
      .copyMemory(from: UnsafeRawBufferPointer(start: bytes, count: Self.pageSize))
    Self.addTrailer(to: page.start, at: Int(offset))
    let code = Self.waitingForSpace(file) { $0.xWrite(file, page.start, count, offset) }
    if code == SQLITE_OK { layer.repair.hashes.note(page.bytes, as: Int(offset) / Page.size + 1) }
    return code
  }

  private static func truncate(_ file: File, _ size: Int64) -> Int32 {
    let methods = Self.extended(file)
    let layer: ChecksumVFS = unretained(methods.owner)
    for observer in layer.observers.withLock({ $0 }) { observer.file?.save(pagesFrom: Int(size)) }
    layer.repair.hashes.truncate(toPages: Int(size) / Page.size)
    return methods.system.pointee.xTruncate(file, size)
  }

  private static func readLog(
    _ file: File, _ bytes: UnsafeMutableRawPointer?, _ count: Int32, _ offset: Int64
  ) -> Int32 {
    let methods = Self.extended(file)
    let code = Self.readTwice(file, bytes, count, offset)
    guard code == SQLITE_OK || code == raft_sqlite_short_read, count == Self.pageSize,
      let checksum = (unretained(methods.owner) as ChecksumVFS).logChecksums.withLock({ $0[offset] }
      ),
      checksum != Page.hash(of: UnsafeRawBufferPointer(start: bytes, count: Self.pageSize), as: 0)
    else { return code }
    (unretained(methods.owner) as ChecksumVFS).repair
      .noteFailure(of: "a page", because: "it is in the write-ahead log")
    return raft_sqlite_bad_checksum
  }

  private static func writeLog(
    _ file: File, _ bytes: UnsafeRawPointer?, _ count: Int32, _ offset: Int64
  ) -> Int32 {
    let layer: ChecksumVFS = unretained(Self.extended(file).owner)
    layer.willWriteLog?()
    layer.space.noteWritten(Int(count))
    if offset == 0 {
      if !layer.index.uncopied.isEmpty {
        try? layer.repair.excluded { layer.noteCopies(ofAll: true) }
      }
      layer.index.restart()
    }
    if count == Self.pageSize {
      layer.noteLogPage(UnsafeRawBufferPointer(start: bytes, count: Self.pageSize), at: offset)
    } else if count == WriteAheadLog.frameHeaderSize, let bytes {
      let page = Int(bytes.loadUnaligned(as: UInt32.self).bigEndian)
      layer.changedPages?.insert(page)
      layer.index.noteWritten(frame: Int(offset) / (Int(count) + Self.pageSize) + 1, as: page)
    }
    return Self.writeThrough(file, bytes, count, offset)
  }

  private static func writeTemporary(
    _ file: File, _ bytes: UnsafeRawPointer?, _ count: Int32, _ offset: Int64
  ) -> Int32 {
    let (methods, end) = (Self.extended(file), offset + Int64(count))
    var size: Int64 = 0
    let code = methods.system.pointee.xFileSize(file, &size)
    guard code == SQLITE_OK else { return code }
    guard end <= size || (unretained(methods.owner) as ChecksumVFS).admitsGrowth(Int(end - size))
    else { return SQLITE_FULL }
    return Self.writeThrough(file, bytes, count, offset)
  }

  /// Writes for the writing connection, and notes a full disk: SQL can cause the same error.
  private static func writeThrough(
    _ file: File, _ bytes: UnsafeRawPointer?, _ count: Int32, _ offset: Int64
  ) -> Int32 {
    let methods = Self.extended(file)
    let code = Self.waitingForSpace(file) { $0.xWrite(file, bytes, count, offset) }
    if code == SQLITE_FULL { (unretained(methods.owner) as ChecksumVFS).wasDiskFull = true }
    return code
  }

  /// SQLite allocates only the last block of each page, and blocks can be smaller than pages.
  private static func mapIndex(
    _ file: File, _ region: Int32, _ size: Int32, _ extends: Int32,
    _ start: UnsafeMutablePointer<UnsafeMutableRawPointer?>?
  ) -> Int32 {
    Self.waitingForSpace(file) { system in
      let code = waitingForDescriptors { system.xShmMap(file, region, size, extends, start) }
      guard code == SQLITE_OK, extends != 0, let memory = start?.pointee else { return code }
      guard !raft_allocate_mapping(memory, Int(size)) else { return code }
      start?.pointee = nil
      return SQLITE_FULL
    }
  }

  private static func waitingForSpace(_ file: File, _ call: (sqlite3_io_methods) -> Int32) -> Int32
  {
    let methods = Self.extended(file)
    let space = (unretained(methods.owner) as ChecksumVFS).space
    return space.retrying {
      $0 == SQLITE_FULL || $0 & 0xFF == SQLITE_IOERR && (errno == ENOSPC || errno == EDQUOT)
    } _: {
      errno = 0
      return space.rejectsWrite ? SQLITE_FULL : call(methods.system.pointee)
    }
  }

  private static func writeForQuery(
    _ file: File, _ bytes: UnsafeRawPointer?, _ count: Int32, _ offset: Int64
  ) -> Int32 {
    let methods = Self.extended(file)
    let files = (unretained(methods.owner) as ChecksumVFS).temporaryFiles
    guard files.admitsQueryFile(from: offset, to: offset + Int64(count)) else { return SQLITE_FULL }
    return methods.system.pointee.xWrite(file, bytes, count, offset)
  }
}

/// Converts milliseconds since 1970 to SQLite's time, which begins with the Julian period.
func julianMilliseconds(_ milliseconds: Int64) -> Int64 { milliseconds + 210_866_760_000_000 }
#endif
