internal import Raft
internal import RaftCodec

/// The records of the last segment, which give the state of the whole log.
struct LastSegmentReplay: Sendable {
  /// The state after the last record read.
  private(set) var state = LogState()
  /// The index of the records read.
  private(set) var index: SegmentIndex
  /// Where the segment's prelude ends; `nil` until it has been read.
  private(set) var preludeEnd: SegmentPosition?
  /// The synced end that the last record states.
  private(set) var syncedEnd = SegmentHeader.size
  /// The kind of the last record.
  private(set) var lastKind: LogRecord.Kind?
  /// Whether the entries after the last ``skip(_:)`` may not continue those before it.
  private(set) var isDetached = false
  /// How many records were skipped since the last record of entries.
  private var skippedCount: UInt64 = 0

  /// Begins after this header.
  init(_ header: SegmentHeader) {
    self.state.last = header.previousLogID
    self.state.cluster = header.cluster
    self.index = SegmentIndex(continuing: header.previousLogID)
  }

  /// Adds the next record.
  ///
  /// - Parameter isShared: Whether the records of groups are read elsewhere.
  mutating func take(_ scanned: ScannedRecord, isShared: Bool = false) throws(CodecError) {
    self.syncedEnd = scanned.header.syncedEnd
    self.lastKind = scanned.kind
    if isShared, scanned.header.group != 0 { return }
    if self.skippedCount > 0, scanned.kind == .entries {
      self.index.next = try scanned.entryRun().first
      self.index.lowestNext = min(self.index.lowestNext, self.index.next)
      self.skippedCount = 0
    }
    try self.index.take(scanned)
    if scanned.kind == .entries {
      self.state.append(try scanned.entryRun())
    } else {
      self.state.apply(try scanned.record())
    }
    if scanned.kind == .seal { self.preludeEnd = self.preludeEnd ?? scanned.header.end }
  }

  /// Adds entries whose records are corrupt.
  mutating func assume(_ run: EntryRun, at offset: Int) {
    self.index.append(run, at: offset)
    self.state.append(run)
  }

  /// Begins a new index after corrupt records; the next record of entries says where the log ended.
  ///
  /// That shows the effect of one record. Several may have truncated entries and written others.
  mutating func skip(_ count: UInt64) {
    let next = self.index.next
    self.index = SegmentIndex(continuing: nil)
    (self.index.lowestNext, self.index.next) = (next, next)
    self.skippedCount += count
    self.isDetached = self.skippedCount > 1
  }

  /// The corruption error for a segment whose prelude cannot be read.
  static func stateIsLost(_ verdict: SegmentVerdict) -> String {
    "the records of the log's state at its beginning are lost (\(verdict))"
  }
}

extension SegmentIndex {
  /// Adds a record that was read.
  mutating func take(_ scanned: ScannedRecord) throws(CodecError) {
    switch scanned.kind {
    case .entries:
      let run = try scanned.entryRun()
      guard run.first == self.next else {
        throw CodecError(
          .invalid("\(run) does not follow entry \(self.next.previous.map { "\($0)" } ?? "none")"),
          in: "a record of entries", at: scanned.header.offset)
      }
      self.append(run, at: scanned.header.offset)
    case .truncate, .purge:
      switch try scanned.record() {
      case .truncate(let last): self.truncate(after: last)
      case .purge(let logID): self.purge(through: logID)
      default: break
      }
    case .vote, .commitWatermark, .snapshotInstalled, .seal, .cluster, .index, .replica: break
    }
  }
}
