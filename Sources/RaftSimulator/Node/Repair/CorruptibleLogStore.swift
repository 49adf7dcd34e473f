import Raft

/// A simulated log store whose corrupt entries are found at its start, by a read or by scrubbing.
final class CorruptibleLogStore: RepairableLogStore, @unchecked Sendable {
  let base: SimulatedLogStore
  private let content: CorruptibleDisk
  private let world: NodeWorld
  private let id: NodeID
  /// How many commands the cluster had committed when the node started.
  private let commitsAtStart: Int
  private var log = EntryCache()
  private var found: Set<LogID> = []
  /// Corrupt entries that were repaired, which a crash would undo.
  private var replaced: Set<LogID> = []
  private var report: @Sendable (CorruptionFinding) -> Void = { _ in }

  init(_ base: SimulatedLogStore, _ content: CorruptibleDisk, of server: NodeServer) {
    (self.base, self.content, self.world, self.id) = (base, content, server.world, server.id)
    self.commitsAtStart = server.world.coverage.commits
  }

  var bounds: (purged: LogID?, last: LogID?) { (self.log.purged, self.log.last) }

  var gaps: [LogGap] {
    self.found.sorted().reduce(into: []) { gaps, entry in
      if gaps.last?.leader == entry.leader, gaps.last?.last.next == entry.index {
        gaps[gaps.count - 1].last = entry.index
      } else {
        gaps.append(LogGap(leader: entry.leader, first: entry.index, last: entry.index))
      }
    }
  }

  private var unreadable: Set<LogID> {
    self.content.corruptEntries.subtracting(self.replaced).filter(self.log.contains)
      .union(self.found)
  }

  func allowRepairs(reportingTo report: @escaping @Sendable (CorruptionFinding) -> Void) {
    self.report = report
  }

  func scrub() {
    self.find(self.unreadable)
    guard let snapshot = self.content.snapshotInUse, snapshot.isCorrupt else { return }
    self.report(.snapshot(snapshot.last, CorruptibleDisk.error))
  }

  private func find(_ entries: Set<LogID>) {
    guard !entries.isSubset(of: self.found) else { return }
    self.found.formUnion(entries)
    self.report(.gap(CorruptibleDisk.error))
  }

  func repair(with entries: [EntrySlice]) async throws(StorageError) {
    let supplied = self.found.filter { entry in
      entries.contains { $0.clamped(from: entry.index, through: entry.index)?.lastLogID == entry }
    }
    for slice in entries { self.world.noteStored(slice.run, on: self.id) }
    self.found.subtract(supplied)
    self.replaced.formUnion(supplied)
    guard self.found.isEmpty else { return }
    try await self.base.sync()
    self.content.corruptEntries.subtract(exchange(&self.replaced, with: []))
  }

  func load() async throws(StorageError) -> StoredLog {
    let stored = try await self.base.load()
    self.log = self.content.log
    if self.world.happens(500) { self.find(self.unreadable) }
    return stored
  }

  func entries(from first: LogIndex, through last: LogIndex, byteLimit: Int)
    async throws(StorageError) -> [EntrySlice]
  {
    let slices = try await self.base.entries(from: first, through: last, byteLimit: byteLimit)
    guard first <= last, let corrupt = self.unreadable.filter({ $0.index >= first }).min() else {
      return slices
    }
    if corrupt.index > first, let end = corrupt.index.previous {
      return slices.compactMap { $0.clamped(from: first, through: end) }
    }
    self.find([corrupt])
    throw CorruptibleDisk.error
  }

  func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability {
    self.log.append(entries)
    return self.base.append(entries, completion: completion)
  }

  func truncate(after last: LogID?) {
    let first = max(last.nextIndex, self.content.snapshotEnd)
    for command in self.world.appliedCommands.prefix(self.commitsAtStart)
    where command.logID.index >= first && self.log.contains(command.logID) {
      self.world.fail(.committedNeverLost, "node \(self.id) truncates \(command)")
    }
    self.log.truncate(after: last)
    self.found = self.found.filter(self.log.contains)
    self.base.truncate(after: last)
  }

  func purge(through logID: LogID) {
    self.log.purge(through: logID)
    self.found = self.found.filter(self.log.contains)
    self.base.purge(through: logID)
  }

  func adopt(_ cluster: ClusterID, completion: IOCompletion) -> Durability {
    self.base.adopt(cluster, completion: completion)
  }

  func save(_ vote: Vote, completion: IOCompletion) -> Durability {
    self.base.save(vote, completion: completion)
  }

  func note(committed: LogID) { self.base.note(committed: committed) }

  func close() async { await self.base.close() }
}
