#if RocksDB
internal import Raft

/// Reads entries from the database.
enum LogReader {
  /// The entries from `first` on, up to the byte limit.
  ///
  /// - Throws: `StorageError` of kind `corrupted` if the first entry is missing or corrupt.
  ///   Corruption of a later one ends the result before it.
  static func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int, in database: Database
  ) throws(StorageError) -> [EntrySlice] {
    try database.scan(.log) { (cursor) throws(StorageError) in
      var response = EntryPage(room: byteLimit)
      var next = first
      do throws(StorageError) {
        var isAtRow = try cursor.seek(to: LogRow.key(first))
        while isAtRow, next <= last, !response.isFull {
          let slice = EntrySlice(try LogRow.block(at: cursor, of: database))
          guard slice.first <= next, let wanted = slice.clamped(from: next, through: last) else {
            break
          }
          _ = response.take(wanted)
          next = slice.last.next
          if next <= last, !response.isFull { isAtRow = try cursor.advance() }
        }
      } catch {
        guard response.slices.isEmpty else { return response.slices }
        throw StorageError(error.kind, "entry \(next) cannot be read: \(error.message)")
      }
      guard response.slices.isEmpty else { return response.slices }
      throw .corrupt(
        database.directory, "entry \(first) is missing, though the log continues after it")
    }
  }
}
#endif
