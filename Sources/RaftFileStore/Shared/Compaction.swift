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
///
/// The *budget* for what the groups need is half of the log's limit. While they exceed it, those
/// with more than an equal share also give up the entries that they keep before their snapshots.
struct Compaction: Sendable {
  /// About how many bytes one batch copies.
  private static let stepSize = 1 << 20
  /// How long a log without writes keeps its spares.
  private static let spareTime = Duration.seconds(10)

  /// The log may always have so many bytes, and otherwise twice what is needed of it.
  private let sizeMax: Int
  private let clock: any NodeClock
  private var erasure: Erasure
  /// The segment that is being emptied, and the groups that may still need it.
  private var oldest: UInt64?
  private var groups: [GroupLog] = []
  /// Where the copying of the last group's entries continues.
  private var next: LogIndex = 0
  /// The last record that could not be copied, and whether its segment was examined since.
  private var obstacle: (location: GroupIndex.Location, isExamined: Bool)?
  /// The end of the log at the last review.
  private var reviewed: (segment: UInt64, offset: Int) = (0, 0)
  /// When a review last found that the log had grown.
  private var changedAt: Instant
  /// Whether each probe reviews the log, since a snapshot changes nothing in it.
  private var isOverBudget = false
  /// Segments from this one on wait for the next review, so that copying cannot go on for ever.
  private var horizon: UInt64 = 0

  init(sizeMax: Int, erasure: Erasure, clock: any NodeClock) {
    (self.sizeMax, self.erasure, self.clock) = (sizeMax, erasure, clock)
    self.changedAt = clock.now()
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
          guard let entries = try self.read(run, of: log, writer, shared) else {
            if log.index.corruption == nil { return }
            break
          }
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

  /// Reads entries; `nil` if the segment must be examined first, or if the group is corrupt, which
  /// is no reason to keep the segment.
  private mutating func read(
    _ run: GroupIndex.Run, of log: GroupLog, _ writer: LogWriter, _ shared: SharedLog
  )
    throws(StorageError) -> EntrySlice?
  {
    guard log.index.corruption == nil else { return nil }
    do throws(StorageError) {
      return try run.read(from: writer.segments[0].file, of: log.group)
    } catch {
      guard error.kind == .corrupted else { throw error }
      guard self.obstacle?.location == run.location else {
        self.obstacle = (run.location, false)
        return nil
      }
      shared.state.withLock { _ in log.index.markRecordLost(error, at: run.location) }
      log.note(.unrepairable(error))
      return nil
    }
  }

  /// Schedules the erasure of all bytes that are unused by now; call it between two batches.
  mutating func requestErasure(_ writer: inout LogWriter) throws(StorageError) {
    self.erasure.newest = writer.currentIndex.segment.header.number
    try writer.removeSpares()
  }

  /// Begins to empty the segments through one that would make the next start fail.
  mutating func noteUnreadable(_ segment: UInt64, in shared: SharedLog, _ writer: inout LogWriter)
    throws(StorageError)
  {
    self.erasure.beginPass(through: segment)
    if !self.isUnderWay { try self.review(shared, &writer) }
  }

  /// After the batch is durable: removes an emptied segment, and decides on the next one.
  mutating func finishStep(in shared: SharedLog, _ writer: inout LogWriter, isProbe: Bool)
    throws(StorageError)
  {
    let end = (writer.currentIndex.segment.header.number, writer.encoder.position.offset)
    if let oldest {
      if self.obstacle?.isExamined == false {
        try shared.examine(oldest, &writer, movesGaps: true)
        self.obstacle?.isExamined = true
      }
      guard self.groups.isEmpty, writer.state.committed?.index.rawValue == oldest + 1 else {
        return
      }
      shared.state.withLock { $0.segments[oldest] = nil }
      try writer.removeOldest()
      if oldest <= self.erasure.newest { try writer.removeSpares() }
      self.erasure.noteRemoved(oldest, at: self.clock.now())
      self.oldest = nil
    } else {
      guard isProbe || end.0 != self.reviewed.segment else { return }
      if end != self.reviewed {
        self.changedAt = self.clock.now()
      } else {
        if self.changedAt + Self.spareTime <= self.clock.now() { try writer.removeSpares() }
        let isErasing = writer.segments[0].file.header.number <= self.erasure.newest
        guard self.isOverBudget || isErasing || shared.disk.isTight else { return }
      }
      self.horizon = end.0
    }
    try self.review(shared, &writer)
    self.reviewed = end
  }

  private mutating func review(_ shared: SharedLog, _ writer: inout LogWriter)
    throws(StorageError)
  {
    let oldest = writer.segments[0].file.header.number
    let isErasing = self.erasure.requires(oldest, at: self.clock.now())
    guard oldest < self.horizon || isErasing else { return }
    let total = writer.segments.dropFirst().reduce(0) {
      $0 + ($1.file.header.previousEnd?.offset ?? 0)
    }
    let sizeMax = shared.disk.isTight ? 0 : self.sizeMax
    let logs = shared.state.withLock { Array($0.groups.values) }
    var (needed, neededOfOldest, users) = (0, 0, [GroupLog]())
    for log in logs {
      let usage = log.measure().usage
      needed += usage.size
      guard usage.oldest.segment == oldest else { continue }
      neededOfOldest += usage.oldest.size
      users.append(log)
    }
    self.isOverBudget = needed > sizeMax / 2
    if self.isOverBudget || total > sizeMax / 2 {
      self.ask(
        logs, in: shared, olderThan: total > sizeMax / 2 ? (oldest + self.horizon + 1) / 2 : 0,
        largerThan: self.isOverBudget ? sizeMax / 2 / logs.count : .max)
    }
    guard users.isEmpty || isErasing || total > max(sizeMax, 2 * needed) else { return }
    let isCurrent = writer.segments.count == 1
    if !users.isEmpty || isCurrent {
      // A full disk in the middle of the copies would stop all groups.
      let available = try onDisk { [writer] () throws(FileError) in try writer.reserve.available }
      let reserved = shared.disk.measurements.reserved
      let margin = 2 * min(SegmentDirectory.preparedSize, writer.segmentSize)
      guard neededOfOldest + margin - reserved < available else { return }
    }
    if isCurrent { _ = try writer.beginSegment() }
    self.erasure.noteCopied(neededOfOldest)
    (self.oldest, self.groups, self.next) = (oldest, users.sorted { $0.group < $1.group }, 0)
  }

  /// Asks the groups that have entries before a segment for snapshots, and those that take more
  /// than a share also for their kept entries.
  private func ask(
    _ logs: [GroupLog], in shared: SharedLog, olderThan segment: UInt64, largerThan share: Int
  ) {
    guard let ask = shared.state.withLock({ $0.ask }) else { return }
    let now = self.clock.now()
    for log in logs {
      let (usage, isWorthSnapshot) = log.measure()
      let isLarge = usage.size > max(share, LogUsage.sizeMin)
      if isLarge, usage.kept > 0 { ask(log.group, .purge) }
      if isWorthSnapshot, isLarge || usage.oldestOfEntries < segment,
        log.beginSnapshotRequest(for: usage, at: now)
      {
        ask(log.group, .snapshot)
      }
    }
  }
}
