import Raft

/// What an archive has of one log: its backups, and the runs of entries without a gap.
struct ArchivedHistory: Sendable {
  struct Base: Sendable {
    /// The number and the seconds in the name of its file or directory.
    struct Origin: Sendable {
      let number: Int
      let time: Int
    }

    let origin: Origin
    let createdAt: Timestamp
    let path: String
    let byteCount: Int
    let mark: ArchiveMark
    /// From when on its log is known to have had this state.
    let time: Timestamp

    init(_ path: String, _ meta: SnapshotMeta, _ header: BackupHeader, from origin: Origin) {
      self.origin = origin
      self.createdAt = header.createdAt
      (self.path, self.byteCount) = (path, Int(header.byteCount))
      self.mark = ArchiveMark(logID: meta.lastLogID, time: meta.timestamp)
      // After a restore or a recovery, the last time can be from long before that, but the index is the
      // time in microseconds. Either clock may have been ahead.
      let index = meta.lastLogID.index.rawValue
      let start = index < UnsafeRecovery.indexMin ? .epoch : Timestamp.epoch + .microseconds(index)
      self.time =
        meta.timestamp == .epoch
        ? header.createdAt : max(meta.timestamp, min(start, header.createdAt))
    }

    func isAtOrBefore(_ point: RestorePoint) -> Bool {
      switch point {
      case .time(let time): self.time <= time
      case .index(let index): self.mark.logID.index <= index
      case .end: true
      }
    }
  }

  /// The entries from `start` up to `end`; the states before and after each of them follow from each other.
  struct Run: Sendable {
    let start: LogIndex
    var end: LogIndex
    var firstTime = Timestamp.epoch
    var lastTime: Timestamp
    var completeThrough = Timestamp.epoch
    /// The earliest time that is known of its entries and the one before them.
    var earliestTime: Timestamp?
    /// Whether its log has no earlier entries, since it begins with entry 0 or with a restored backup.
    var isFirst: Bool

    /// The next entry may have the time of the last one.
    var until: Timestamp { max(self.completeThrough, self.lastTime - .nanoseconds(1)) }

    /// Returns `false` if there is a gap before the other.
    mutating func extend(by other: Run) -> Bool {
      guard (self.start...self.end).contains(other.start) else { return false }
      if self.firstTime == .epoch { self.firstTime = other.firstTime }
      self.isFirst = self.isFirst || other.isFirst
      self.completeThrough = Timestamp.completeThrough(
        (self.completeThrough, self.lastTime), (other.completeThrough, other.lastTime))
      (self.end, self.lastTime) = (max(self.end, other.end), max(self.lastTime, other.lastTime))
      self.earliestTime = [self.earliestTime, other.earliestTime].compactMap(\.self).min()
      return true
    }
  }

  /// How a point is reached.
  struct Plan: Sendable {
    let history: ArchivedHistory
    /// `nil` if the log is applied from its beginning.
    let base: Base?
    /// The index and the time beyond which no entry is applied.
    let (end, time): (LogIndex, Timestamp)
    /// The time through which the run is complete.
    let reach: Timestamp

    var start: LogIndex { self.base?.mark.logID.index.next ?? 0 }

    /// Whether the section has an entry to apply, or the first one that is too late.
    func needs(_ section: ArchiveSection) -> Bool {
      max(section.start, self.start) < min(section.end, self.end)
        && section.previous?.time ?? .epoch <= self.time
    }
  }

  let number: UInt64
  let name: String
  let cluster: ClusterID
  private(set) var bases: [Base] = []
  private var runs: [Run] = []
  /// The highest index at which a server has stated that the log ends.
  private var statedEnd: LogIndex?
  /// The latest time through which it was archived as a log, whatever its backups have.
  private(set) var loggedThrough: Timestamp = .epoch

  init(number: UInt64, name: String, cluster: ClusterID) {
    (self.number, self.name, self.cluster) = (number, name, cluster)
  }

