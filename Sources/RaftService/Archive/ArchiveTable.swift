import Raft
import RaftCodec
import RaftFileStore

/// The position and the timestamp of a log entry.
///
/// Two diverged copies of a cluster can have different entries with the same log ID. The timestamp
/// tells them apart.
struct ArchiveMark: Hashable, Sendable {
  let logID: LogID
  /// The entry's timestamp, or the epoch if it is unknown.
  var time = Timestamp.epoch

  /// Returns whether both may denote the same entry; an unknown time matches any time.
  func matches(_ other: ArchiveMark) -> Bool {
    self.logID == other.logID && (self.time == other.time || min(self.time, other.time) == .epoch)
  }
}

extension EntrySlice {
  func mark(at index: LogIndex) -> ArchiveMark {
    ArchiveMark(
      logID: LogID(leader: self.chunk.run.leader, index: index), time: self.chunk.run.timestamp)
  }
}

extension [EntrySlice] {
  /// The entries as a chunk of the archive, without its length and checksum.
  var chunk: [UInt8] {
    var writer = ByteWriter(reserving: self.reduce(0) { $0 + 48 + 4 * $1.count + $1.byteCount })
    for slice in self { writer.write(EntryBlock(slice)) }
    return writer.takeBytes()
  }

  /// Decodes a chunk, or returns `nil` unless its entries are consecutive, start at the lower bound
  /// of `indexes` and stay within it.
  init?(chunk: [UInt8], within indexes: Range<LogIndex>) {
    self = []
    var reader = ByteReader(chunk)
    while reader.remaining > 0 {
      guard let block = try? reader.readEntryBlock(),
        block.run.first == self.last?.last.next ?? indexes.lowerBound,
        block.run.last < indexes.upperBound, block.run.kind != .withheld
      else { return nil }
      self.append(EntrySlice(EntryChunk(run: block.run, bytes: block.bytes, ends: block.ends)))
    }
  }
}

extension Timestamp {
  /// Combines two claims about the time through which a log is complete.
  ///
  /// Each claim comes with the time of the last entry on which it was based. The one with the newer
  /// entry wins, even if it claims less, since the clocks may have been set back in between.
  static func completeThrough(
    _ first: (through: Timestamp, last: Timestamp), _ second: (through: Timestamp, last: Timestamp)
  ) -> Timestamp {
    (first.last, first.through) < (second.last, second.through) ? second.through : first.through
  }
}

/// Describes consecutive entries of one log in an archive file.
///
/// A section without entries is an *end*: it records how far its log is archived.
struct ArchiveSection: Hashable, Sendable {
  /// The number and the name of a host's group; 0 and empty for a server or a registry.
  let number: UInt64
  let name: String
  let cluster: ClusterID
  /// The entry before the first; `nil` at the beginning of the log.
  var previous: ArchiveMark?
  var last: ArchiveMark
  /// The timestamp of the first entry that has one, or the epoch if none has.
  var firstTime = Timestamp.epoch
  /// The time through which the log is complete: every later command has a later timestamp.
  var completeThrough = Timestamp.epoch
  /// After a gap, the index that a base must reach before the log can be restored again.
  var missingBase: LogIndex?
  /// The indexes in the whole log that an operator has decided to skip.
  ///
  /// They are not limited to this section, because the decision comes after the entry.
  var skipped: [LogIndex] = []
  /// The byte range of the section's chunks in the file.
  var bytes = 0..<0

  /// The index of the first entry.
  var start: LogIndex { self.previous?.logID.index.next ?? 0 }
  /// The index after the last entry.
  var end: LogIndex { self.last.logID.index.next }
  /// The time through which its log is archived.
  var reach: Timestamp { max(self.completeThrough, self.last.time) }

  /// The end that follows this section, which is also an empty section that continues it.
  var withoutEntries: ArchiveSection {
    var end = self
    end.previous = self.last
    end.firstTime = .epoch
    end.skipped = []
    end.bytes = 0..<0
    return end
  }

  /// Combines two servers' ends of the same log, preferring the later one and then one without a
  /// gap.
  func merged(with other: ArchiveSection) -> ArchiveSection {
    var end =
      other.end > self.end || other.end == self.end && other.missingBase == nil ? other : self
    end.completeThrough = Timestamp.completeThrough(
      (self.completeThrough, self.last.time), (other.completeThrough, other.last.time))
    return end
  }
}

