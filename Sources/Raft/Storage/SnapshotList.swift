/// The complete snapshots of a disk store, and the numbers under which it stores them.
package struct SnapshotList<Snapshot: StoredSnapshot>: Sendable {
  /// The snapshots by position, the newest one last; of equal ones, the one made last is newer.
  package var snapshots: [Snapshot] = []
  /// Why the store could not read a snapshot, if that has happened.
  package var corruption: StorageError?
  private var nextNumber: UInt64 = 1

  /// Creates an empty list.
  package init() {}

  /// The newest snapshot; throws if the store has only unreadable ones.
  package func latest() throws(StorageError) -> Snapshot? {
    if self.snapshots.isEmpty, let corruption { throw corruption }
    return self.snapshots.last
  }

  /// Returns a number that no snapshot had before.
  package mutating func takeNumber() -> UInt64 {
    defer { self.nextNumber += 1 }
    return self.nextNumber
  }

  /// Notes a number that was found on disk, so that it is not used again.
  package mutating func markUsed(_ number: UInt64) {
    self.nextNumber = max(self.nextNumber, number + 1)
  }

  /// Adds a durable snapshot.
  package mutating func add(_ snapshot: Snapshot) {
    let previous = self.snapshots.lastIndex { $0.meta.lastLogID <= snapshot.meta.lastLogID }
    self.snapshots.insert(snapshot, at: (previous ?? -1) + 1)
  }

  /// Removes and returns all but the newest `count` snapshots.
  ///
  /// A copy of the state before a mark goes at once: it is as large as the machine's database.
  package mutating func retire(keeping count: Int) -> [Snapshot] {
    let isMark = self.snapshots.last?.meta.form == .handle
    let copy = isMark ? self.snapshots.lastIndex { $0.meta.form == .data } : nil
    let outdated = max(self.snapshots.count - count, (copy ?? -1) + 1)
    defer { self.snapshots.removeFirst(outdated) }
    return Array(self.snapshots.prefix(outdated))
  }
}
