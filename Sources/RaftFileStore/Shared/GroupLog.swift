package import Raft
internal import RaftConcurrency

/// One group's view of a ``SharedStore``: a log store of its own, whose writes share syncs with all
/// others.
package final class GroupLog: RepairableLogStore, @unchecked Sendable {
  package let group: UInt64
  /// The group's snapshots.
  package let snapshots: FileSnapshotStore
  let catalog = Monitor(SnapshotCatalog())
  let log: SharedLog

  // Under the lock of the shared log. Only its writer changes the index, and so reads it without.
  var queue = LogQueue()
  var index: GroupIndex
  /// Whether the next batch, or the next one with commit marks, takes this queue.
  var listing = QueueRegistration.none
  /// `nil` unless repairs are allowed.
  var report: (@Sendable (CorruptionFinding) -> Void)?
  /// The newest findings from before that.
  var findings: [CorruptionFinding] = []

  // Only on the writer's thread.
  /// `nil` after a change of the index.
  var usage: LogUsage?
  var snapshotRequest: (usage: LogUsage, time: Instant)?

  enum QueueRegistration { case none, marks, writes }

  init(_ group: UInt64, _ index: GroupIndex, in log: SharedLog) {
    (self.group, self.index, self.log) = (group, index, log)
    self.snapshots = FileSnapshotStore(
      log.directory, catalog: self.catalog, snapshotCount: 1,
      replica: Self.directoryName(group, index.identity?.incarnation))
  }

  static func directoryName(_ group: UInt64, _ incarnation: Incarnation?) -> String {
    "\(group)-\(incarnation ?? Incarnation(0))"
  }

  /// The name of the group and the replica's incarnation; `nil` if corruption has destroyed them.
  package var identity: (name: String, incarnation: Incarnation)? {
    self.log.state.withLock { _ in self.index.identity }
  }

  /// Why records of this group are lost, other than in gaps; ``load()`` then fails.
  package var corruption: StorageError? { self.log.state.withLock { _ in self.index.corruption } }

  /// The directory of the replica's files, which may not exist yet; it is removed with the replica.
  package var directory: String {
    let name = Self.directoryName(self.group, self.identity?.incarnation)
    return DirectoryLayout(root: self.log.directory.layout.root, replica: name).snapshots
  }

  package func load() async throws(StorageError) -> StoredLog {
    let index = try self.log.state.withLock { (_) throws(StorageError) in
      try self.queue.requireUnloaded()
      if let corruption = self.index.corruption { throw corruption }
      if self.report == nil, let run = self.index.lostRuns.first {
        throw run.gap.error(self.index.lost[run.location])
      }
      self.queue.serve(purged: self.index.state.purged, last: self.index.state.last)
      return self.index
    }
    for run in index.lostRuns { self.note(.gap(run.gap.error(index.lost[run.location]))) }
    let state = index.state
    return StoredLog(
      incarnation: index.identity?.incarnation ?? Incarnation(0), cluster: state.cluster,
      vote: state.vote, purged: state.purged, last: state.last, committed: state.committed)
  }

  package func adopt(_ cluster: ClusterID, completion: IOCompletion) -> Durability {
    self.log.write(.adopt(cluster), to: self, completion)
  }

  package func save(_ vote: Vote, completion: IOCompletion) -> Durability {
    self.log.write(.vote(vote), to: self, completion)
  }

  package func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability {
    self.log.write(.entries(entries), to: self, completion)
  }

  package func truncate(after last: LogID?) { self.log.write(.truncate(after: last), to: self) }

  package func purge(through logID: LogID) { self.log.write(.purge(through: logID), to: self) }

  package func note(committed: LogID) { self.log.write(.note(committed: committed), to: self) }

  package var shortage: StorageError? { self.log.shortage }

  package func entries(from first: LogIndex, through last: LogIndex, byteLimit: Int)
    async throws(StorageError) -> [EntrySlice]
  {
    guard first <= last else { return [] }
    var examined: GroupIndex.Location?
    while true {
      let (cached, runs) = try self.locate(from: first, through: last, byteLimit: byteLimit)
      if let cached { return cached }
      guard !runs.isEmpty else { throw StorageError(.missing, "no segment holds entry \(first)") }
      do throws(StorageError) {
        return try await self.log.reading.run { () throws(StorageError) in
          try self.read(runs, byteLimit: byteLimit)
        }
      } catch {
        // The entries may have been purged or moved before the read began.
        let now = try self.locate(from: first, through: first, byteLimit: 0)
        let location = runs[0].run.location
        guard now.runs.first?.run.location == location else { continue }
        guard error.kind == .corrupted else { throw error }
        guard exchange(&examined, with: location) != location else {
          self.note(.unrepairable(error))
          throw error
        }
        try await self.log.perform(.examine(location.segment))
      }
    }
  }

  private typealias Located = (run: GroupIndex.Run, segment: SegmentFile)

  /// The entries if they are not durable yet, otherwise their records.
  private func locate(from first: LogIndex, through last: LogIndex, byteLimit: Int)
    throws(StorageError) -> (cached: [EntrySlice]?, runs: [Located])
  {
    try self.log.state.withLock { (state) throws(StorageError) in
      let cached = try self.queue.cachedEntries(from: first, through: last, byteLimit: byteLimit)
      guard let end = self.queue.cache.lastUncached(from: first, through: last) else {
        return (cached, [])
      }
      if let corruption = self.index.corruption { throw corruption }
      var (runs, size): ([Located], Int) = ([], 0)
      for (_, run) in self.index.runs.elements(from: first) {
        if let cause = self.index.lost[run.location] {
          guard runs.isEmpty else { break }
          throw run.gap.error(cause)
        }
        guard run.first <= end, size <= byteLimit,
          let segment = state.segments[run.location.segment]
        else { break }
        let part = GroupIndex.Run(
          leader: run.leader, first: max(run.first, first), last: min(run.last, end),
          location: run.location)
        runs.append((part, segment))
        size += run.location.size
      }
      return (nil, runs)
    }
  }

  /// Corruption of a later entry than the first ends the result before it.
  private func read(_ runs: [Located], byteLimit: Int) throws(StorageError) -> [EntrySlice] {
    var response = EntryPage(room: byteLimit)
    for (run, segment) in runs where !response.isFull {
      do throws(StorageError) {
        _ = response.take(try run.read(from: segment, of: self.group))
      } catch {
        guard response.slices.isEmpty else { break }
        throw error
      }
    }
    return response.slices
  }

  package func allowRepairs(reportingTo report: @escaping @Sendable (CorruptionFinding) -> Void) {
    let earlier: [CorruptionFinding] = self.log.state.withLock { _ in
      self.report = report
      return exchange(&self.findings, with: [])
    }
    for finding in earlier { report(finding) }
  }

  package var gaps: [LogGap] {
    self.log.state.withLock { _ in
      let first = self.queue.cache.purged.nextIndex
      let last = self.queue.cache.lastUncached(from: first, through: LogIndex(.max))
      return self.index.lostRuns.map(\.gap).within(from: first, upTo: last?.next ?? 0)
    }
  }

  package var bounds: (purged: LogID?, last: LogID?) {
    self.log.state.withLock { _ in (self.queue.cache.purged, self.queue.cache.last) }
  }

  package func repair(with entries: [EntrySlice]) async throws(StorageError) {
    try self.log.state.withLock { (_) throws(StorageError) in try self.queue.requireWritable() }
    try await self.log.perform(.repair(self, entries))
    if let corruption = self.corruption { throw corruption }
  }

  /// Reports a finding, or keeps it until repairs are allowed; ``load()`` reports the gaps.
  func note(_ finding: CorruptionFinding) {
    let report = self.log.state.withLock { _ in
      if case .gap = finding { return self.report }
      if self.report == nil { self.findings = self.findings.suffix(15) + [finding] }
      return self.report
    }
    report?(finding)
  }

  /// Lets another node load the log, once the former one has closed it.
  package func reopen() { self.log.state.withLock { _ in self.queue = LogQueue() } }

  /// Waits until this group's writes are durable; the store stays open.
  package func close() async {
    self.log.state.withLock { _ in self.report = nil }
    guard self.log.state.withLock({ _ in self.queue.close() }) else { return }
    try? await self.log.perform(.flush(self))
  }
}

extension GroupLog: ReservingStore {
  package var disk: DiskLedger { self.log.disk }

  /// The host's probes do the rest of a measurement.
  package func measureSpace() { self.log.directory.reserve.noteFreeSpace() }

  package func releaseSpace(pieces count: Int) -> Bool {
    self.log.directory.reserve.release(pieces: count, keeping: self.disk.reserveOfLog)
  }
}

extension GroupLog: ErasingStore {
  /// The host's probes carry it out for all groups together; see `Erasure`.
  package func erasePurgedEntries() { _ = try? self.log.submit(.erase) }
}
