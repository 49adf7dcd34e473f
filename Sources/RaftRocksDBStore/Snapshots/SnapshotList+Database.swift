#if RocksDB
internal import Raft
internal import RaftCodec
internal import RaftConcurrency

extension SnapshotList<RocksDBSnapshot> {
  /// Reads the snapshots in a database, and removes unfinished ones; blocks.
  init(in database: Database, thread: WorkerThread) throws(StorageError) {
    var list = Self()
    var unfinished: [UInt64] = []
    let newest = try database.state(.snapshot) { (reader) throws(CodecError) in
      try reader.readUInt64("the number of the newest snapshot")
    }
    try database.scan(.snapshots) { (cursor) throws(StorageError) in
      var isAtRow = try cursor.seekToFirst()
      while isAtRow {
        let key = cursor.key
        guard let number = Row.number(in: key), number < .max else {
          throw .corrupt(database.directory, "a snapshot has the key \(Row.text(key))")
        }
        list.markUsed(number)
        if key.count == 8 {
          do throws(StorageError) {
            let description = try database.decode(
              cursor.value(), "the description of snapshot \(number)"
            ) { (reader) throws(CodecError) in try SnapshotDescriptionRow(from: &reader) }
            list.add(RocksDBSnapshot(description, number: number, in: database, thread: thread))
          } catch {
            list.corruption = error
          }
        } else {
          unfinished.append(number)
        }
        isAtRow = try cursor.seek(to: SnapshotRow.description(of: number + 1))
      }
    }
    list.markUsed(newest ?? 0)
    if let newest, list.corruption == nil, !list.snapshots.contains(where: { $0.number == newest })
    {
      list.corruption = .corrupt(
        database.directory, "snapshot \(newest), the newest one, is missing")
    }
    if !unfinished.isEmpty {
      try database.write(.buffered) { rows in
        for number in unfinished { rows.removeSnapshot(number) }
      }
    }
    self = list
  }
}
#endif
