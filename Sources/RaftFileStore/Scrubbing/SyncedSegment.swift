internal import RaftCodec

/// A segment, and the end of its synced records, which no write changes any more.
struct SyncedSegment: Sendable {
  let file: SegmentFile
  let end: SegmentPosition
  /// `false` for the segment that is being written.
  let isComplete: Bool
}

extension LogWriter {
  /// The first segment after this number.
  func syncedSegment(after number: UInt64?) -> SyncedSegment? {
    guard let index = self.segments.firstIndex(where: { $0.file.header.number > number ?? 0 })
    else { return nil }
    let isComplete = index + 1 < self.segments.count
    let end = isComplete ? self.segments[index + 1].file.header.previousEnd : self.encoder.synced
    return end.map {
      SyncedSegment(file: self.segments[index].file, end: $0, isComplete: isComplete)
    }
  }
}
