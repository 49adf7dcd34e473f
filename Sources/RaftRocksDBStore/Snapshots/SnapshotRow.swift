#if RocksDB
internal import Raft
internal import RaftCodec

/// The format of the rows of snapshots: under its number, each snapshot has a description and the
/// pieces of its content.
///
/// The description is written last, so a number without one is an unfinished snapshot.
enum SnapshotRow {
  /// The size of the pieces into which the content is divided.
  static let pieceSize = 256 << 10
  /// A key after all snapshots.
  static let end = Row.key(.max)

  /// The key of a snapshot's description, its first row.
  static func description(of number: UInt64) -> [UInt8] { Row.key(number) }

  /// The key of a piece; the first one is 0.
  static func piece(_ index: UInt64, of number: UInt64) -> [UInt8] {
    Row.key(number) + Row.key(index)
  }
}

/// The description of a snapshot.
struct SnapshotDescriptionRow: Hashable, Sendable {
  let meta: SnapshotMeta
  let pieceCount: UInt64

  /// Writes the description.
  func write(to writer: inout ByteWriter) {
    writer.write(self.pieceCount)
    writer.write(self.meta)
  }

  /// Creates a description.
  init(meta: SnapshotMeta, pieceCount: UInt64) {
    self.meta = meta
    self.pieceCount = pieceCount
  }

  /// Reads a description.
  init(from reader: inout ByteReader) throws(CodecError) {
    self.pieceCount = try reader.readUInt64("the number of a snapshot's pieces")
    self.meta = try reader.readSnapshotMeta()
  }
}

extension WriteBatch {
  /// Removes all rows of a snapshot.
  mutating func removeSnapshot(_ number: UInt64) {
    self.remove(
      from: SnapshotRow.description(of: number),
      upTo: SnapshotRow.description(of: number + 1), in: .snapshots)
  }
}
#endif
