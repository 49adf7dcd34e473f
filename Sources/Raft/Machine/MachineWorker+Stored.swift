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
    self.stateCheck?.setReplaying(true)
    defer { self.stateCheck?.setReplaying(false) }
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
      await self.foreseeDigests(in: slices, endingAt: last)
      for slice in slices { try await self.apply(slice, &position, report) }
      // Reads wait for the report of the last entry, so none of them sees a replay that went wrong.
      if last == range.upperBound { await self.stateCheck?.settle() }
      let isHeld: Bool = self.holds(through: range.upperBound, position)
      if !isHeld || self.durability != nil {
        try self.commitAndReport(position, slices.reduce(0) { $0 + $1.byteCount }, report)
      }
      guard !isHeld else { return }
      found = await following
    }
  }

  /// Shows the state's check the digests for the requests among these entries.
  private func foreseeDigests(in slices: [EntrySlice], endingAt last: LogIndex) async {
    guard let check = self.stateCheck else { return }
    var entries: [ComparisonEntry] = slices.flatMap(self.machine.comparisons(in:))
    // A state that cannot be copied needs the digest at its request, which is often the stored commit position.
    let end = LogIndex(self.lastStored.load(ordering: .relaxed))
    if check.hashesAtRequest, entries.last == .request, last < end,
      let following = try? await self.logStore.entries(
        from: last.next, through: end, byteLimit: 1 << 20)
    {
      entries += following.flatMap(self.machine.comparisons(in:)).prefix(1)
    }
    for case .digest(let digest) in entries { check.foresee(digest) }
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
