internal import Raft
internal import RaftCollections

/// What a shared log asks of a group that takes too much of it.
package enum LogRequest: Hashable, Sendable {
  /// Build a snapshot, which frees the entries before it.
  case snapshot
  /// Purge the entries that are kept before the snapshot, unless a peer is catching up with them.
  case purge
}

/// The bytes that one group needs of a shared log.
struct LogUsage: Sendable {
  /// A shorter log is cheaper to copy than to replace by a snapshot.
  static let sizeMin = 16 << 10

  /// The index after the snapshot that this was computed for.
  let snapshotEnd: LogIndex
  /// All needed records.
  private(set) var size = 0
  /// The records of entries that the snapshot has too, and those of later ones.
  private(set) var kept = 0
  private(set) var recent = 0
  /// The oldest segment with a needed record, and the size of those in it.
  private(set) var oldest = (segment: UInt64.max, size: 0)
  /// The oldest segment with an entry.
  private(set) var oldestOfEntries = UInt64.max

  init(of index: GroupIndex, snapshotEnd: LogIndex) {
    self.snapshotEnd = snapshotEnd
    for (_, run) in index.runs {
      self.add(run.location)
      if run.last < snapshotEnd { self.kept += run.location.size }
    }
    (self.recent, self.oldestOfEntries) = (self.size - self.kept, self.oldest.segment)
    if let anchor = index.anchor { self.add(anchor) }
  }

  private mutating func add(_ location: GroupIndex.Location) {
    self.size += location.size
    if location.segment < self.oldest.segment { self.oldest = (location.segment, 0) }
    if location.segment == self.oldest.segment { self.oldest.size += location.size }
  }
}

// On the writer's thread.
extension GroupLog {
  /// The group's usage, and whether a snapshot would free more than it writes.
  ///
  /// The entries are visited only if they or the snapshot have changed.
  func measure() -> (usage: LogUsage, isWorthSnapshot: Bool) {
    let (end, size) = self.snapshots.extent
    let usage =
      self.usage.flatMap { $0.snapshotEnd == end ? $0 : nil }
      ?? LogUsage(of: self.index, snapshotEnd: end)
    self.usage = usage
    return (usage, usage.recent >= max(LogUsage.sizeMin, Int(clamping: size)))
  }

  /// Whether to ask for a snapshot now.
  ///
  /// One that is slow, has failed, or came before the entries were applied is asked for again after a while,
  /// or when the entries have doubled.
  func beginSnapshotRequest(for usage: LogUsage, at now: Instant) -> Bool {
    if let last = self.snapshotRequest, last.usage.snapshotEnd == usage.snapshotEnd,
      now < last.time + .seconds(10), usage.recent < 2 * last.usage.recent
    {
      return false
    }
    self.snapshotRequest = (usage, now)
    return true
  }
}
