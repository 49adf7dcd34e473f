internal import Raft

/// The complete content of a log store after a power cut.
struct LogAfterPowerCut {
  var stored: StoredLog
  var entries: [ModelEntry] = []

  /// Loads and reads the whole log.
  init(_ log: any LogStore) async throws {
    try await self.init(try await log.load(), log)
  }

  /// Reads the whole log; `stored` is the result of `load`.
  init(_ stored: StoredLog, _ log: any LogStore) async throws {
    self.stored = stored
    guard let last = self.stored.last else { return }
    var next = self.stored.purged.nextIndex
    while next <= last.index {
      let slices = try await log.entries(
        from: next, through: last.index, byteLimit: StoreFixture.ample)
      try StoreFixture.expectOrder(of: slices, from: next, through: last.index)
      for slice in slices { self.entries += ModelEntry.list(slice) }
      next = slices[slices.count - 1].last.next
    }
    try expect(self.entries.last?.logID ?? self.stored.purged, is: last, "last position")
  }

  /// Throws a deviation unless the log equals one of these models; the first one was durable.
  func expectOne(of possible: ArraySlice<LogModel>) throws {
    var nearest: (any Error)?
    for model in possible {
      do {
        try self.expectSame(as: model)
        return
      } catch {
        nearest = nearest ?? error
      }
    }
    throw nearest ?? ExpectationFailure(expected: "a log", found: "\(self.stored)")
  }

  /// Throws a deviation unless the log equals this model.
  private func expectSame(as model: LogModel) throws {
    try model.expectSame(self.stored)
    try self.expectEntries(model.entries)
  }

  /// Throws a deviation unless this log equals the one found before.
  func expectSame(as before: LogAfterPowerCut) throws {
    try expect(self.stored.incarnation, is: before.stored.incarnation, "incarnation")
    try expect(self.stored.cluster, is: before.stored.cluster, "cluster")
    try expect(self.stored.vote, is: before.stored.vote, "vote")
    try expect(self.stored.purged, is: before.stored.purged, "last purged position")
    try expect(self.stored.committed, is: before.stored.committed, "commit mark")
    try expect(self.stored.last, is: before.stored.last, "last position")
    try self.expectEntries(before.entries)
  }

  private func expectEntries(_ expected: [ModelEntry]) throws {
    try expect(self.entries.count, is: expected.count, "number of entries")
    for (found, entry) in zip(self.entries, expected) { try entry.expectSame(found) }
  }
}
