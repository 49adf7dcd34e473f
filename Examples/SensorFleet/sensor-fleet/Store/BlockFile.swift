import Raft
import RaftCodec
import RaftFiles
import SensorFleetModel

/// A file of blocks, written once.
///
/// FORMATS.md has the layout.
final class BlockFile: Sendable {
  /// The first eight bytes.
  private static let magic: UInt64 = 0x0232_6B6C_4266_7353
  private static let rowBytes = 76

  let path: String
  let number: UInt64
  /// The length of all its blocks in bytes.
  let size: Int
  /// When this process wrote or found the file, by the steady clock.
  let openedAt = SteadyClock.now
  private let file: any File

  private init(_ path: String, _ number: UInt64, _ file: any File, size: Int) {
    self.path = path
    self.number = number
    self.size = size
    self.file = file
  }

  // MARK: Writing

  /// Writes merged records into a new file, durably, and returns where they are.
  static func write(
    _ records: [(shard: ShardID, birth: UInt64, record: ShardRecord)], in directory: String,
    number: UInt64, _ files: any FileSystem
  ) throws(FileError) -> [StoredBlock] {
    let path = FilePath.joining(directory, Self.name(number))
    let draft = path + ".new"
    var index = PayloadWriter()
    index.write(UInt32(records.count))
    do throws(FileError) {
      let file = try files.open(draft, .createIfMissing)
      defer { file.close() }
      try file.truncate(to: 0)
      var head = PayloadWriter()
      head.write(Self.magic)
      try file.write(head.bytes, at: 0)
      var offset = 8
      for (shard, birth, record) in records {
        try file.write(record.payload, at: offset)
        Self.write(shard, birth, record, at: offset, to: &index)
        offset += record.payload.count
      }
      let checksum = CRC32C.checksum(of: index.bytes)
      let length = index.bytes.count
      index.write(checksum)
      index.write(UInt32(length))
      try file.write(index.bytes, at: offset)
      try file.sync()
    } catch {
      try? files.remove(draft)
      throw error
    }
    try files.rename(draft, to: path)
    try files.syncDirectory(directory)
    return try Self.open(path, files)?.blocks ?? []
  }

  private static func write(
    _ shard: ShardID, _ birth: UInt64, _ record: ShardRecord, at offset: Int,
    to index: inout PayloadWriter
  ) {
    let head = try? BlockHead(record.payload)
    index.write(UInt32(shard.rawValue))
    index.write(birth)
    index.write(record.first)
    index.write(record.point.sequence)
    index.write(record.point.epoch.rawValue)
    index.write(UInt64(offset))
    index.write(UInt32(record.payload.count))
    index.write(CRC32C.checksum(of: record.payload))
    index.write(UInt64(head?.count ?? 0))
    index.write(head?.first ?? .min)
    index.write(head?.last ?? .min)
  }

  static func name(_ number: UInt64) -> String {
    let digits = String(number)
    return String(repeating: "0", count: 20 - digits.count) + digits + ".blocks"
  }

  // MARK: Reading

  /// Opens a file; `nil` if it is corrupt.
  static func open(
    _ path: String, _ files: any FileSystem
  ) throws(FileError) -> (file: BlockFile, blocks: [StoredBlock])? {
    guard let number = path.split(separator: "/").last.flatMap({ UInt64($0.dropLast(7)) }) else {
      return nil
    }
    let file = try files.open(path, .readOnly)
    let size = try file.size()
    guard size >= 20 else { return nil }
    var head = PayloadReader(try file.read(exactly: 8, at: 0))
    var end = PayloadReader(try file.read(exactly: 8, at: size - 8))
    guard (try? head.read(UInt64.self)) == Self.magic,
      let checksum = try? end.read(UInt32.self),
      let length = (try? end.read(UInt32.self)).map(Int.init), length <= size - 16
    else { return nil }
    let index = try file.read(exactly: length, at: size - 8 - length)
    guard CRC32C.checksum(of: index) == checksum else { return nil }
    let own = BlockFile(path, number, file, size: size - 16 - length)
    guard let blocks = try? own.blocks(in: index) else { return nil }
    return (own, blocks)
  }

  private func blocks(in index: [UInt8]) throws(DecodingError) -> [StoredBlock] {
    var reader = PayloadReader(index)
    var blocks: [StoredBlock] = []
    for _ in 0..<(try reader.read(UInt32.self)) {
      let shard = ShardID(Int(try reader.read(UInt32.self)))
      let birth = try reader.read(UInt64.self)
      let first = try reader.read(UInt64.self)
      let last = try reader.read(UInt64.self)
      let epoch = Epoch(try reader.read())
      let offset = Int(try reader.read(UInt64.self))
      let size = Int(try reader.read(UInt32.self))
      let checksum = try reader.read(UInt32.self)
      let count = Int(try reader.read(UInt64.self))
      let times = (first: try reader.read(Int64.self), last: try reader.read(Int64.self))
      blocks.append(
        StoredBlock(
          shard: shard, birth: birth, first: first, point: LogPoint(sequence: last, epoch: epoch),
          count: count, firstTime: times.first, lastTime: times.last, file: self, offset: offset,
          size: size, checksum: checksum))
    }
    return blocks
  }

  fileprivate func read(_ block: StoredBlock) throws(StoreError) -> [UInt8] {
    let bytes: [UInt8]
    do throws(FileError) {
      bytes = try self.file.read(exactly: block.size, at: block.offset)
    } catch {
      throw .file(error)
    }
    guard CRC32C.checksum(of: bytes) == block.checksum else {
      throw .corrupt("\(self.path): the block of shard \(block.shard) at byte \(block.offset)")
    }
    return bytes
  }
}

/// A merged record of a shard in a file.
struct StoredBlock: Sendable {
  let shard: ShardID
  /// The entry of the server's log with which its copy of the shard began anew; 0 for the first.
  let birth: UInt64
  /// The number of the first record that it stands for.
  let first: UInt64
  /// The number of the last one, and the epoch of all.
  let point: LogPoint
  /// How many values it has.
  let count: Int
  /// The time of the earliest value, in milliseconds since 1970.
  let firstTime: Int64
  /// The time of the latest value.
  let lastTime: Int64
  let file: BlockFile
  fileprivate let offset: Int
  /// The length of its readings, in bytes.
  let size: Int
  fileprivate let checksum: UInt32

  /// Reads the readings from the disk.
  func payload() throws(StoreError) -> [UInt8] { try self.file.read(self) }

  /// Reads the whole record.
  func record() throws(StoreError) -> ShardRecord {
    ShardRecord(point: self.point, payload: try self.payload(), from: self.first)
  }
}
