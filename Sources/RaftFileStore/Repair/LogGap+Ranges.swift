internal import Raft

extension LogGap {
  /// Stands for the entries in an index.
  var run: EntryRun {
    EntryRun(
      leader: self.leader, first: self.first, count: self.first.distance(to: self.last) + 1,
      byteCount: 0, kind: .withheld, timestamp: .epoch)
  }

  /// Those of the entries that have log IDs of the gap.
  func part(of slice: EntrySlice) -> EntrySlice? {
    slice.lastLogID.leader == self.leader
      ? slice.clamped(from: self.first, through: self.last) : nil
  }

  /// The error of a read, given the one that names the corrupt bytes.
  func error(_ cause: StorageError?) -> StorageError {
    StorageError(.corrupted, "\(self) cannot be read" + (cause.map { ": \($0)" } ?? ""))
  }
}

extension [LogGap] {
  /// The parts from `first` on, and before `next`.
  func within(from first: LogIndex, upTo next: LogIndex) -> [LogGap] {
    self.compactMap { gap in
      let first = Swift.max(first, gap.first)
      guard let last = Swift.min(next, gap.last.next).previous, first <= last else { return nil }
      return LogGap(leader: gap.leader, first: first, last: last)
    }
  }

  mutating func subtract(from first: LogIndex, upTo next: LogIndex) {
    self = self.within(from: 0, upTo: first) + self.within(from: next, upTo: LogIndex(.max))
  }

  /// Removes the entries that these slices have, and returns them.
  mutating func fill(with slices: [EntrySlice]) -> [EntrySlice] {
    slices.flatMap { (slice: EntrySlice) -> [EntrySlice] in
      let parts = self.compactMap { $0.part(of: slice) }
      for part in parts { self.subtract(from: part.first, upTo: part.last.next) }
      return parts
    }
  }
}
