import Raft

/// What an archive has of one log: its backups, and the runs of entries without a gap.
struct ArchivedHistory: Sendable {
  struct Base: Sendable {
    let path: String
    let byteCount: Int
    let mark: ArchiveMark
    /// From when on its log is known to have had this state.
    let time: Timestamp

    init(_ path: String, _ meta: SnapshotMeta, _ header: BackupHeader) {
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
  }

  /// The entries from `start` up to `end`; the states before and after each of them follow from each other.
  struct Run: Sendable {
    let start: LogIndex
    var end: LogIndex
    var firstTime = Timestamp.epoch
    var lastTime: Timestamp
    var completeThrough = Timestamp.epoch

    /// The next entry may have the time of the last one.
    var until: Timestamp { max(self.completeThrough, self.lastTime - .nanoseconds(1)) }

    /// Returns `false` if there is a gap before the other.
    mutating func extend(by other: Run) -> Bool {
      guard (self.start...self.end).contains(other.start) else { return false }
      if self.firstTime == .epoch { self.firstTime = other.firstTime }
      self.completeThrough = Timestamp.completeThrough(
        (self.completeThrough, self.lastTime), (other.completeThrough, other.lastTime))
      (self.end, self.lastTime) = (max(self.end, other.end), max(self.lastTime, other.lastTime))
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

  init(number: UInt64, name: String, cluster: ClusterID) {
    (self.number, self.name, self.cluster) = (number, name, cluster)
  }

  mutating func add(_ section: ArchiveSection) {
    let run = Run(
      start: section.start, end: section.end, firstTime: section.firstTime,
      lastTime: section.last.time,
      completeThrough: section.completeThrough)
    if self.runs.isEmpty || !self.runs[self.runs.count - 1].extend(by: run) {
      self.runs.append(run)
    }
  }

  mutating func add(_ base: Base) {
    let end = base.mark.logID.index.next
    self.bases.append(base)
    self.runs.append(Run(start: end, end: end, lastTime: base.mark.time))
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