/// The footer of an archive file, which indexes the chunks of entries before it.
///
/// A reader can learn what a file contains from the table alone. The table and each chunk have
/// their own checksum. FORMATS.md describes the layout.
struct ArchiveTable: Hashable, Sendable {
  /// A function that reads `count` bytes of the file at `offset`.
  typealias Read = (_ count: Int, _ offset: Int) throws -> [UInt8]

  /// A reference to an earlier file of ends, whose sections this table inherits; see
  /// ``EndEncoder``.
  struct Baseline: Hashable, Sendable {
    let name: ArchiveName
    /// The number of leading sections in that file to which `completeThrough` applies.
    let count: Int
    /// The time through which the logs of those sections are now complete.
    let completeThrough: Timestamp
  }

  /// The byte 0xF5, then `LOG`.
  static let magic: [UInt8] = [0xF5, 0x4C, 0x4F, 0x47]
  /// The newest format version, which is written only for a table with a baseline.
  static let version: UInt8 = 2
  /// The size of a *seal*: the length and the checksum of a chunk or of the table.
  private static let sealSize = 8
  /// The size above which a table counts as corrupt; it allows for half a million groups.
  private static let tableBytesMax: Int = 256 << 20
  /// The size above which a chunk counts as corrupt; a single write has at most 1 GiB.
  private static let chunkBytesMax: Int = (1 << 30) + (64 << 20)

  /// The cluster of the servers or hosts.
  let cluster: ClusterID
  let isOfHost: Bool
  /// The name of the type of the application's machine.
  let machine: String
  var sections: [ArchiveSection] = []
  var baseline: Baseline?

  /// Returns the length and the checksum of `bytes`, encoded.
  static func seal(of bytes: [UInt8]) -> [UInt8] {
    var writer = ByteWriter()
    writer.write(UInt32(bytes.count))
    writer.write(CRC32C.checksum(of: bytes))
    return writer.takeBytes()
  }

  /// The encoded table, followed by its seal.
  var encoded: [UInt8] {
    var writer = ByteWriter()
    func write(_ text: String) {
      writer.write(UInt16(text.utf8.count))
      writer.write(bytes: Array(text.utf8))
    }
    writer.write(bytes: [self.baseline == nil ? 1 : Self.version, self.isOfHost ? 1 : 0])
    writer.write(self.cluster)
    write(self.machine)
    if let baseline {
      write(baseline.name.text)
      writer.write(UInt32(baseline.count))
      writer.write(baseline.completeThrough.nanoseconds)
    }
    for section in self.sections {
      writer.write(section.number)
      write(section.name)
      writer.write(section.cluster)
      writer.write(section.previous?.logID)
      writer.write(section.last.logID)
      let times = [
        section.previous?.time ?? .epoch, section.last.time, section.firstTime,
        section.completeThrough,
      ]
      for time in times { writer.write(time.nanoseconds) }
      writer.write(UInt64(section.bytes.lowerBound))
      writer.write(UInt64(section.bytes.upperBound))
      for indexes in [section.missingBase.map { [$0] } ?? [], section.skipped] {
        writer.write(UInt16(indexes.count))
        for index in indexes { writer.write(index) }
      }
    }
    return writer.bytes + Self.seal(of: writer.bytes)
  }
}

extension ArchiveTable {
  /// Reads the table of a file with `size` bytes.
  init(of path: String, size: Int, read: Read) throws {
    guard Self.magic.starts(with: try read(min(size, Self.magic.count), 0)) else {
      throw StorageError(.foreign, "\(path) is not a file of a log archive")
    }
    let corrupt = Self.corruption(of: path)
    let end = size - Self.sealSize
    guard end > Self.magic.count else { throw corrupt }
    let seal = try read(Self.sealSize, end)
    guard case let start = try end - Self.length(in: seal),
      (Self.magic.count..<end).contains(start), end - start <= Self.tableBytesMax,
      let bytes = try Self.content(in: start..<end, sealedBy: seal, read)
    else { throw corrupt }
    guard (1...Self.version).contains(bytes[0]) else {
      throw StorageError(.foreign, "\(path) has a newer format")
    }
    guard let table = try? Self(decoding: bytes, chunksEnd: start) else { throw corrupt }
    self = table
  }

