/// Consecutive entries of one leadership that are part of a log, but cannot be read.
package struct LogGap: Hashable, Sendable, Codable {
  package var leader: LeaderID
  package var first: LogIndex
  package var last: LogIndex

  package init(leader: LeaderID, first: LogIndex, last: LogIndex) {
    (self.leader, self.first, self.last) = (leader, first, last)
  }

  package var firstLogID: LogID { LogID(leader: self.leader, index: self.first) }
  package var lastLogID: LogID { LogID(leader: self.leader, index: self.last) }
}

extension LogGap: CustomStringConvertible {
  package var description: String {
    self.first == self.last
      ? "entry \(self.firstLogID)" : "entries \(self.firstLogID) to \(self.lastLogID)"
  }
}

/// Corruption that a store has found at its start, in a read or by scrubbing.
///
/// Each error names the file and the offset.
package enum CorruptionFinding: Sendable {
  /// ``RepairableLogStore/gaps`` has grown.
  case gap(StorageError)
  /// The store has repaired it without a peer.
  case corrected(StorageError)
  /// The snapshot through this position is corrupt.
  case snapshot(LogID, StorageError)
  /// The store cannot tell what the corrupt bytes held.
  case unrepairable(StorageError)
}

/// A log store that keeps working with corrupt entries, and takes intact copies of them.
///
/// A gap is reported only if its log IDs and the vote are certain. Any other corruption is an error,
/// as in every ``LogStore``. Its recovery syncs what it has found.
package protocol RepairableLogStore: SyncingLogStore {
  /// Lets ``LogStore/load()`` succeed with gaps; call it first. Without it, nothing is repaired.
  ///
  /// The closure is called on any thread, once for each finding, and must not block.
  func allowRepairs(reportingTo report: @escaping @Sendable (CorruptionFinding) -> Void)

  /// The known gaps in ascending order, without purged and truncated entries.
  ///
  /// A read that begins in a gap fails as corrupted, and lists that gap here before it returns. All
  /// other entries can be read. Until the gaps of a start are repaired, an outline may fail.
  var gaps: [LogGap] { get }

  /// The last purged position and the last position, including writes that are not yet durable.
  var bounds: (purged: LogID?, last: LogID?) { get }

  /// Takes those of the entries whose log IDs are in a gap, and ignores the others.
  ///
  /// They leave ``gaps`` and can be read, although a crash may reopen the gap while others remain. If
  /// no gap remains, all earlier writes are durable and the store is intact when the call returns.
  /// So call it without entries after a gap was truncated or purged.
  func repair(with entries: [EntrySlice]) async throws(StorageError)
}
