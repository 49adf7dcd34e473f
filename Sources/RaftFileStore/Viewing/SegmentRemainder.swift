internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Reads the records that follow a corrupt one in a segment.
enum SegmentRemainder {
  /// Returns each run of intact records as if it were a segment of its own; blocks.
  ///
  /// - Parameters:
  ///   - segment: The segment.
  ///   - corruption: Where its first corrupt record begins.
  ///   - end: Where it ends, as its successor states; `nil` for the last one.
  ///   - tail: The records before the corrupt one.
  static func all(
    of segment: SegmentFile, from corruption: SegmentPosition, through end: SegmentPosition?,
    after tail: LastSegmentReplay
  ) throws(StorageError) -> [LastSegmentReplay] {
    let limit = try onDisk { () throws(FileError) in
      try min(segment.file().size(), end?.offset ?? .max)
    }
    var reader = RecordReader(segment, lookahead: 1 << 18)
    var (position, tail, found) = (corruption, tail, [LastSegmentReplay]())
    while var record = try reader.first(
      from: position.offset, before: limit, where: { $0.sequence > position.nextSequence })
    {
      // An unfinished write is no corruption, and what follows it was never acknowledged.
      if end == nil,
        try reader.first(
          from: record.header.offset, before: limit, where: { $0.syncedEnd > position.offset })
          == nil
      {
        break
      }
      tail.skip(record.header.sequence - position.nextSequence)
      while true {
        guard (try? tail.take(record)) != nil else { return found + [tail] }
        position = record.header.end
        guard position.offset < limit, let next = try reader.intactRecord(at: position.offset),
          next.header.sequence == position.nextSequence,
          next.header.previousChecksum == position.checksum
        else { break }
        record = next
      }
      found.append(tail)
    }
    return found
  }
}