  mutating func add(_ section: ArchiveSection) {
    let times: [Timestamp] = [
      section.previous?.time ?? .epoch, section.firstTime, section.last.time,
    ]
    if section.bytes.isEmpty { self.statedEnd = max(self.statedEnd ?? 0, section.end) }
    self.loggedThrough = max(self.loggedThrough, section.reach)
    let run = Run(
      start: section.start, end: section.end, firstTime: section.firstTime,
      lastTime: section.last.time,
      completeThrough: section.completeThrough,
      earliestTime: times.first { $0 != .epoch },
      isFirst: section.previous?.isRestoredBackup ?? true)
    if self.runs.isEmpty || !self.runs[self.runs.count - 1].extend(by: run) {
      self.runs.append(run)
    }
  }

  mutating func add(_ base: Base) {
    let end = base.mark.logID.index.next
    self.bases.append(base)
    self.runs.append(
      Run(
        start: end, end: end, lastTime: base.mark.time,
        earliestTime: base.mark.time, isFirst: base.mark.isRestoredBackup))
  }

  /// Joins the runs, after everything is added.
  mutating func settle() {
    self.bases.sort { $0.mark.logID.index < $1.mark.logID.index }
    for run in exchange(&self.runs, with: []).sorted(by: { $0.start < $1.start })
    where self.runs.isEmpty || !self.runs[self.runs.count - 1].extend(by: run) {
      self.runs.append(run)
    }
    // Clocks that were set back can stamp entries after a gap with times that had seemed complete.
    for (index, next) in zip(self.runs.indices, self.runs.dropFirst()) {
      let (run, time) = (
        self.runs[index], next.firstTime == .epoch ? next.lastTime : next.firstTime
      )
      if run.lastTime < time, time <= run.completeThrough {
        self.runs[index].completeThrough = .epoch
      }
    }
  }

  var ranges: [LogArchive.Range] { self.runs.compactMap(self.range) }

  /// The time of its newest state that can be restored, from the log or from a backup; `nil` if that is unknown.
  var newestTime: Timestamp? {
    // A group that was never written has no range of times, but its log is known to be complete.
    let end: [Timestamp] = self.unreachableEnd == nil ? [self.reach] : []
    let times: [Timestamp] =
      self.ranges.compactMap(\.times?.upperBound) + self.bases.map(\.createdAt) + end
    return times.filter { $0 != .epoch }.max()
  }

  /// The last entry that is known to have been archived, if no backup leads to it.
  var unreachableEnd: LogIndex? {
    self.runs.last.flatMap { self.range(of: $0) == nil ? $0.end.previous : nil }
  }

  private func bases(in run: Run) -> [Base] {
    self.bases.filter { (run.start...run.end).contains($0.mark.logID.index.next) }
  }

  private func range(of run: Run) -> LogArchive.Range? {
    let bases = self.bases(in: run)
    guard let first = run.start == 0 ? 0 : bases.first?.mark.logID.index,
      let last = run.end.previous,
      let since = run.start == 0 ? run.firstTime : bases.map(\.time).min()
    else { return nil }
    return LogArchive.Range(
      group: self.number == 0 ? nil : self.name, entries: first...last,
      times: since != .epoch && since <= run.until ? since...run.until : nil)
  }

  /// `nil` if the point is in none of its ranges.
  func plan(for point: RestorePoint) -> Plan? {
    for run in point == .end ? self.runs.suffix(1) : self.runs[...] {
      guard let range = self.range(of: run) else { continue }
      var (end, time) = (run.end, Timestamp(nanoseconds: .max))
      switch point {
      case .time(let target) where range.times?.contains(target) == true: time = target
      case .index(let index) where range.entries.contains(index): end = index.next
      case .end: break
      case .time, .index: continue
      }
      let base = self.bases(in: run).last { $0.mark.logID.index < end && $0.mark.time <= time }
      return Plan(
        history: self, base: base, end: end, time: time, reach: max(run.until, run.lastTime))
    }
    return nil
  }

