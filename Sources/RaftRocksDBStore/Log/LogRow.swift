#if RocksDB
internal import Raft
internal import RaftCodec

/// The format of the log's rows: consecutive entries under the index of the last one.
///
/// So an entry is in the first row with its index or a later one, and a purge removes the rows up
/// to its index.
enum LogRow {
  /// A key after all entries.
  static let end = Row.key(.max)

  /// The key of a row whose last entry is this one.
  static func key(_ last: LogIndex) -> [UInt8] { Row.key(last.rawValue) }

  /// The value of a row with these entries.
  static func value(_ slice: EntrySlice) -> [UInt8] {
    let block = EntryBlock(
      run: slice.run, bytes: slice.chunk.bytes, ends: slice.chunk.ends, offsets: slice.offsets)
    var writer = ByteWriter(reserving: 64 + 4 * slice.count + slice.byteCount)
    writer.write(block)
    return writer.takeBytes()
  }

  /// The entries of the cursor's present row.
  static func block(
    at cursor: borrowing Cursor, of database: Database
  ) throws(StorageError) -> EntryBlock {
    let key = cursor.key
    let block = try database.decode(cursor.value(), "the log's row \(Row.text(key))") {
      (reader) throws(CodecError) in try reader.readEntryBlock()
    }
    guard Row.number(in: key) == block.run.last.rawValue, key.count == 8 else {
      throw .corrupt(
        database.directory, "entries \(block.run) lie in the log's row \(Row.text(key))")
    }
    return block
  }
}

extension EntrySlice {
  /// The entries of a row, in a new chunk.
  init(_ block: EntryBlock) {
    self.init(EntryChunk(run: block.run, bytes: block.bytes, ends: block.ends))
  }
}
#endif
