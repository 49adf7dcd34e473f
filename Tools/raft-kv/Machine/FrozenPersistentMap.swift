#if RocksDB
import Raft
import RaftRocksDBStore

/// A frozen view of the map in a database.
struct FrozenPersistentMap: FrozenState {
  let table: RocksDBFrozenTable

  /// The number of entries in one write.
  private static let pieceCount = 256

  /// Writes the same bytes as ``FrozenMap`` for an equal map.
  func write(to sink: SnapshotSink) async throws {
    // The row of the fingerprint lies before the first key.
    var last = PersistentRow.fingerprint
    var separator: UInt8 = UInt8(ascii: "{")
    while case let rows = try await self.table.rows(after: last, atMost: Self.pieceCount),
      let end = rows.last
    {
      let entries = try rows.compactMap { row in
        try PersistentRow.key(in: row.key).map {
          ValueMap.Entry(key: $0, value: try PersistentRow.value(row.value))
        }
      }
      try await sink.write(FrozenMap.members(of: entries, after: separator))
      separator = UInt8(ascii: ",")
      last = end.key
    }
    try await sink.write(separator == UInt8(ascii: "{") ? Array("{}".utf8) : Array("}".utf8))
  }
}
#endif