  /// The plan for a group that exists at a time before its first entry with a time.
  func emptyPlan(at time: Timestamp) -> Plan? {
    guard let run = self.runs.first, run.start == 0,
      time < run.firstTime || run.firstTime == .epoch && time <= run.completeThrough
    else { return nil }
    return self.plan(for: .index(0))
  }
}

// What the files that were read so far prove, whatever the others have.
extension ArchivedHistory {
  /// The time through which its last run is complete.
  var reach: Timestamp { self.runs.last.map { max($0.until, $0.lastTime) } ?? .epoch }

  /// Whether a server has stated that the log ends in its last run.
  var hasStatedEnd: Bool {
    guard let statedEnd, let run = self.runs.last else { return false }
    return statedEnd >= run.start
  }

  /// Whether its newest state is a backup that no archived entry leads to or follows.
  var endsWithLoneBackup: Bool {
    guard let run = self.runs.last else { return false }
    return run.start == run.end && !self.hasStatedEnd
  }

  /// Whether no further file can change which entries a time has.
  ///
  /// A later entry proves that. A statement that the log is complete through the time does so only at the log's
  /// end, since the clocks may have been set back after it.
  ///
  /// - Parameter allowingEmpty: Whether the time may be before the first entry.
  func proves(_ time: Timestamp, allowingEmpty: Bool) -> Bool {
    if allowingEmpty, let run = self.runs.first, self.emptyPlan(at: time) != nil {
      return time < run.firstTime || self.runs.count == 1 && self.hasStatedEnd
    }
    guard let run = self.runs.first(where: { self.range(of: $0)?.times?.contains(time) == true })
    else { return false }
    return time < run.lastTime || run.end == self.runs.last?.end && self.hasStatedEnd
  }

  /// The run that has all entries in a range of time.
  ///
  /// - Parameter isAtEnd: Whether the last run is known to end where the archived log does.
  func run(covering times: ClosedRange<Timestamp>, isAtEnd: Bool) -> Run? {
    self.runs.first { run in
      guard run.isFirst || run.earliestTime.map({ $0 < times.lowerBound }) == true else {
        return false
      }
      if times.upperBound < run.lastTime { return true }
      return run.end == self.runs.last?.end
        && (isAtEnd || self.hasStatedEnd && times.upperBound <= run.until)
    }
  }

  /// The last base that the entries after a time lead to without a gap.
  func lastBase(continuing time: Timestamp) -> Base? {
    let run: Run? = self.runs.last { $0.isFirst || $0.earliestTime.map { $0 <= time } == true }
    return run.flatMap { self.bases(in: $0).latest }
  }

  /// The entries before and between its runs that may have times in a range.
  func gaps(within times: ClosedRange<Timestamp>) -> [ArchiveCoverage.Gap] {
    var gaps: [ArchiveCoverage.Gap] = []
    var after: Timestamp?
    for run in self.runs {
      defer { after = run.until }
      let before: Timestamp? = run.earliestTime
      guard !run.isFirst, let last = run.start.previous, after ?? .epoch < times.upperBound,
        before ?? times.lowerBound >= times.lowerBound
      else { continue }
      gaps.append(
        ArchiveCoverage.Gap(
          group: self.number == 0 ? nil : self.name, lastIndex: last, after: after, before: before))
    }
    return gaps
  }
}

extension ArchiveMark {
  /// Whether a restored log begins after it; in any other log, term 0 has only entry 0.
  fileprivate var isRestoredBackup: Bool {
    self.logID.leader.term == 0 && self.logID.index.rawValue >= UnsafeRecovery.indexMin
  }
}

extension [ArchivedHistory.Base] {
  /// The one with the most entries, and among those the one with the latest name.
  var latest: ArchivedHistory.Base? {
    self.max { ($0.mark.logID.index, $0.origin.time) < ($1.mark.logID.index, $1.origin.time) }
  }
}
