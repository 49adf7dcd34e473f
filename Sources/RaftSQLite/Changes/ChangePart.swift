#if SQLite
import Raft

/// One entry's share of a change: changed bytes of pages; FORMATS.md has the layout.
struct ChangePart {
  struct Flags: OptionSet {
    /// The part completes its change, and has an ``End``.
    static let last = Flags(rawValue: 1)
    /// The change replaces the whole database, and may have a page more than once.
    static let base = Flags(rawValue: 2)
    /// The parts that follow are read from the leader's database as it is after this entry.
    static let seal = Flags(rawValue: 4)
    /// The change concerns the schema or the statistics.
    static let schema = Flags(rawValue: 8)

    let rawValue: UInt8
  }

  /// The states that a change connects; a base has no checksums.
  struct End {
    var checksumBefore: UInt64
    var state: PageState
  }

  /// The most pages that a leader compares for one part; earlier releases have no limit.
  static let pagesMax = 1024
  private static let version: UInt8 = 1

  let flags: Flags
  /// The number of earlier parts of the change.
  let number: Int
  let end: End?
  private let records: PayloadReader

  init(_ bytes: PayloadReader) throws {
    var reader = bytes
    guard try reader.read(UInt8.self) == Self.version, case let flags = try reader.read(UInt8.self),
      flags < 16
    else { throw Self.malformed }
    (self.flags, self.number) = (Flags(rawValue: flags), Int(try reader.read(UInt32.self)))
    if self.flags.contains(.last) {
      let before = try reader.read(UInt64.self)
      let state = try PageState(
        pageCount: Int(reader.read(UInt32.self)), statePage: Int(reader.read(UInt32.self)),
        checksum: reader.read())
      guard state.statePage >= 2, state.statePage <= state.pageCount else { throw Self.malformed }
      self.end = End(checksumBefore: before, state: state)
    } else {
      self.end = nil
    }
    self.records = reader
  }

  var hasPages: Bool { !self.records.isAtEnd }

  private static var malformed: DecodingError {
    .dataCorrupted(.init(codingPath: [], debugDescription: "the change has an unknown form"))
  }

  static func bytes(_ flags: Flags, number: Int, end: End? = nil, records: [UInt8] = []) -> [UInt8]
  {
    var writer = PayloadWriter()
    writer.write(Self.version)
    writer.write(flags.union(end == nil ? [] : .last).rawValue)
    writer.write(UInt32(number))
    if let end {
      writer.write(end.checksumBefore)
      writer.write(UInt32(end.state.pageCount))
      writer.write(UInt32(end.state.statePage))
      writer.write(end.state.checksum)
    }
    return writer.bytes + records
  }

  // MARK: Records

  /// Appends the record that turns one page into another.
  ///
  /// - Parameter isRequired: Whether equal pages have a record too.
  /// - Returns: Whether it has appended one.
  @discardableResult
  static func appendRecord(
    of number: Int, from old: Page, to new: Page, isRequired: Bool, to records: inout [UInt8]
  ) -> Bool {
    let start = records.count
    withUnsafeBytes(of: UInt32(number).littleEndian) { records += $0 }
    let before = old.start.assumingMemoryBound(to: UInt64.self)
    let after = new.start.assumingMemoryBound(to: UInt64.self)
    var (word, count) = (0, Page.contentSize / 8)
    while word < count {
      guard before[word] != after[word] else {
        word += 1
        continue
      }
      let first = word
      repeat { word += 1 } while word < count && before[word] != after[word]
      withUnsafeBytes(of: UInt32(first << 19 | (word - first) << 3).littleEndian) { records += $0 }
      records += UnsafeRawBufferPointer(start: after + first, count: 8 * (word - first))
    }
    guard isRequired || records.count > start + 4 else {
      records.removeLast(4)
      return false
    }
    records += [0, 0]
    return true
  }

  /// For each record: lets `load` fill the page, changes it, and passes it to `store`.
  func forEachPage(using page: Page, load: (Int) throws -> Void, store: (Int) throws -> Void) throws
  {
    try self.records.withUnsafeBytes { bytes in
      var offset = 0
      func read<Number: FixedWidthInteger & BitwiseCopyable>(_: Number.Type) throws -> Int {
        guard offset + MemoryLayout<Number>.size <= bytes.count else { throw Self.malformed }
        defer { offset += MemoryLayout<Number>.size }
        return Int(bytes.loadUnaligned(fromByteOffset: offset, as: Number.self).littleEndian)
      }
      while offset < bytes.count {
        let number = try read(UInt32.self)
        guard number > 0 else { throw Self.malformed }
        try load(number)
        while case let length = try read(UInt16.self), length > 0 {
          let start = try read(UInt16.self)
          guard start + length <= Page.contentSize, offset + length <= bytes.count,
            let source = bytes.baseAddress
          else { throw Self.malformed }
          (page.start + start).copyMemory(from: source + offset, byteCount: length)
          offset += length
        }
        try store(number)
      }
    }
  }
}
#endif
