internal import Raft
internal import RaftCodec
internal import RaftCollections
internal import RaftConcurrency
internal import RaftFiles

/// Frees the oldest segment of a shared log, in steps between the groups' batches; on the writer's
/// thread.
///
/// Groups with long logs are first asked for snapshots. What is still needed then is copied to the
/// end of the log, so no group can hold on to a segment.
struct Compaction: Sendable {
  /// About how many bytes one batch copies.
  private static let stepSize = 1 << 20
  /// A shorter log is cheaper to copy than to replace by a snapshot.
  private static let snapshotSizeMin = 16 << 10

  /// The log may always have so many bytes, and otherwise twice what is needed of it.
  private let sizeMax: Int
  /// The segment that is being emptied, and the groups that may still need it.
  private var oldest: UInt64?
  private var groups: [GroupLog] = []
  /// Where the copying of the last group's entries continues.
  private var next: LogIndex = 0
  /// The end of the log at the last review.
  private var reviewed: (segment: UInt64, offset: Int) = (0, 0)
  /// Segments from this one on wait for the next review, so that copying cannot go on for ever.
  private var horizon: UInt64 = 0

  init(sizeMax: Int) {
    self.sizeMax = sizeMax
  }

  var isUnderWay: Bool { self.oldest != nil }

  /// Adds the next copies to a batch, and after the last one the mark that the segment is free.
  mutating func step(
    in shared: SharedLog, _ writer: LogWriter, add: (LogRecord, GroupLog?, _ size: Int) -> Void
  ) throws(StorageError) {
    guard let oldest else { return }
    var size = 0
    while let log = self.groups.last {
      if shared.state.withLock({ $0.groups[log.group] === log }) {
        for (_, run) in log.index.runs.elements(from: self.next)
        where run.location.segment == oldest {
          guard size < Self.stepSize else { return }
          guard let entries = try self.read(run, of: log, writer, shared) else { break }
          add(.entries(EntryBlock(entries)), log, run.location.size)
          (self.next, size) = (run.last.next, size + run.location.size)
        }
        if log.index.anchor?.segment == oldest || log.index.corruption != nil {
          add(log.index.checkpointRecord, log, 512)
          size += 512
        }
      }
      self.groups.removeLast()
      self.next = 0
      guard size < Self.stepSize || self.groups.isEmpty else { return }
    }
    add(.commitWatermark(LogID(term: 0, node: 0, index: LogIndex(oldest + 1))), nil, 128)
  }

  /// Reads entries; `nil` if the group is corrupt, which is no reason to keep the segment.
  private func read(
    _ run: GroupIndex.Run, of log: GroupLog, _ writer: LogWriter, _ shared: SharedLog
  )
    throws(StorageError) -> EntrySlice?
  {
    guard log.index.corruption == nil else { return nil }
    do throws(StorageError) {
      return try run.read(from: writer.segments[0].file, of: log.group)
    } catch {
      guard error.kind == .corrupted else { throw error }
      shared.state.withLock { _ in log.index.markRecordLost(error, at: run.location) }
      return nil
    }
  }

  /// After the batch is durable: removes an emptied segment, and decides on the next one.
  mutating func finishStep(in shared: SharedLog, _ writer: inout LogWriter, isProbe: Bool)
    throws(StorageError)
  {
    let end = (writer.currentIndex.segment.header.number, writer.encoder.position.offset)
    if let oldest {
      guard self.groups.isEmpty, writer.state.committed?.index.rawValue == oldest + 1 else {
        return
      }
      shared.state.withLock { $0.segments[oldest] = nil }
      try writer.removeOldest()
      self.oldest = nil
    } else {
      guard
        end.0 != self.reviewed.segment
          || isProbe && (end != self.reviewed || shared.freeSpace.isLow)
      else { return }
      self.horizon = end.0
    }
    try self.review(
      shared, writer, asking: end.0 != self.reviewed.segment || shared.freeSpace.isLow)
    self.reviewed = end
  }

  private mutating func review(_ shared: SharedLog, _ writer: LogWriter, asking: Bool)
    throws(StorageError)
  {
    let oldest = writer.segments[0].file.header.number
    guard oldest < self.horizon else { return }
    let total = writer.segments.dropFirst().reduce(0) {
      $0 + ($1.file.header.previousEnd?.offset ?? 0)
    }
    let sizeMax = shared.freeSpace.isLow ? 0 : self.sizeMax
    let (logs, wantsSnapshot) = shared.state.withLock {
      (Array($0.groups.values), $0.wantsSnapshot)
    }
    let middle = (oldest + self.horizon + 1) / 2
    var (needed, neededOfOldest, users) = (0, 0, [GroupLog]())
    for log in logs.sorted(by: { $0.group < $1.group }) {
      var (size, ofOldest, isOld) = (0, 0, false)
      for (_, run) in log.index.runs {
        size += run.location.size
        if run.location.segment == oldest { ofOldest += run.location.size }
        isOld = isOld || run.location.segment < middle
      }
      if asking, isOld, total > sizeMax / 2,
        size >= max(Self.snapshotSizeMin, Int(clamping: log.snapshots.byteCount))
      {
        wantsSnapshot?(log.group)
      }
      if let anchor = log.index.anchor {
        size += anchor.size
        if anchor.segment == oldest { ofOldest += anchor.size }
      }
      if ofOldest > 0 { users.append(log) }
      (needed, neededOfOldest) = (needed + size, neededOfOldest + ofOldest)
    }
    guard users.isEmpty || total > max(sizeMax, 2 * needed) else { return }
    // A full disk in the middle of the copies would stop all groups.
    let available = try onDisk { () throws(FileError) in try writer.reserve.available }
    let reserved = writer.reserve.isHeld ? writer.reserve.size : 0
    guard users.isEmpty || neededOfOldest + 2 * SegmentDirectory.preparedSize - reserved < available
    else {
      return
    }
    (self.oldest, self.groups, self.next) = (oldest, users, 0)
  }
}