  /// Decodes a table, or returns `nil` if it is inconsistent or points beyond `chunksEnd`.
  private init?(decoding bytes: [UInt8], chunksEnd: Int) throws(CodecError) {
    var reader = ByteReader(bytes, in: 1..<bytes.count)
    let what = "the table"
    func text() throws(CodecError) -> String {
      let count = Int(try reader.readUInt16(what))
      return String(decoding: try reader.readBytes(count, what), as: UTF8.self)
    }
    func time() throws(CodecError) -> Timestamp {
      Timestamp(nanoseconds: try reader.readUInt64(what))
    }
    func indexes() throws(CodecError) -> [LogIndex] {
      var all: [LogIndex] = []
      for _ in 0..<(try reader.readUInt16(what)) { all.append(try reader.readLogIndex()) }
      return all
    }
    self.isOfHost = try reader.readUInt8(what) != 0
    self.cluster = try reader.readClusterID()
    self.machine = try text()
    if bytes[0] == Self.version {
      guard let name = ArchiveName(try text()), name.kind == .end else { return nil }
      self.baseline = try Baseline(
        name: name, count: Int(reader.readUInt32(what)), completeThrough: time())
    }
    while reader.remaining > 0 {
      let number = try reader.readUInt64(what)
      let name = try text()
      let cluster = try reader.readClusterID()
      let previous = try reader.readOptionalLogID()
      let last = try reader.readLogID()
      let previousTime = try time()
      var section = try ArchiveSection(
        number: number, name: name, cluster: cluster,
        previous: previous.map { ArchiveMark(logID: $0, time: previousTime) },
        last: ArchiveMark(logID: last, time: time()), firstTime: time(), completeThrough: time())
      let start = try reader.readUInt64(what)
      let end = try reader.readUInt64(what)
      guard start <= end, end <= chunksEnd, section.start <= section.end,
        section.end.rawValue < 1 << 62,
        (start == end) == (section.start == section.end), name.utf8.count <= 256,
        self.machine.utf8.count <= 64
      else { return nil }
      section.bytes = Int(start)..<Int(end)
      section.missingBase = try indexes().first
      section.skipped = try indexes()
      self.sections.append(section)
    }
  }

  fileprivate static func corruption(of path: String) -> StorageError {
    StorageError(.corrupted, "\(path) is truncated or corrupt")
  }

  private static func length(in seal: [UInt8]) throws(CodecError) -> Int {
    var reader = ByteReader(seal)
    return Int(try reader.readUInt32("a length"))
  }

  /// Reads the chunk at the start of `range`, and returns its content and end offset, or `nil` if
  /// it is corrupt.
  fileprivate static func chunk(in range: Range<Int>, _ read: Read) throws -> ([UInt8], end: Int)? {
    guard case let start = range.lowerBound + Self.sealSize, start < range.upperBound,
      case let seal = try read(Self.sealSize, range.lowerBound),
      case let end = try start + Self.length(in: seal), end <= range.upperBound,
      end - start <= Self.chunkBytesMax,
      let bytes = try Self.content(in: start..<end, sealedBy: seal, read)
    else { return nil }
    return (bytes, end)
  }

  /// Reads the bytes in a range, or returns `nil` if they do not match their seal.
  ///
  /// A long range is first checked in pieces, so that a corrupt length cannot cause a huge
  /// allocation.
  private static func content(in range: Range<Int>, sealedBy seal: [UInt8], _ read: Read) throws
    -> [UInt8]?
  {
    let pieceSize: Int = 4 << 20
    if range.count > pieceSize {
      var checksum: UInt32 = CRC32C.empty
      for start in stride(from: range.lowerBound, to: range.upperBound, by: pieceSize) {
        let piece: [UInt8] = try read(min(pieceSize, range.upperBound - start), start)
        checksum = CRC32C.checksum(of: piece, after: checksum)
      }
      var stated = ByteReader(seal, in: 4..<Self.sealSize)
      guard try stated.readUInt32("a checksum") == checksum else { return nil }
    }
    let bytes: [UInt8] = try read(range.count, range.lowerBound)
    return Self.seal(of: bytes) == seal ? bytes : nil
  }
}

extension ArchiveSection {
  /// Reads the section's first chunk, removes it from the section, and returns its entries.
  ///
  /// - Throws: `StorageError` if the chunk is corrupt, or its entries are not those that the
  ///   section describes.
  mutating func takeChunk(of path: String, read: ArchiveTable.Read) throws -> [EntrySlice] {
    let corrupt = ArchiveTable.corruption(of: path)
    guard let (bytes, end) = try ArchiveTable.chunk(in: self.bytes, read) else { throw corrupt }
    guard let slices = [EntrySlice](chunk: bytes, within: self.start..<self.end) else {
      throw corrupt
    }
    if let newest = slices.last { self.previous = newest.mark(at: newest.last) }
    self.bytes = end..<self.bytes.upperBound
    guard self.bytes.isEmpty == (self.previous == self.last) else { throw corrupt }
    return slices
  }
}
