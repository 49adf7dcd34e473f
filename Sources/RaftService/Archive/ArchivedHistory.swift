import Raft

/// What an archive contains of one log: its backups, and its runs of consecutive entries.
///
/// The sections of a log are spread over many files, and may overlap or leave gaps. The history
/// merges them into maximal *runs*. A point can be restored only if it lies in a run that starts at
/// index 0, or at or after a backup within a run.
///
/// Add all sections and bases, and call `settle()` before asking for ranges or plans.
struct ArchivedHistory: Sendable {
  /// A backup file from which a replay can start.
  struct Base: Sendable {
    /// The backup number and the time, in seconds since 1970, in the name of a file or directory.
    struct Origin: Sendable {
      let number: Int
      let time: Int
    }

    let origin: Origin
    let createdAt: Timestamp
    let path: String
    let byteCount: Int
    /// The last entry that the backup includes.
    let mark: ArchiveMark
    /// The earliest time at which the log is known to have had this state.
    let time: Timestamp

    init(_ path: String, _ meta: SnapshotMeta, _ header: BackupHeader, from origin: Origin) {
      self.origin = origin
      self.createdAt = header.createdAt
      self.path = path
      self.byteCount = Int(header.byteCount)
      self.mark = ArchiveMark(logID: meta.lastLogID, time: meta.timestamp)
      // After a restore or a recovery, the last timestamp may be much older than the new log. Its
      // index then encodes the start time in microseconds. That clock may have been ahead, so the
      // time is capped at the creation of the backup.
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

  /// Consecutive archived entries, from `start` up to but excluding `end`.
  ///
  /// A backup alone forms an empty run.
  struct Run: Sendable {
    let start: LogIndex
    var end: LogIndex
    /// The timestamp of the first entry that has one, or the epoch if none has.
    var firstTime = Timestamp.epoch
    var lastTime: Timestamp
    /// The time through which the log is known to have no further command.
    var completeThrough = Timestamp.epoch
    /// The earliest known timestamp among the entries and the one before them.
    var earliestTime: Timestamp?
    /// Whether its log has no earlier entries, since it begins with entry 0 or with a restored
    /// backup.
    var isFirst: Bool

    /// The latest time whose state the run determines.
    ///
    /// The next entry may share the last one's timestamp, so that time itself counts only if
    /// `completeThrough` covers it.
    var until: Timestamp { max(self.completeThrough, self.lastTime - .nanoseconds(1)) }

    /// Merges a run that starts within this one or directly after it, or returns `false` for any
    /// other.
    mutating func extend(by other: Run) -> Bool {
      guard (self.start...self.end).contains(other.start) else { return false }
      if self.firstTime == .epoch { self.firstTime = other.firstTime }
      self.isFirst = self.isFirst || other.isFirst
      self.completeThrough = Timestamp.completeThrough(
        (self.completeThrough, self.lastTime), (other.completeThrough, other.lastTime))
      self.end = max(self.end, other.end)
      self.lastTime = max(self.lastTime, other.lastTime)
      self.earliestTime = [self.earliestTime, other.earliestTime].compactMap(\.self).min()
      return true
    }
  }

  /// The backup and the entries that a replay needs in order to reach a restore point.
  struct Plan: Sendable {
    let history: ArchivedHistory
    /// The backup to start from, or `nil` to apply the log from index 0.
    let base: Base?
    /// The index of the first entry that is not applied.
    let end: LogIndex
    /// The latest timestamp of an entry that is applied.
    let time: Timestamp
    /// The time through which the run is complete.
    let reach: Timestamp

    /// The index of the first entry to apply.
    var start: LogIndex { self.base?.mark.logID.index.next ?? 0 }

    /// Returns whether a section has an entry to apply, or the first entry after `time`, which ends
    /// the replay.
    func needs(_ section: ArchiveSection) -> Bool {
      max(section.start, self.start) < min(section.end, self.end)
        && section.previous?.time ?? .epoch <= self.time
    }
  }

  /// The group's number, or 0 for a standalone server or a registry.
  let number: UInt64
  let name: String
  let cluster: ClusterID
  private(set) var bases: [Base] = []
  private var runs: [Run] = []
  /// The highest index at which a server has stated that the log ends.
  private var statedEnd: LogIndex?
  /// The latest time through which sections cover the log, ignoring backups.
  private(set) var loggedThrough: Timestamp = .epoch

  init(number: UInt64, name: String, cluster: ClusterID) {
    self.number = number
    self.name = name
    self.cluster = cluster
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

  /// Sorts the bases and merges adjacent runs; call it after everything is added.
  mutating func settle() {
    self.bases.sort { $0.mark.logID.index < $1.mark.logID.index }
    for run in exchange(&self.runs, with: []).sorted(by: { $0.start < $1.start })
    where self.runs.isEmpty || !self.runs[self.runs.count - 1].extend(by: run) {
      self.runs.append(run)
    }
    // Clocks that were set back can stamp entries after a gap with times that had seemed complete.
    for (index, next) in zip(self.runs.indices, self.runs.dropFirst()) {
      let run = self.runs[index]
      let time = next.firstTime == .epoch ? next.lastTime : next.firstTime
      if run.lastTime < time, time <= run.completeThrough {
        self.runs[index].completeThrough = .epoch
      }
    }
  }

  /// The ranges that can be restored, oldest first.
  var ranges: [LogArchive.Range] { self.runs.compactMap(self.range) }

  /// The time of the newest state that can be restored, from the log or from a backup, or `nil` if
  /// it is unknown.
  var newestTime: Timestamp? {
    // A group that was never written has no range of times, but its log is known to be complete.
    let end: [Timestamp] = self.unreachableEnd == nil ? [self.reach] : []
    let times: [Timestamp] =
      self.ranges.compactMap(\.times?.upperBound) + self.bases.map(\.createdAt) + end
    return times.filter { $0 != .epoch }.max()
  }

  /// The latest time whose state can be restored; `nil` if there is none, as with only backups.
  var lastRestorableTime: Timestamp? {
    if let time = self.ranges.compactMap(\.times?.upperBound).last { return time }
    // A group that was never written has no range of times.
    guard let time = self.runs.first?.completeThrough, time != .epoch else { return nil }
    return self.emptyPlan(at: time) == nil ? nil : time
  }

  /// The index of the last archived entry if it cannot be restored, because it follows a gap
  /// without a base.
  var unreachableEnd: LogIndex? {
    self.runs.last.flatMap { self.range(of: $0) == nil ? $0.end.previous : nil }
  }

  private func bases(in run: Run) -> [Base] {
    self.bases.filter { (run.start...run.end).contains($0.mark.logID.index.next) }
  }

  /// Returns the restorable part of a run, or `nil` if the run has no starting state.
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

  /// Returns the plan for a point, or `nil` if the point is in none of the restorable ranges.
  func plan(for point: RestorePoint) -> Plan? {
    for run in point == .end ? self.runs.suffix(1) : self.runs[...] {
      guard let range = self.range(of: run) else { continue }
      var end = run.end
      var time = Timestamp(nanoseconds: .max)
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

  /// Returns a plan for the group's initial state, if `time` precedes its first timestamped entry.
  func emptyPlan(at time: Timestamp) -> Plan? {
    guard let run = self.runs.first, run.start == 0,
      time < run.firstTime || run.firstTime == .epoch && time <= run.completeThrough
    else { return nil }
    return self.plan(for: .index(0))
  }
}

// Conclusions that hold even if only some of the archive's files have been read.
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

  /// Returns whether the files read so far determine the state at `time`, whatever the others
  /// contain.
  ///
  /// A later entry proves that. A statement that the log is complete through the time does so only
  /// at the log's end, since the clocks may have been set back after it.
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

  /// Returns the run that has all entries in a range of time, if there is one.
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

  /// Returns the latest base in the run that was current at `time`.
  func lastBase(continuing time: Timestamp) -> Base? {
    let run: Run? = self.runs.last { $0.isFirst || $0.earliestTime.map { $0 <= time } == true }
    return run.flatMap { self.bases(in: $0).latest }
  }

  /// Returns the gaps before and between the runs whose missing entries may fall into a range of
  /// time.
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
  /// Whether this is the position from which a restored log starts.
  ///
  /// In any other log, term 0 has only entry 0.
  fileprivate var isRestoredBackup: Bool {
    self.logID.leader.term == 0 && self.logID.index.rawValue >= UnsafeRecovery.indexMin
  }
}

extension [ArchivedHistory.Base] {
  /// The base with the highest index, and among equals the one with the latest time in its name.
  var latest: ArchivedHistory.Base? {
    self.max { ($0.mark.logID.index, $0.origin.time) < ($1.mark.logID.index, $1.origin.time) }
  }
}
