internal import Raft
internal import RaftCodec

/// Replays a segment that has no index to say what its holes held; fails unless that is certain.
///
/// A hole without a header may have held any records. But if the entries before and after it have
/// the same leader, both logs are prefixes of that leader's, so only its entries lie between them.
struct GapReplay {
  private(set) var tail: LastSegmentReplay
  private(set) var hasHoles = false
  /// The offset of a hole since which the end of the log is unknown.
  private var openHole: Int?
  /// The offset of a hole since which the vote is unknown.
  private var lostVote: Int?
  /// The last hole if no entries follow it yet, and whether they must confirm its leader.
  private var assumed: (offset: Int, needsConfirmation: Bool)?

  /// Replays the last segment of a log.
  static func last(_ survey: SegmentSurvey, isShared: Bool = false) throws(StorageError)
    -> (GapReplay, SegmentVerdict)
  {
    var replay = GapReplay(tail: LastSegmentReplay(survey.segment.header))
    let verdict = try survey.run { (item) throws(CodecError) in
      if case .hole(let hole) = item {
        if isShared, hole.header?.group ?? 0 != 0 { return }
        guard !isShared, replay.tail.preludeEnd != nil else {
          throw Self.unknown(at: hole.range.lowerBound)
        }
      }
      try replay.take(item, isShared: isShared)
    }
    if let offset = replay.uncertainHole ?? replay.lostVote {
      throw StorageError(Self.unknown(at: offset), in: survey.segment.path)
    }
    return (replay, verdict)
  }

  /// The index of a complete segment; it is corrected, or built from the records, if necessary.
  static func index(
    of segment: SegmentFile, before next: SegmentHeader, report: @escaping SegmentSurvey.Report
  ) throws(StorageError) -> (SegmentIndex, DiskIndex.Source) {
    let survey = SegmentSurvey(segment: segment, end: next.previousEnd, report: report)
    for isCorrected in [false, true] {
      guard let offset = next.previousIndexOffset else { break }
      if isCorrected { try survey.run { _ in } }
      if let index = try? segment.readIndex(at: offset, before: next.previousEnd) {
        return (index, .stored(at: offset))
      }
    }
    var replay = GapReplay(tail: LastSegmentReplay(segment.header))
    try survey.run { (item) throws(CodecError) in
      if case .hole(let hole) = item, hole.range.lowerBound == next.previousIndexOffset { return }
      try replay.take(item, isShared: false)
    }
    do throws(CodecError) {
      try replay.reach(next.previousLogID.nextIndex, of: next.previousLogID?.leader)
    } catch {
      throw StorageError(error, in: segment.path)
    }
    return (replay.tail.index, .inMemory(replay.tail.index.marks))
  }

  private init(tail: LastSegmentReplay) { self.tail = tail }

  private var uncertainHole: Int? {
    self.openHole ?? self.assumed.flatMap { $0.needsConfirmation ? $0.offset : nil }
  }

  private mutating func take(_ item: SegmentSurvey.Item, isShared: Bool) throws(CodecError) {
    switch item {
    case .hole(let hole): try self.take(hole)
    case .record(let scanned):
      switch scanned.kind {
      case .vote: self.lostVote = nil
      case .entries where self.hasHoles:
        let run = try scanned.entryRun()
        try self.reach(run.first, of: run.leader)
      case .truncate:
        if let offset = self.uncertainHole { throw Self.unknown(at: offset) }
        self.assumed = nil
      default: break
      }
      try self.tail.take(scanned, isShared: isShared)
    }
  }

  private mutating func take(_ hole: Hole) throws(CodecError) {
    let (offset, state) = (hole.range.lowerBound, self.tail.state)
    self.hasHoles = true
    if self.openHole == nil, let gap = hole.entries, gap.first == state.last.nextIndex,
      gap.leader >= state.last?.leader ?? gap.leader,
      gap.leader.term <= state.vote?.term ?? gap.leader.term
    {
      try self.reach(gap.first, of: gap.leader)
      self.assumed = (offset, !hole.isVerified && !state.expects(gap))
      return self.tail.assume(gap.run, at: offset)
    }
    let kind = try? hole.header?.kind()
    if kind == nil || kind == .vote { self.lostVote = offset }
    if ![.vote, .commitWatermark, .index].contains(kind) {
      self.openHole = self.openHole ?? offset
    }
  }

  /// Notes that the log has all entries before `next` of this leader's log.
  private mutating func reach(_ next: LogIndex, of leader: LeaderID?) throws(CodecError) {
    guard let offset = self.openHole ?? self.assumed?.offset else { return }
    guard let leader, let last = self.tail.state.last, last.index < next,
      self.uncertainHole == nil ? last.leader <= leader : last.leader == leader
    else { throw Self.unknown(at: offset) }
    if self.openHole != nil, let end = next.previous, last.index < end {
      self.tail.assume(LogGap(leader: leader, first: last.index.next, last: end).run, at: offset)
    }
    (self.openHole, self.assumed) = (nil, nil)
  }

  static func unknown(at offset: Int) -> CodecError {
    CodecError(
      .invalid("it was synced, and the other records do not show what it held"), in: "a record",
      at: offset)
  }
}

extension LogState {
  /// Whether these entries continue the log, under its last leader or that of the vote.
  func expects(_ gap: LogGap) -> Bool {
    gap.first == self.last.nextIndex && [self.last?.leader, self.vote?.leader].contains(gap.leader)
  }
}
