#if RocksDB
public import Raft
internal import RaftCodec
internal import RaftConcurrency

/// A machine's table at one point in time.
///
/// While this object exists, RocksDB keeps all versions of the rows at that time: release it when
/// the snapshot is written.
public final class RocksDBFrozenTable: FrozenState {
  private static let pieceSize = 64 << 10

  private let view: View
  private let database: Database
  private let thread: WorkerThread

  init(_ view: View, of database: Database, thread: WorkerThread) {
    self.view = view
    self.database = database
    self.thread = thread
  }

  /// Writes all rows, in the format that ``RocksDBMachineTable/restore(from:reading:)`` reads.
  ///
  /// Equal tables give equal bytes.
  public func write(to sink: SnapshotSink) async throws {
    var writer = ByteWriter(reserving: 2 * Self.pieceSize)
    writer.write(FrozenRows.version)
    var last: [UInt8]?
    while case let rows = try await self.rows(after: last, atMost: 512), let end = rows.last {
      for row in rows {
        FrozenRows.write(row, to: &writer)
        guard writer.count >= Self.pieceSize else { continue }
        try await sink.write(writer.bytes)
        writer.removeAll()
      }
      last = end.key
    }
    if writer.count > 0 { try await sink.write(writer.bytes) }
  }

  /// The rows after a key, or from the first one on if it is `nil`, in the order of their keys;
  /// empty at the end.
  ///
  /// Returns at most `count` rows, and fewer if they are long. A thread of the store reads them.
  ///
  /// - Throws: `StorageError`, of kind `corrupted` if a row is corrupt.
  public func rows(
    after key: [UInt8]?, atMost count: Int
  ) async throws(StorageError) -> [MachineRow] {
    let (view, database) = (self.view, self.database)
    return try await self.thread.run { () throws(StorageError) in
      try database.scan(.machine, at: view) { (cursor) throws(StorageError) in
        var rows: [MachineRow] = []
        var size = 0
        // The smallest key after this one is the same with a zero byte appended.
        var isAtRow = try cursor.seek(to: MachineKey.row(key.map { $0 + [0] } ?? []))
        while isAtRow, rows.count < count, size < 8 * Self.pieceSize {
          let row = MachineRow(key: Array(cursor.key.dropFirst()), value: try cursor.value())
          size += row.key.count + row.value.count
          rows.append(row)
          isAtRow = try cursor.advance()
        }
        return rows
      }
    }
  }
}
#endif
