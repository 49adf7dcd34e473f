import Raft
import RaftFiles
import SensorFleetModel

/// Shards as the first released version stored them: each in a directory, with a log of its own.
enum LegacyShards {
  private static let headBytes = 28
  /// A name that the first version takes for a file whose predecessors are missing, so that it
  /// rejects a directory of this version instead of finding it empty.
  private static let guardName = "a newer version wrote this folder.segment"

  /// The shards in a directory that were not taken over yet.
  static func shards(
    in directory: String, _ files: any FileSystem
  ) throws(FileError) -> [(shard: ShardID, path: String)] {
    try files.names(in: directory).compactMap { name in
      guard name.hasPrefix("shard-"), let index = Int(name.dropFirst(6)) else { return nil }
      return (ShardID(index), FilePath.joining(directory, name))
    }
  }

  /// Whether this version has taken over the directory.
  static func isGuarded(_ directory: String, _ files: any FileSystem) throws(FileError) -> Bool {
    try files.status(of: Self.guardPath(directory)) != nil
  }

  /// Keeps the first version from using the directory.
  static func guardDirectory(_ directory: String, _ files: any FileSystem) throws(FileError) {
    let path = Self.guardPath(directory)
    let parent = FilePath.joining(directory, "shard-0")
    try files.createDirectoryDurably(parent)
    try files.open(path, .createIfMissing).close()
    try files.syncDirectory(parent)
  }

  private static func guardPath(_ directory: String) -> String {
    FilePath.joining(FilePath.joining(directory, "shard-0"), Self.guardName)
  }

  private static func segments(in path: String, _ files: any FileSystem) throws(FileError)
    -> [String]
  {
    try files.names(in: path).filter { $0.hasSuffix(".segment") && $0 != Self.guardName }
  }

  /// Removes the files of a shard.
  static func remove(_ path: String, _ files: any FileSystem) throws(FileError) {
    let names = try Self.segments(in: path, files)
    for name in names { try files.remove(FilePath.joining(path, name)) }
    if !names.isEmpty { try files.syncDirectory(path) }
  }

  /// Reads all records of a shard; one at the end that is not whole was never acknowledged.
  static func records(
    in path: String, _ files: any FileSystem
  ) throws(StoreError) -> [ShardRecord] {
    var records: [ShardRecord] = []
    var isAtEnd = false
    var gap: String?
    do throws(FileError) {
      for name in try Self.segments(in: path, files) {
        let number = UInt64(name.dropLast(8))
        guard !isAtEnd, number == (records.last?.point.sequence ?? 0) + 1 else {
          gap = FilePath.joining(path, name)
          break
        }
        let bytes = try files.readFile(at: FilePath.joining(path, name))
        isAtEnd = !Self.read(bytes, into: &records)
      }
    } catch {
      throw .file(error)
    }
    if let gap { throw .corrupt("records before \(gap)") }
    return records
  }

  /// Reads the records of a file; returns whether nothing is left.
  static func read(_ bytes: [UInt8], into records: inout [ShardRecord]) -> Bool {
    var offset = 0
    while let (record, length) = Self.record(in: bytes, at: offset),
      record.first == (records.last?.point.sequence ?? 0) + 1,
      record.point.epoch >= records.last?.point.epoch ?? .zero
    {
      records.append(record)
      offset += length
    }
    return offset == bytes.count
  }

  private static func record(
    in bytes: [UInt8], at offset: Int
  ) -> (record: ShardRecord, length: Int)? {
    var head = PayloadReader(bytes[offset..<min(bytes.count, offset + Self.headBytes)])
    guard let count = (try? head.read(UInt32.self)).map(Int.init),
      let hash = try? head.read(UInt64.self), let sequence = try? head.read(UInt64.self),
      let epoch = try? head.read(UInt64.self),
      bytes.count - offset - Self.headBytes >= count
    else { return nil }
    let end = offset + Self.headBytes + count
    let found = bytes.withUnsafeBytes {
      ContentHash.of(UnsafeRawBufferPointer(rebasing: $0[offset + 12..<end]))
    }
    guard found == hash,
      let payload = try? SampleBlock.of(former: Array(bytes[offset + Self.headBytes..<end]))
    else { return nil }
    let point = LogPoint(sequence: sequence, epoch: Epoch(epoch))
    return (ShardRecord(point: point, payload: payload), Self.headBytes + count)
  }
}
