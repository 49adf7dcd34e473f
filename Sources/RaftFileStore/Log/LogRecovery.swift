internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The content of a log's files, and the state with which its writer continues.
struct RecoveredLog: Sendable {
  var identity: DirectoryIdentity
  var directory: SegmentDirectory
  var state: LogState
  var index: DiskIndex
  var segments: [LogWriter.Segment]
  /// The index of the last segment's records.
  var lastIndex: SegmentIndex
  var encoder: SegmentEncoder
  /// Where the prelude of the last segment ends.
  var preludeEnd: Int
  /// Whether the last record is a seal.
  var isSealed: Bool
  /// The numbers of the segments in which holes were met.
  var suspects: [UInt64] = []
}

/// Reads a log from its files, and repairs its end after an interrupted write.
///
/// Acknowledged writes are never cut off: if a record is known to have been synced and cannot be
/// read or repaired, recovery fails. Only the last segment is read completely: it begins with the
/// state of the log, and each earlier segment ends with an index. Corruption in earlier segments is
/// found when they are read.
struct LogRecovery {
  let directory: SegmentDirectory
  let identity: DirectoryIdentity
  let reserve: DiskReserve
  /// If set, single bytes are corrected, and holes of known content are accepted.
  var report: SegmentSurvey.Report?

  /// Reads the log, makes its end durable, and returns the state for the writer.
  func run() throws(StorageError) -> RecoveredLog {
    let row = try SegmentChain(self.directory, self.identity, correcting: self.report)
    var suspects: [UInt64] = []
    let last = row.segments[row.segments.count - 1]
    let known = try self.end(of: last)
    let (tail, verdict) = try self.readLast(last, known, &suspects)
    let (parts, highest) = try self.parts(of: row, tail.index, &suspects)
    let purged = tail.state.purged
    let base = row.segments[0].header.previousLogID
    if let corruption = Self.missing(before: base, behind: purged, in: self.directory.layout) {
      throw StorageError(corruption)
    }
    // The commit index of a shared log is the number of its first segment.
    let first = tail.state.committed?.index.rawValue ?? 1
    if self.identity.isShared, case let number = row.segments[0].header.number, number > first {
      let layout = self.directory.layout
      throw .corrupt(layout.log, "its file \(layout.segment(number - 1)) is missing")
    }
    var disk = DiskIndex(parts, currentMarks: tail.index.marks)
    disk.purge(upTo: purged.nextIndex)
    try self.removePurgedSegments(row)
    var directory = self.directory
    directory.surplus = row.spares
    let segments = zip(row.segments, highest).map { LogWriter.Segment(file: $0, highest: $1) }
    var recovered = RecoveredLog(
      identity: self.identity, directory: directory, state: tail.state,
      index: disk, segments: segments,
      lastIndex: tail.index, encoder: SegmentEncoder(last.header),
      preludeEnd: tail.preludeEnd?.offset ?? 0, isSealed: tail.lastKind == .seal, suspects: suspects
    )
    try self.repairTail(last, tail, verdict, known, &recovered)
    return recovered
  }

  /// The corruption error if unpurged entries are missing before the first segment.
  static func missing(
    before base: LogID?, behind purged: LogID?, in layout: DirectoryLayout
  ) -> StoreDamage? {
    guard let base, purged.nextIndex <= base.index else { return nil }
    return StoreDamage(
      layout.log, losing: purged.nextIndex...base.index,
      "entries \(purged.nextIndex) to \(base.index) are missing: the segments that held them are "
        + "gone")
  }

  // MARK: Earlier segments

  /// The entries of each segment, and the largest index ever written to each.
  private func parts(
    of row: SegmentChain, _ lastIndex: SegmentIndex, _ suspects: inout [UInt64]
  ) throws(StorageError) -> ([DiskIndex.Part], [LogIndex?]) {
    let last = row.segments[row.segments.count - 1]
    var highest = [lastIndex.highest]
    var parts: [DiskIndex.Part] = []
    // Later segments truncate earlier ones, so begin at the end.
    var limit = lastIndex.lowestNext
    if limit < lastIndex.next, lastIndex.highest != nil {
      parts.append(
        DiskIndex.Part(segment: last, first: limit, next: lastIndex.next, source: .current))
    }
    for (segment, next) in zip(row.segments, row.segments.dropFirst()).reversed() {
      let (index, source) = try self.index(of: segment, before: next, &suspects)
      guard index.next == next.header.previousLogID.nextIndex else {
        throw .corrupt(next.path, SegmentChain.isDisconnected)
      }
      highest.append(index.highest)
      let end = min(index.next, limit)
      if index.lowestNext < end, index.highest != nil {
        parts.append(
          DiskIndex.Part(
            segment: segment, first: index.lowestNext, next: end, source: source))
      }
      limit = min(limit, index.lowestNext)
    }
    return (parts.reversed(), highest.reversed())
  }

  /// The index of a segment that has a successor.
  private func index(
    of segment: SegmentFile, before next: SegmentFile, _ suspects: inout [UInt64]
  ) throws(StorageError) -> (SegmentIndex, DiskIndex.Source) {
    defer { segment.release() }
    do throws(StorageError) {
      if let offset = next.header.previousIndexOffset {
        let index = try segment.readIndex(at: offset, before: next.header.previousEnd)
        return (index, .stored(at: offset))
      }
      // Version 1 of the format has no index.
      let index = try segment.buildIndex(through: next.header.previousEnd)
      return (index, .inMemory(index.marks))
    } catch {
      guard error.kind == .corrupted, let report else { throw error }
      suspects.append(segment.header.number)
      // That of a shared log is empty, and its start reads all segments anyway.
      if self.identity.isShared {
        return (SegmentIndex(continuing: nil), .inMemory(SegmentMarks()))
      }
      return try GapReplay.index(of: segment, before: next.header, report: report)
    }
  }

