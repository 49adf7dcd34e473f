import Synchronization

// Applies entries that are no longer in memory.
extension MachineWorker {
  /// Notes that the log store has the entries before this index, committed or not.
  func note(storedUpTo end: LogIndex) {
    self.lastStored.store(end.previous?.rawValue ?? 0, ordering: .relaxed)
  }

  /// Applies entries of the log store, on the task that owns the machine.
  func applyStored(
    _ range: ClosedRange<LogIndex>, _ position: inout Position,
    _ report: @Sendable (Event) -> Void
  ) async throws(NodeFailure) {
    var found = await self.storedEntries(
      from: position.applied.nextIndex, through: range.upperBound)
    var unseen = position.applied.nextIndex
    while position.applied.nextIndex <= range.upperBound, !self.isSuperseded(position.applied) {
      let next = position.applied.nextIndex
      let slices: [EntrySlice]
      do {
        slices = try found.get()
      } catch {
        if error.kind == .missing, self.isSuperseded(position.applied) { return }
        throw .storage(error)
      }
      guard slices.first?.first == next, let last = slices.last?.last else {
        throw .storage(StorageError(.missing, "the log store gave no entries from \(next) on"))
      }
      // The store reads the next entries while the machine applies these.
      async let following = self.storedEntries(from: last.next, through: range.upperBound)
      if unseen <= last {
        self.machine.preview(slices.compactMap { $0.clamped(from: unseen, through: last) })
      }
      unseen = await self.preview(from: max(unseen, last.next), for: last, of: range)
      for slice in slices { try await self.apply(slice, &position, report) }
      try self.commitAndReport(position, slices.reduce(0) { $0 + $1.byteCount }, report)
      found = await following
    }
  }

  /// Lets the machine look ahead at later entries, until it knows enough to apply through `last`.
  ///
  /// It also reads beyond the commit position, since the stored one may be out of date after a
  /// restart.
  ///
  /// - Returns: The first entry that the machine has not been shown.
  private func preview(from first: LogIndex, for last: LogIndex, of range: ClosedRange<LogIndex>)
    async -> LogIndex
  {
    let end = max(range.upperBound, LogIndex(self.lastStored.load(ordering: .relaxed)))
    var next = first
    while next <= end, self.machine.previewedThrough ?? last < last,
      let slices = try? await self.logStore.entries(from: next, through: end, byteLimit: 1 << 20),
      let read = slices.last?.last
    {
      self.machine.preview(slices)
      next = read.next
    }
    return next
  }

  /// Reads up to 1 MiB of entries from `first` on; the result is empty if the range is.
  func storedEntries(
    from first: LogIndex, through last: LogIndex
  ) async -> Result<[EntrySlice], StorageError> {
    guard first <= last else { return .success([]) }
    do throws(StorageError) {
      return .success(
        try await self.entries(from: first, through: last, byteLimit: 1 << 20))
    } catch {
      return .failure(error)
    }
  }
}
