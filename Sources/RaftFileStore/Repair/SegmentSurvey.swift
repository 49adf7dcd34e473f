internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// Synced bytes of a segment that cannot be read or corrected.
struct Hole: Sendable {
  let range: Range<Int>
  /// The intact header, if the hole is one record's body.
  var header: RecordHeader?
  /// The entries that the head of its block names.
  var entries: LogGap?
  /// Whether the checksum shows that the head is unchanged.
  var isVerified = false
}

/// Reads all records of a segment, restores blocks and single bytes in place, and continues after holes.
///
/// It changes only records that are known to have been synced.
struct SegmentSurvey {
  enum Item {
    case record(ScannedRecord)
    case hole(Hole)
  }

  /// Takes a correction, with the group of its record.
  typealias Report = @Sendable (_ group: UInt64, StorageError) -> Void

  let segment: SegmentFile
  /// Where the records end, if that is known.
  let end: SegmentPosition?
  /// All records before this offset were synced, even if no later record says so.
  var syncedEnd = 0
  /// The stripes behind the records, at a start.
  var tail: [Stripe] = []
  let report: Report

  /// Passes each record and hole to the body, and returns how the records end.
  ///
  /// - Throws: `StorageError` if the records cannot be followed to their end, or the body throws.
  @discardableResult
  func run(_ body: (Item) throws(CodecError) -> Void) throws(StorageError) -> SegmentVerdict {
    var (start, repeated, restored): (SegmentPosition?, SegmentPosition?, Range<Int>?)
    let restorer = BlockRestorer(
      path: self.segment.path, fileSystem: self.segment.fileSystem, tail: self.tail
    ) { [report] in report(0, $0) }
    while true {
      let verdict = try SegmentScan.run(
        self.segment, from: start, through: self.end, restorer: restorer
      ) {
        (scanned) throws(CodecError) in
        try body(.record(scanned))
      }
      let position: SegmentPosition
      var reason = verdict.description
      if case .damaged(let failure, _, _) = verdict {
        position = failure
      } else {
        position = try SegmentScan.end(of: self.segment, verdict, after: nil)
        guard position.offset < self.syncedEnd else { return verdict }
        reason = SyncedEnd.shortfall(position.offset, synced: self.syncedEnd)
      }
      var reader = RecordReader(self.segment, lookahead: RecordHeader.size)
      let end =
        reader.header(at: position.offset)?.end.offset ?? position.offset + RecordHeader.size
      if exchange(&restored, with: position.offset..<end) != position.offset..<end,
        try restorer.restore(position.offset..<end)
      {
        start = position
        continue
      }
      guard position != repeated, let (hole, next) = try self.examine(position) else {
        throw .corrupt(self.segment.path, reason)
      }
      (start, repeated) = (next, position)
      do throws(CodecError) {
        if let hole { try body(.hole(hole)) }
      } catch {
        throw .corrupt(self.segment.path, reason)
      }
    }
  }

  /// Writes a corrupt header of the segment again, given the holes that a run has found.
  func restoreHeader(holes: [Hole]) throws(StorageError) {
    // Only an intact first record shows that the file is still this segment.
    guard holes.first?.range.lowerBound != SegmentHeader.size, try !self.segment.hasIntactHeader()
    else { return }
    try self.segment.overwrite(self.segment.header.encoded, at: 0)
    self.report(0, .restored("\(self.segment.path) had a corrupt header"))
  }

  /// Corrects the record at a position, or measures the hole there; returns where to continue.
  private func examine(_ position: SegmentPosition) throws(StorageError)
    -> (Hole?, SegmentPosition)?
  {
    let (offset, salt) = (position.offset, self.segment.header.salt)
    let file = try onDisk { () throws(FileError) in try self.segment.file() }
    let limit = try onDisk { () throws(FileError) in try min(file.size(), self.end?.offset ?? .max)
    }
    guard offset < limit else { return nil }
    var bytes = try onDisk { () throws(FileError) in
      ChangedByte.undone(in: try file.read(upTo: RecordHeader.size, at: offset), salt: salt)
    }
    guard let header = try? RecordHeader(at: 0, of: bytes, offset: offset, salt: salt) else {
      var reader = RecordReader(self.segment, lookahead: 1 << 16)
      let next = try reader.first(from: offset, before: limit) {
        $0.sequence > position.nextSequence
      }
      return (next?.header.start ?? self.end).map { (Hole(range: offset..<$0.offset), $0) }
    }
    guard header.start == position, header.end.offset <= limit else { return nil }
    let found = try onDisk { () throws(FileError) in
      try file.read(exactly: header.recordLength, at: offset)
    }
    bytes += found[RecordHeader.size...]
    let remains = header.correct(&bytes)
    if bytes != found {
      try self.segment.overwrite(bytes, at: offset)
      self.report(header.group, .corrected(self.segment.path, at: offset))
    }
    var hole = Hole(range: offset..<header.end.offset, header: header)
    switch remains {
    case .all: return (nil, position)
    case .head(let leader, let range, let isVerified):
      hole.entries = LogGap(leader: leader, first: range.lowerBound, last: range.upperBound)
      hole.isVerified = isVerified
    case .nothing: break
    }
    return (hole, header.end)
  }
}

extension RecordHeader {
  var start: SegmentPosition {
    SegmentPosition(
      offset: self.offset, nextSequence: self.sequence, checksum: self.previousChecksum)
  }
}