  /// Removes segments that were purged before the start.
  private func removePurgedSegments(_ row: SegmentChain) throws(StorageError) {
    guard !row.forgotten.isEmpty else { return }
    try onDisk { () throws(FileError) in
      for path in row.forgotten {
        try ParityFile(of: path, self.directory.fileSystem).remove()
        try self.directory.fileSystem.remove(path)
      }
      try self.directory.fileSystem.syncDirectory(self.directory.layout.log)
    }
  }

  // MARK: The last segment

  /// Finds the stripes behind the last segment's records, and clears a block there that cannot be read.
  private func end(of segment: SegmentFile) throws(StorageError) -> LogEnd {
    let end = try LogEnd(
      of: try onDisk { () throws(FileError) in try segment.file() }, salt: segment.header.salt,
      in: self.directory.layout, self.directory.fileSystem)
    if let report, end.badBlocks.count == 1, end.survivesBadBlock {
      try segment.overwrite([UInt8](repeating: 0, count: Stripe.blockSize), at: end.badBlocks[0])
      report(0, .unreadable(segment.path, at: end.badBlocks))
    }
    return end
  }

  /// Reads the last segment, which begins with the state of the log.
  private func readLast(
    _ segment: SegmentFile, _ known: LogEnd, _ suspects: inout [UInt64], after former: Int = 0
  ) throws(StorageError) -> (tail: LastSegmentReplay, SegmentVerdict) {
    var tail = LastSegmentReplay(segment.header)
    let verdict: SegmentVerdict
    let stripes = known.tail.map(\.stripe)
    if let report {
      let survey = SegmentSurvey(
        segment: segment, end: nil, syncedEnd: known.synced, tail: stripes, report: report)
      let (replay, end) = try GapReplay.last(survey, isShared: self.identity.isShared)
      (tail, verdict) = (replay.tail, end)
      if replay.hasHoles, former == 0 { suspects.append(segment.header.number) }
    } else {
      verdict = try SegmentScan.run(segment, through: nil) {
        (scanned) throws(CodecError) in try tail.take(scanned)
      }
    }
    let end = try SegmentScan.end(of: segment, verdict, after: tail.state.last).offset
    // Nothing tells whether the last batch has lost a block or has never had it, so it is no corruption.
    let restorer = BlockRestorer(path: segment.path, fileSystem: segment.fileSystem, tail: stripes)
    {
      _ in
    }
    if end >= known.synced, end > former, end < stripes.first?.range.upperBound ?? 0,
      try restorer.restore(end..<Int.max)
    {
      return try self.readLast(segment, known, &suspects, after: end)
    }
    if let loss = try known.loss(ifEndingAt: end, of: segment) {
      throw .corrupt(segment.path, loss)
    }
    // The prelude was synced before the file got the name of a segment.
    guard tail.preludeEnd != nil else {
      throw .corrupt(segment.path, LastSegmentReplay.stateIsLost(verdict))
    }
    return (tail, verdict)
  }

  /// Cuts off what follows the last record, and makes everything before it durable.
  ///
  /// The last batch may be only in the page cache, and after a failed sync the system may regard it
  /// as clean. So the batch is written again before the sync. A last segment without writes is
  /// created again for the same reason: its name may not be durable.
  private func repairTail(
    _ segment: SegmentFile, _ tail: LastSegmentReplay, _ verdict: SegmentVerdict,
    _ known: LogEnd, _ recovered: inout RecoveredLog
  ) throws(StorageError) {
    let end = try SegmentScan.end(of: segment, verdict, after: tail.state.last)
    guard end != tail.preludeEnd else {
      return try self.replace(segment, &recovered)
    }
    try onDisk { () throws(FileError) in
      let file = try segment.file()
      let unsure = min(tail.syncedEnd, end.offset)..<end.offset
      let bytes = try file.read(exactly: unsure.count, at: unsure.lowerBound)
      // A file system that copies on write needs space for this.
      try self.reserve.retryingIfFull { () throws(FileError) in
        if case .torn(_, let leftoverEnd) = verdict {
          try file.writeZeros(end.offset..<max(end.offset, leftoverEnd))
        }
        for (stripe, range) in known.tail where stripe.range.upperBound > end.offset {
          try file.writeZeros(range)
        }
        try file.write(bytes, at: unsure.lowerBound)
      }
      try file.sync()
    }
    recovered.encoder = SegmentEncoder(segment.header, resumingAt: end)
  }

  private func replace(
    _ segment: SegmentFile, _ recovered: inout RecoveredLog
  ) throws(StorageError) {
    let header = segment.header
    var directory = recovered.directory
    let state = recovered.state
    let made = try onDisk { () throws(FileError) in
      try self.reserve.retryingIfFull { () throws(FileError) in
        try directory.make(
          header.number, state: state, previousEnd: header.previousEnd,
          previousIndexOffset: header.previousIndexOffset)
      }
    }
    segment.release()
    recovered.directory = directory
    recovered.segments[recovered.segments.count - 1] = LogWriter.Segment(file: made.file)
    recovered.lastIndex = SegmentIndex(continuing: recovered.state.last)
    recovered.encoder = made.encoder
    recovered.preludeEnd = made.encoder.position.offset
    recovered.isSealed = true
  }
}
