#if SQLite
import CRaftSQLite
import Raft
import RaftConcurrency

/// Reads and writes the pages of a database in its write-ahead log, as a connection of SQLite would.
///
/// SQLite has no call that writes a page, so this follows its documented formats of the log and of the log's
/// index in shared memory (sqlite.org/walformat.html). It takes the same locks, so queries and other
/// processes see whole transactions. It uses the files of a connection that has read from the database, and
/// that must not be in a transaction meanwhile.
final class WriteAheadLog: PageTarget {
  /// The header of the index, of which there are two copies.
  private struct Header: BitwiseCopyable {
    var version: UInt32 = 0, unused: UInt32 = 0, changeCount: UInt32 = 0
    var isInitialized: UInt8 = 0, isBigEndian: UInt8 = 0, pageSize: UInt16 = 0
    var frameCount: UInt32 = 0, pageCount: UInt32 = 0
    var frameChecksum: Checksum = (0, 0), salt: Checksum = (0, 0), checksum: Checksum = (0, 0)
  }

  private typealias Checksum = (UInt32, UInt32)
  private typealias Handle = UnsafeMutablePointer<sqlite3_file>

  static let (headerSize, frameHeaderSize) = (32, 24)
  static let indexVersion: UInt32 = 3_007_000
  private static let frameSize = frameHeaderSize + Page.size
  /// SQLite's file layer writes less than 128 KiB at once.
  private static let bufferedFramesMax = 31
  /// A longer transaction is synced as it grows, since one long sync would also stall the Raft log.
  static let unsyncedFramesMax = 2048
  /// The words of the index after the headers.
  private static let (copiedWord, readMarkWords, attemptedWord) = (24, 26...29, 32)
  private static let (writeLock, readLocks): (Int32, Range<Int32>) = (0, 4..<8)

  /// When the log begins anew, it is cut to this size.
  var bytesKept = Writer.logBytesKept
  private let connection: Connection
  private let layer: ChecksumVFS
  private let database: Handle
  private let log: Handle
  private var regions: [UnsafeMutablePointer<UInt32>] = []
  /// The header that the open transaction will publish.
  private var open: Header?
  /// The newest frame of each page in that transaction.
  private var openFrames: [Int: Int] = [:]
  /// The last frames of the transaction, which are not written yet.
  private var buffer: [UInt8] = []
  /// A transaction that keeps the writer's lock, but that no read sees.
  private var suspended: (header: Header, frames: [Int: Int])?

  init(_ connection: Connection, _ layer: ChecksumVFS) throws(StorageError) {
    var handles: (database: Handle?, log: Handle?)
    sqlite3_file_control(connection.handle, "main", SQLITE_FCNTL_FILE_POINTER, &handles.database)
    sqlite3_file_control(connection.handle, "main", SQLITE_FCNTL_JOURNAL_POINTER, &handles.log)
    guard let database = handles.database, let log = handles.log, log.pointee.pMethods != nil else {
      throw StorageError(.io, "SQLite has no write-ahead log: the file system must support mmap")
    }
    (self.connection, self.layer, self.database, self.log) = (connection, layer, database, log)
    try self.noteCommit()
  }

  deinit { self.layer.index.close() }

  var isInTransaction: Bool { self.open != nil }

  /// The pages of the open transaction.
  var openCount: Int { self.openFrames.count }

  /// The pages of the suspended transaction; 0 without one.
  var suspendedCount: Int { self.suspended?.frames.count ?? 0 }

  // MARK: Reading

