import Raft

/// What is durable on one disk, and which of it is corrupt.
final class CorruptibleDisk: @unchecked Sendable {
  final class Snapshot: @unchecked Sendable {
    let stored: any StoredSnapshot
    var isCorrupt = false
    /// Until the next start, as in the file store.
    var isSetAside = false

    init(_ stored: any StoredSnapshot) { self.stored = stored }

    var last: LogID { self.stored.meta.lastLogID }
  }

  static let error = StorageError(.corrupted, "injected: wrong checksum")

  private(set) var log = EntryCache()
  private(set) var committed: LogID?
  /// In ascending order.
  private(set) var snapshots: [Snapshot] = []
  var corruptEntries: Set<LogID> = []

  /// Whether no intact snapshot reaches as far as the newest one.
  var hasCorruptSnapshot: Bool {
    self.snapshots.last { !$0.isCorrupt }?.last != self.snapshots.last?.last
  }
  var isIntact: Bool { self.corruptEntries.isEmpty && !self.hasCorruptSnapshot }
  /// The index after the newest snapshot.
  var snapshotEnd: LogIndex { (self.snapshots.last?.last).nextIndex }
  var snapshotInUse: Snapshot? { self.snapshots.last { !$0.isSetAside } }

  func keep(_ operation: NodeDisk.Operation) {
    switch operation {
    case .append(let slice): return self.log.append(slice)
    case .note(let logID):
      self.committed = logID
      return
    case .adopt, .save: return
    case .truncate(let last): self.log.truncate(after: last)
    case .purge(let logID): self.log.purge(through: logID)
    }
    self.corruptEntries = self.corruptEntries.filter(self.log.contains)
  }

  /// Adds a snapshot, and keeps the one before it.
  func keep(_ stored: any StoredSnapshot) -> Snapshot {
    let new = Snapshot(stored)
    self.snapshots.insert(new, at: self.snapshots.count { $0.last <= new.last })
    while self.snapshots.dropFirst().count(where: { !$0.isSetAside }) >= 2 {
      self.snapshots.removeFirst()
    }
    return new
  }

  /// The last membership before an entry; `nil` if a snapshot includes the entry.
  func membership(before entry: LogID) -> Membership? {
    guard entry.index >= self.snapshotEnd, let last = entry.index.previous else { return nil }
    return self.log.entries(from: self.snapshotEnd, through: last, byteLimit: .max)
      .compactMap(\.run.membership).last ?? self.snapshots.last?.stored.meta.membership.membership
  }
}

extension EntryCache {
  func logID(at index: LogIndex) -> LogID? {
    self.entries(from: index, through: index, byteLimit: 0).first?.lastLogID
  }

  func contains(_ entry: LogID) -> Bool { self.logID(at: entry.index) == entry }
}
