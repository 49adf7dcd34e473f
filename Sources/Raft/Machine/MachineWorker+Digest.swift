import RaftConcurrency

// Takes the digests that a bare node sends to its leader; the node of a server has a `StateCheck` instead.
extension MachineWorker {
  /// The first of these entries after which a digest is due; `nil` if there is none.
  ///
  /// - Parameter previous: The timestamp of the entry before them.
  func digestIndex(in slice: EntrySlice, after previous: Timestamp) -> LogIndex? {
    if let comparison = self.comparison {
      return comparison.beginsPeriod(slice.chunk.run.timestamp, after: previous) ? slice.first : nil
    }
    guard self.digestInterval > 0, self.stateCheck == nil else { return nil }
    let past = slice.first.rawValue % self.digestInterval
    // The sum cannot overflow: indices stay below 2^62, and the interval below 2^63.
    let index = past == 0 ? slice.first : slice.first + Int(self.digestInterval - past)
    return index <= slice.last ? index : nil
  }

  /// Shortens the slice to at most `count` entries, and to end no later than `stop`.
  ///
  /// - Returns: The entries that were cut off; `nil` if there are none.
  func cut(_ slice: inout EntrySlice, after count: Int, or stop: LogIndex?) -> EntrySlice? {
    var length = min(count, slice.count)
    if let stop { length = min(length, slice.first.distance(to: stop) + 1) }
    guard length < slice.count else { return nil }
    let rest = EntrySlice(slice.chunk, offsets: slice.offsets.dropFirst(length))
    slice = EntrySlice(slice.chunk, offsets: slice.offsets.prefix(length))
    return rest
  }

  /// Reports the machine's own digest if the applied index is a multiple of the digest interval.
  func reportDigest(_ position: Position, _ report: (Event) -> Void) {
    guard self.comparison == nil,
      let digest = self.digest(position.applied, kept: position.persisted)
    else { return }
    report(.digested(digest))
  }

  /// Takes the state's digest after the last applied entry, if one is due there.
  ///
  /// It returns `nil` if none is due, or if the digest is computed in the background. It also
  /// returns `nil` while `kept`, the position that the machine had persisted, is ahead of
  /// `applied`, since the state is then not the one after that entry.
  func digest(_ applied: LogID?, kept: LogID?) -> StateDigest? {
    guard self.digestInterval > 0, self.stateCheck == nil, kept == nil, let index = applied?.index
    else { return nil }
    if let comparison = self.comparison { return comparison.begin(at: index, of: self.machine) }
    guard index.rawValue.isMultiple(of: self.digestInterval) else { return nil }
    return self.machine.digest().map { StateDigest(index: index, value: $0) }
  }

  /// Takes a digest after the last entry of an idle log, a position that all replicas reach.
  func reportDigestIfIdle(_ position: Position, _ report: (Event) -> Void) {
    guard let index = position.applied?.index, self.comparison?.isIdle(at: index) == true,
      let digest = self.digest(position.applied, kept: position.persisted)
    else { return }
    report(.digested(digest))
  }

  /// Starts the tasks that hash copies of a `Codable` machine, and that look for an idle log.
  func startComparison(
    in group: inout DiscardingTaskGroup, _ report: @escaping @Sendable (Event) -> Void
  ) {
    guard let comparison = self.comparison else { return }
    let thread = self.backgroundThread(named: "raft-digest")
    group.addTask(executorPreference: thread) { await comparison.run { report(.digested($0)) } }
    group.addTask {
      repeat {
        await self.clock.sleep(for: .milliseconds(1100))
      } while !Task.isCancelled
        && self.queue.add(
          .digestIfIdle, mergedBy: { if case .digestIfIdle = $0 { $0 } else { nil } })
    }
  }
}
