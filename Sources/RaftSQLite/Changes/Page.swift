#if SQLite
import Raft
import RaftService

/// The memory of one page of the database, whose trailer is zero.
final class Page {
  static let size = ChecksumVFS.pageSize
  /// The bytes before the trailer.
  static let contentSize = Page.size - ChecksumVFS.reservedSize
  /// The number of the page at 1 GiB, where SQLite puts its locks; it is never read or written.
  static let lockNumber = (1 << 30) / Page.size + 1

  let start = UnsafeMutableRawPointer.allocate(byteCount: Page.size, alignment: 16)

  init() { self.clear() }
  deinit { self.start.deallocate() }

  var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: self.start, count: Self.size) }

  func clear() { self.start.initializeMemory(as: UInt8.self, repeating: 0, count: Self.size) }

  /// A number of the database's header, which is the beginning of page 1.
  subscript(header field: HeaderField) -> Int {
    Int(self.start.load(fromByteOffset: field.rawValue, as: UInt32.self).bigEndian)
  }

  enum HeaderField: Int {
    case pageCount = 28
    case freePageCount = 36
    case schemaVersion = 40
  }

  /// Sets whether the header, in page 1, says that the database has a write-ahead log.
  func setHasLog(_ hasLog: Bool) {
    self.start.storeBytes(of: hasLog ? 0x0202 : 0x0101, toByteOffset: 18, as: UInt16.self)
  }

  /// What the page adds to the checksum of the database.
  func hash(as number: Int) -> UInt64 { Self.hash(of: self.bytes, as: number) }

  static func hash(of page: UnsafeRawBufferPointer, as number: Int) -> UInt64 {
    DatabaseChecksum.hash(of: page, as: number)
  }
}

/// Something that has the pages of a database, which are numbered from 1.
protocol PageSource: AnyObject {
  func read(_ number: Int, into page: Page) throws(StorageError)
  /// What a page adds to the checksum, if that is known without reading it.
  func knownHash(of number: Int) -> UInt64?
}

extension PageSource {
  func knownHash(of number: Int) -> UInt64? { nil }
}

/// Something whose pages can also be changed.
protocol PageTarget: PageSource {
  func write(_ page: Page, as number: Int) throws(StorageError)
}

/// Names the state of a database whose pages are equal on all replicas.
struct PageState: Equatable {
  var pageCount: Int
  /// The only page of the table `_raft_state`, which each replica writes itself; see ``StatePage``.
  var statePage: Int
  /// The sum of the hashes of all other pages.
  var checksum: UInt64

  /// Whether a page counts in the checksum; the changes of any other are those to a page of zeros.
  func has(_ number: Int) -> Bool {
    number <= self.pageCount && number != self.statePage && number != Page.lockNumber
  }

  /// What the checksum has beyond these hashes of its pages; 0 if they are all right.
  func remainder(after hash: (Int) -> UInt64?) -> UInt64 {
    stride(from: 1, through: self.pageCount, by: 1).reduce(self.checksum) {
      self.has($1) ? $0 &- (hash($1) ?? 0) : $0
    }
  }

  /// The sum of the hashes of the pages that the next state no longer has.
  func hashOfPages(missingIn next: PageState, from source: any PageSource, using page: Page)
    throws(StorageError) -> UInt64
  {
    var sum: UInt64 = 0
    func add(_ number: Int) throws(StorageError) {
      guard self.has(number), !next.has(number) else { return }
      if let hash = source.knownHash(of: number) {
        sum &+= hash
        return
      }
      try source.read(number, into: page)
      sum &+= page.hash(as: number)
    }
    try add(next.statePage)
    for number in stride(from: next.pageCount + 1, through: self.pageCount, by: 1) {
      try add(number)
    }
    return sum
  }
}

/// The page of the table `_raft_state` in format 2, which is written without SQL.
enum StatePage {
  static let format: UInt8 = 2
  /// Longer notes would need longer numbers in SQLite's format.
  static let notesMax = 57

  /// The index of the position in such a page of any format; `nil` if it has none.
  static func index(in page: Page) -> UInt64? {
    // The cell begins with its length and its row, one byte each.
    let record = page.bytes.dropFirst((Int(page.bytes[8]) << 8 | Int(page.bytes[9])) + 2)
    let (types, sizes) = (Array(record.prefix(6)), [0, 1, 2, 3, 4, 6, 8, 8, 0, 0])
    guard types.count == 6, types[0] == 6, types.allSatisfy({ $0 < 10 }), types[4] != 0 else {
      return nil
    }
    let start = 6 + types[1...3].reduce(0) { $0 + sizes[Int($1)] }
    return record.dropFirst(start).prefix(sizes[Int(types[4])])
      .reduce(types[4] == 9 ? 1 : 0) { $0 << 8 | UInt64($1) }
  }

  /// Fills a leaf of a table with two rows: the position with the checksum, and the notes.
  ///
  /// - Parameter reserved: The bytes at the end of each page that the database's header reserves.
  static func write(
    _ position: LogID, _ checksum: UInt64, notes: [UInt8], reserved: Int, to page: Page
  ) {
    // A record begins with the length of its header, and the type of each column.
    var first: [UInt8] = [6, 1, 6, 6, 6, 6, Self.format]
    let leader = position.leader
    for number in [leader.term.rawValue, leader.node.rawValue, position.index.rawValue, checksum] {
      withUnsafeBytes(of: number.bigEndian) { first += $0 }
    }
    let second: [UInt8] = [6, 0, 0, 0, 0, UInt8(12 + 2 * notes.count)] + notes
    page.clear()
    func put(_ number: Int, at offset: Int) {
      page.start.storeBytes(of: UInt16(number).bigEndian, toByteOffset: offset, as: UInt16.self)
    }
    var offset = Page.size - reserved
    for (index, record) in [first, second].enumerated() {
      let cell = [UInt8(record.count), UInt8(index + 1)] + record
      offset -= cell.count
      (page.start + offset).copyMemory(from: cell, byteCount: cell.count)
      put(offset, at: 8 + 2 * index)
    }
    page.start.storeBytes(of: 0x0D, as: UInt8.self)
    put(2, at: 3)
    put(offset, at: 5)
  }
}
#endif