  /// Reads a page as the open transaction has it, or else the last committed one.
  func read(_ number: Int, into page: Page) throws(StorageError) {
    let header = if let open { open } else { try self.readHeader() }
    let last = Int(header.frameCount)
    let size = Int32(Page.size)
    // Another process may have emptied the log.
    guard let frame = self.openFrames[number] ?? self.layer.index.frame(of: number), frame <= last
    else {
      let offset = Int64((number - 1) * Page.size)
      return try self.connection.check(
        self.database.pointee.pMethods.pointee.xRead(self.database, page.start, size, offset))
    }
    let buffered = self.buffer.count - (last - frame) * Self.frameSize - Page.size
    guard buffered < 0 else {
      return self.buffer.withUnsafeBytes {
        UnsafeMutableRawBufferPointer(start: page.start, count: Page.size)
          .copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[buffered..<buffered + Page.size]))
      }
    }
    let offset = Int64(Self.offset(ofFrame: frame) + Self.frameHeaderSize)
    let code = self.log.pointee.pMethods.pointee.xRead(self.log, page.start, size, offset)
    // Outside a transaction, it may also have done so just now.
    if code != SQLITE_OK, self.open == nil, try self.readHeader().frameCount < frame {
      return try self.read(number, into: page)
    }
    try self.connection.check(code)
  }

  func knownHash(of number: Int) -> UInt64? {
    guard self.openFrames[number] == nil, self.layer.index.frame(of: number) == nil else {
      return nil
    }
    return self.layer.repair.hashes.hash(of: number)
  }

  /// The committed frames that no checkpoint has copied.
  func uncopiedFrames() throws(StorageError) -> Range<Int> {
    let last = Int(try self.readHeader().frameCount)
    return min(Int(try self.region(0)[Self.copiedWord]), last) + 1..<last + 1
  }

  /// How many bytes a complete checkpoint would add to the database file.
  func fileGrowth() throws(StorageError) -> Int {
    var size: Int64 = 0
    try self.connection.check(
      self.database.pointee.pMethods.pointee.xFileSize(self.database, &size))
    return Int(try self.readHeader().pageCount) * Page.size - Int(size)
  }

  /// The pages whose committed content is not in the database file yet.
  func uncopiedPages() throws(StorageError) -> Set<Int> {
    try self.layer.index.check()
    var pages = Set<Int>()
    for frame in try self.uncopiedFrames() {
      pages.insert(try self.table(withFrame: frame).page(of: frame))
    }
    return pages
  }

  /// Takes the frames that SQLite has committed or found, from which on the index is checked.
  func noteCommit() throws(StorageError) {
    let header = try self.readHeader()
    _ = try self.table(withFrame: max(1, Int(header.frameCount)))
    self.layer.index.commit(
      through: Int(header.frameCount), changeCount: header.changeCount, in: self.regions)
    self.openFrames.removeAll(keepingCapacity: self.openFrames.count <= Self.unsyncedFramesMax)
  }

  // MARK: Writing

  /// Adds a page to the transaction, which it begins if necessary.
  func write(_ page: Page, as number: Int) throws(StorageError) {
    try self.append(page, as: number, pageCount: 0)
    if self.buffer.count >= Self.bufferedFramesMax * Self.frameSize { try self.flush() }
    if self.openFrames.count > Self.unsyncedFramesMax,
      Int(self.open?.frameCount ?? 0).isMultiple(of: Self.unsyncedFramesMax)
    {
      try self.sync()
    }
  }

  /// Sets the open transaction aside until ``resume()``; any write before that drops it.
  func suspend() throws(StorageError) {
    try self.flush()
    self.suspended = self.open.take().map { ($0, exchange(&self.openFrames, with: [:])) }
  }

  /// Opens the suspended transaction again; `false` if there is none.
  func resume() -> Bool {
    guard let (header, frames) = self.suspended.take() else { return false }
    (self.open, self.openFrames) = (header, frames)
    return true
  }

  /// Makes the committed transactions durable.
  func sync() throws(StorageError) {
    try self.connection.check(self.log.pointee.pMethods.pointee.xSync(self.log, SQLITE_SYNC_FULL))
  }

  /// Adds the state page, and commits the transaction without a sync; returns the frames in the log.
  func commit(_ page: Page, of state: PageState) throws(StorageError) -> Int {
    try self.append(page, as: state.statePage, pageCount: state.pageCount)
    try self.flush()
    guard var header = self.open else { return 0 }
    header.pageCount = UInt32(state.pageCount)
    header.changeCount &+= 1
    try self.publish(&header)
    self.open = nil
    try self.noteCommit()
    _ = self.lock(Self.writeLock..<Self.writeLock + 1, SQLITE_SHM_UNLOCK)
    let committed = PageFiles.Committed(state: state, frames: try self.uncopiedFrames())
    // The timer of the buffer can commit while the database is being closed.
    self.layer.repair.files.committed.withLock { if $0 != nil { $0 = committed } }
    return Int(header.frameCount)
  }

  private func append(_ page: Page, as number: Int, pageCount: Int) throws(StorageError) {
    var header = if let open { open } else { try self.begin() }
    let isSwapped = (header.isBigEndian != 0) != (1.bigEndian == 1)
    var words = (UInt32(number).bigEndian, UInt32(pageCount).bigEndian)
    Self.add(&words, count: 8, to: &header.frameChecksum, isSwapped: isSwapped)
    Self.add(page.start, count: Page.size, to: &header.frameChecksum, isSwapped: isSwapped)
    let sum = (header.frameChecksum.0.bigEndian, header.frameChecksum.1.bigEndian)
    withUnsafeBytes(of: (words, header.salt, sum)) { self.buffer += $0 }
    self.buffer += page.bytes
    header.frameCount += 1
    self.open = header
    let frame = Int(header.frameCount)
    self.layer.noteLogPage(
      page.bytes, at: Int64(Self.offset(ofFrame: frame) + Self.frameHeaderSize))
    self.layer.index.noteWritten(frame: frame, as: number)
    self.openFrames[number] = frame
    try self.table(withFrame: frame).add(frame, as: number)
  }

  private func flush() throws(StorageError) {
    guard !self.buffer.isEmpty else { return }
    let first = Int(self.open?.frameCount ?? 0) - self.buffer.count / Self.frameSize + 1
    try self.writeToLog(self.buffer, at: Self.offset(ofFrame: first))
    self.buffer.removeAll(keepingCapacity: true)
  }

  private func writeToLog(_ bytes: [UInt8], at offset: Int) throws(StorageError) {
    try self.connection.check(
      self.log.pointee.pMethods.pointee.xWrite(self.log, bytes, Int32(bytes.count), Int64(offset)))
  }

  /// Takes the writer's lock; if all of the log is in the file and no query reads it, the log begins anew.
  private func begin() throws(StorageError) -> Header {
    if self.suspended.take() != nil {
      self.layer.index.forgetWritten()
      _ = self.lock(Self.writeLock..<Self.writeLock + 1, SQLITE_SHM_UNLOCK)
    }
    // A reader takes this lock for an instant if it sees a header that is being written.
    var attempts = 0
    while case let code = self.lock(Self.writeLock..<Self.writeLock + 1), code != SQLITE_OK {
      attempts += 1
      if code != SQLITE_BUSY || attempts == 2000 { try self.connection.check(code) }
      sqlite3_sleep(1)
    }
    var header = try self.readHeader()
    let words = try self.region(0)
    if header.frameCount > 0, words[Self.copiedWord] == header.frameCount,
      self.lock(Self.readLocks) == SQLITE_OK
    {
      header.frameCount = 0
      try self.publish(&header)
      (words[Self.copiedWord], words[Self.attemptedWord]) = (0, 0)
      for word in Self.readMarkWords {
        words[word] = word == Self.readMarkWords.lowerBound ? 0 : .max
      }
      _ = self.lock(Self.readLocks, SQLITE_SHM_UNLOCK)
    }
    if header.frameCount == 0 { try self.writeLogHeader(&header) }
    return header
  }

  /// Begins the log with a new salt, so that a recovery accepts no earlier frame.
  private func writeLogHeader(_ header: inout Header) throws(StorageError) {
    header.salt = ((header.salt.0.bigEndian &+ 1).bigEndian, .random(in: 0 ... .max))
    (header.isBigEndian, header.pageSize) = (1.bigEndian == 1 ? 1 : 0, UInt16(Page.size))
    let magic = 0x377F_0682 | UInt32(header.isBigEndian)
    var words = [magic, 3_007_000, UInt32(Page.size), 0].map(\.bigEndian)
    words += [header.salt.0, header.salt.1]
    header.frameChecksum = (0, 0)
    Self.add(words, count: 24, to: &header.frameChecksum)
    words += [header.frameChecksum.0.bigEndian, header.frameChecksum.1.bigEndian]
    try self.writeToLog(words.withUnsafeBytes(Array.init), at: 0)
    let methods = self.log.pointee.pMethods.pointee
    // Otherwise, a crash could leave the old header with only the first of the old frames, which would
    // then be taken for newer than the database file.
    try self.sync()
    var size: Int64 = 0
    try self.connection.check(methods.xFileSize(self.log, &size))
    if size > self.bytesKept {
      try self.connection.check(methods.xTruncate(self.log, Int64(self.bytesKept)))
    }
  }

  static func offset(ofFrame frame: Int) -> Int {
    Self.headerSize + (frame - 1) * Self.frameSize
  }

  private static func add(
    _ bytes: UnsafeRawPointer, count: Int, to sum: inout Checksum, isSwapped: Bool = false
  ) {
    var (words, (first, second)) = (bytes.assumingMemoryBound(to: UInt32.self), sum)
    let end = words + count / 4
    while words < end {
      first &+= (isSwapped ? words[0].byteSwapped : words[0]) &+ second
      second &+= (isSwapped ? words[1].byteSwapped : words[1]) &+ first
      words += 2
    }
    sum = (first, second)
  }

  // MARK: Checkpoints

  /// Lets the body's checkpoint end at a frame, and syncs what it has copied.
  ///
  /// SQLite has no such limit, but stops at the mark of a reader, so another connection, which must have
  /// read, poses as one. The body does not run while queries have all marks.
  func limitCheckpoint(
    toFrame frame: Int, as reader: Connection, _ body: () throws(StorageError) -> Void
  ) throws(StorageError) {
    var file: Handle?
    sqlite3_file_control(reader.handle, "main", SQLITE_FCNTL_FILE_POINTER, &file)
    func change(_ lock: Int32, _ operation: Int32) -> Bool {
      file?.pointee.pMethods.pointee.xShmLock(file, lock, 1, operation | SQLITE_SHM_EXCLUSIVE)
        == SQLITE_OK
    }
    defer { withExtendedLifetime(reader) {} }
    let words = try self.region(0)
    // Queries take the first mark that is free.
    let marks = zip(Self.readLocks, Self.readMarkWords).dropFirst().reversed()
    guard let (lock, word) = marks.first(where: { change($0.0, SQLITE_SHM_LOCK) }) else { return }
    words[word] = UInt32(frame)
    do {
      defer {
        words[word] = .max
        _ = change(lock, SQLITE_SHM_UNLOCK)
      }
      try body()
    }
    try self.connection.check(
      self.database.pointee.pMethods.pointee.xSync(self.database, SQLITE_SYNC_FULL))
  }

  // MARK: The index

  private func table(withFrame frame: Int) throws(StorageError) -> LogIndexTable {
    let number = LogIndexTable.region(ofFrame: frame)
    return LogIndexTable(try self.region(number), number: number)
  }

  private func region(_ number: Int) throws(StorageError) -> UnsafeMutablePointer<UInt32> {
    while self.regions.count <= number {
      var start: UnsafeMutableRawPointer?
      try self.connection.check(
        self.database.pointee.pMethods.pointee.xShmMap(
          self.database, Int32(self.regions.count), Int32(4 * LogIndexTable.words), 1, &start))
      guard let start else { throw StorageError(.io, "SQLite cannot map the index of its log") }
      self.regions.append(start.assumingMemoryBound(to: UInt32.self))
    }
    return self.regions[number]
  }

  /// A wrong count of frames would let a leader replicate changes to outdated pages.
  private func readHeader() throws(StorageError) -> Header {
    try self.layer.index.check(onlyHeader: true)
    let words = try self.region(0)
    var (header, attempts) = (UnsafeRawPointer(words).load(as: Header.self), 0)
    while Self.checksum(of: header) != header.checksum {
      attempts += 1
      guard attempts < 100 else { throw self.layer.index.discard(header: words) }
      // The checkpoint of another program may be writing it.
      sqlite3_sleep(10)
      try self.layer.index.check(onlyHeader: true)
      header = UnsafeRawPointer(words).load(as: Header.self)
    }
    guard header.version == Self.indexVersion, header.isInitialized == 1 else {
      throw StorageError(.foreign, "the index of SQLite's log is corrupt, or of an unknown version")
    }
    return header
  }

  private static func checksum(of header: Header) -> Checksum {
    var (copy, sum): (Header, Checksum) = (header, (0, 0))
    Self.add(&copy, count: MemoryLayout<Header>.size - 8, to: &sum)
    return sum
  }

  private func publish(_ header: inout Header) throws(StorageError) {
    header.checksum = Self.checksum(of: header)
    let start = UnsafeMutableRawPointer(try self.region(0))
    // Readers read the copies in the other order, and accept them only if they are equal.
    for offset in [MemoryLayout<Header>.size, 0] {
      self.database.pointee.pMethods.pointee.xShmBarrier(self.database)
      start.storeBytes(of: header, toByteOffset: offset, as: Header.self)
    }
  }

  private func lock(_ locks: Range<Int32>, _ operation: Int32 = SQLITE_SHM_LOCK) -> Int32 {
    self.database.pointee.pMethods.pointee.xShmLock(
      self.database, locks.lowerBound, Int32(locks.count), operation | SQLITE_SHM_EXCLUSIVE)
  }
}
#endif
