#if SQLite
import CSQLite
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
  private static let frameSize = frameHeaderSize + Page.size
  /// SQLite's file layer writes less than 128 KiB at once.
  private static let bufferedFramesMax = 31
  /// Each region of the index has the page numbers of so many frames, and then a hash table of them.
  private static let (regionFrames, regionSlots, regionSize) = (4096, 8192, 32_768)
  /// The headers take the place of so many page numbers in the first region.
  private static let headerWords = 34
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
  /// The last frames of the transaction, which are not written yet.
  private var buffer: [UInt8] = []

  init(_ connection: Connection, _ layer: ChecksumVFS) throws(StorageError) {
    var handles: (database: Handle?, log: Handle?)
    sqlite3_file_control(connection.handle, "main", SQLITE_FCNTL_FILE_POINTER, &handles.database)
    sqlite3_file_control(connection.handle, "main", SQLITE_FCNTL_JOURNAL_POINTER, &handles.log)
    guard let database = handles.database, let log = handles.log, log.pointee.pMethods != nil else {
      throw StorageError(.io, "SQLite has no write-ahead log: the file system must support mmap")
    }
    (self.connection, self.layer, self.database, self.log) = (connection, layer, database, log)
  }

  var isInTransaction: Bool { self.open != nil }

  // MARK: Reading

  /// Reads a page as the open transaction has it, or else the last committed one.
  func read(_ number: Int, into page: Page) throws(StorageError) {
    let header = if let open { open } else { try self.readHeader() }
    let last = Int(header.frameCount)
    let size = Int32(Page.size)
    guard let frame = try self.frame(of: number, through: last) else {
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
    try self.connection.check(
      self.log.pointee.pMethods.pointee.xRead(self.log, page.start, size, offset))
  }

  /// The committed frames that no checkpoint has copied.
  func uncopiedFrames() throws(StorageError) -> Range<Int> {
    let last = Int(try self.readHeader().frameCount)
    return min(Int(try self.region(0)[Self.copiedWord]), last) + 1..<last + 1
  }

  /// The pages whose committed content is not in the database file yet.
  func uncopiedPages() throws(StorageError) -> Set<Int> {
    var pages = Set<Int>()
    for frame in try self.uncopiedFrames() {
      let table = try self.table(withFrame: frame)
      pages.insert(Int(table.pages[frame - table.base - 1]))
    }
    return pages
  }

  /// The newest frame with a page.
  private func frame(of number: Int, through last: Int) throws(StorageError) -> Int? {
    var end = last
    while end > 0 {
      let table = try self.table(withFrame: end)
      var (slot, newest) = (Self.slot(of: number), 0)
      while case let index = Int(table.slots[slot]), index > 0 {
        if table.base + index <= end, table.pages[index - 1] == number {
          newest = max(newest, index)
        }
        slot = (slot + 1) % Self.regionSlots
      }
      if newest > 0 { return table.base + newest }
      end = table.base
    }
    return nil
  }

  // MARK: Writing

  /// Adds a page to the transaction, which it begins if necessary.
  func write(_ page: Page, as number: Int) throws(StorageError) {
    try self.append(page, as: number, pageCount: 0)
    if self.buffer.count >= Self.bufferedFramesMax * Self.frameSize { try self.flush() }
  }

  /// Adds the state page, and commits the transaction without a sync; returns the frames in the log.
  func commit(_ page: Page, of state: PageState) throws(StorageError) -> Int {
    try self.append(page, as: state.statePage, pageCount: state.pageCount)
    try self.flush()
    guard var header = self.open else { return 0 }
    header.pageCount = UInt32(state.pageCount)
    try self.publish(&header)
    self.open = nil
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
    try self.index(frame, as: number)
  }

  private func flush() throws(StorageError) {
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
    try self.connection.check(methods.xSync(self.log, SQLITE_SYNC_FULL))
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

  // MARK: The index

  /// The part of the index for the frames after `base`.
  private struct Table {
    let base: Int
    let pages: UnsafeMutablePointer<UInt32>
    /// Each is 0, or the number of a frame less `base`.
    let slots: UnsafeMutablePointer<UInt16>
  }

  private static func slot(of page: Int) -> Int { page &* 383 % Self.regionSlots }

  private func table(withFrame frame: Int) throws(StorageError) -> Table {
    let number = (frame + Self.headerWords - 1) / Self.regionFrames
    let words = try self.region(number)
    return Table(
      base: max(0, number * Self.regionFrames - Self.headerWords),
      pages: number == 0 ? words + Self.headerWords : words,
      slots: UnsafeMutableRawPointer(words + Self.regionFrames).assumingMemoryBound(to: UInt16.self)
    )
  }

  /// Adds a frame; readers ignore it until a header includes it.
  private func index(_ frame: Int, as number: Int) throws(StorageError) {
    let table = try self.table(withFrame: frame)
    let index = frame - table.base
    if index == 1 || table.pages[index - 1] != 0 {
      // Removes the frames of an earlier log, or of a transaction that was not committed.
      for slot in 0..<Self.regionSlots where table.slots[slot] >= index { table.slots[slot] = 0 }
      let rest = UnsafeMutableRawPointer(table.pages + index - 1)
      rest.initializeMemory(
        as: UInt8.self, repeating: 0, count: UnsafeMutableRawPointer(table.slots) - rest)
    }
    var slot = Self.slot(of: number)
    while table.slots[slot] != 0 { slot = (slot + 1) % Self.regionSlots }
    table.pages[index - 1] = UInt32(number)
    table.slots[slot] = UInt16(index)
  }

  private func region(_ number: Int) throws(StorageError) -> UnsafeMutablePointer<UInt32> {
    while self.regions.count <= number {
      var start: UnsafeMutableRawPointer?
      try self.connection.check(
        self.database.pointee.pMethods.pointee.xShmMap(
          self.database, Int32(self.regions.count), Int32(Self.regionSize), 1, &start))
      guard let start else { throw StorageError(.io, "SQLite cannot map the index of its log") }
      self.regions.append(start.assumingMemoryBound(to: UInt32.self))
    }
    return self.regions[number]
  }

  /// No other connection writes the header, so one copy suffices.
  private func readHeader() throws(StorageError) -> Header {
    let header = UnsafeRawPointer(try self.region(0)).load(as: Header.self)
    guard header.version == 3_007_000, header.isInitialized == 1 else {
      throw StorageError(.foreign, "this version of SQLite has an unknown index of its log")
    }
    return header
  }

  private func publish(_ header: inout Header) throws(StorageError) {
    header.changeCount &+= 1
    var (copy, sum): (Header, Checksum) = (header, (0, 0))
    Self.add(&copy, count: MemoryLayout<Header>.size - 8, to: &sum)
    header.checksum = sum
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
