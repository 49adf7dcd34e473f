import RaftConcurrency

// Repairs what scrubbing or a read finds while the node runs. Only the engine changes the log then.
extension Repairer {
  /// Called before the engine's first turn.
  func nodeStarts() {
    let hasWork = self.state.withLock { state in
      state.isRunning = true
      return state.corruptSnapshot != nil
    }
    self.startSettled.fulfill(())
    if hasWork || self.store?.gaps.isEmpty == false { self.activate() }
  }

  /// Reads entries, and waits for their repair if they are corrupt.
  func entries(from first: LogIndex, through last: LogIndex, byteLimit: Int)
    async throws(StorageError) -> [EntrySlice]
  {
    while true {
      let before = self.state.withLock { $0.completions }
      do {
        return try await self.core.logStore.entries(
          from: first, through: last, byteLimit: byteLimit)
      } catch {
        guard error.kind == .corrupted,
          self.state.withLock({ $0.isActive || $0.completions != before })
        else { throw error }
      }
      try await self.sleep()
    }
  }

  /// Starts the task that repairs, unless it exists.
  func activate() {
    guard let store,
      self.state.withLock({ state in
        state.hasNews = true
        return state.isRunning && !exchange(&state.isActive, with: true)
      })
    else { return }
    Task.detached(executorPreference: self.core.clock.taskExecutor) {
      await self.stopping.race { await self.repairFindings(in: store) }
    }
  }

  private func repairFindings(in store: any RepairableLogStore) async {
    while self.state.withLock({ state in
      state.isActive = exchange(&state.hasNews, with: false)
      state.completions += 1
      (state.rounds, state.roundsWithLeader) = (0, 0)
      return state.isActive
    }) {
      do throws(StorageError) {
        // The metrics have the membership after the engine's first turn.
        while self.core.board.latest.lastLogID == nil { try await self.sleep() }
        while let gap = store.gaps.first { try await self.repair(gap, in: store) }
        try await store.repair(with: [])
        try await self.rebuildSnapshot()
      } catch {
        guard self.stopping.current == nil else { return }
        self.core.log(.error, "repair failed", ["reason": error])
        if error.kind == .corrupted { self.options.onFailure(error) }
      }
      self.setObstacle(nil)
    }
  }

  private func repair(_ whole: LogGap, in store: any RepairableLogStore) async throws(StorageError)
  {
    guard let applied = self.core.board.latest.applied?.index, applied >= whole.first else {
      return try await self.fetchUnapplied()
    }
    let peers = await self.peers(in: self.runningMemberships)
    guard try await self.fetch(whole, into: store, from: peers) != nil,
      store.gap(at: whole.first) != nil
    else { return }
    let gap = LogGap(leader: whole.leader, first: whole.first, last: min(whole.last, applied))
    _ = try await self.intactSnapshot()
    try await self.buildSnapshot(including: gap.last)
    while store.gap(at: gap.first) != nil {
      self.core.post(.input(.purgeRequested(through: gap.last)))
      try await self.fetchUnapplied()
    }
    self.didRepair("\(gap)", by: "dropped, since a snapshot includes it")
  }

  /// Fetches the first corrupt entries that are not applied yet, or else waits for one round.
  ///
  /// A machine that waits for them builds no snapshot, so every wait for a snapshot calls this.
  private func fetchUnapplied() async throws(StorageError) {
    let next = self.core.board.latest.applied.nextIndex
    guard let store, var gap = store.gaps.first(where: { $0.last >= next }) else {
      return try await self.sleep()
    }
    gap.first = max(gap.first, next)
    let peers = await self.peers(in: self.runningMemberships)
    guard let survey = try await self.fetch(gap, into: store, from: peers) else { return }
    try await self.wait(for: "\(gap)", after: survey)
  }

  private func rebuildSnapshot() async throws(StorageError) {
    guard self.state.withLock({ $0.corruptSnapshot }) != nil else { return }
    _ = try await self.intactSnapshot()
    guard let corrupt = self.state.withLock({ $0.corruptSnapshot }) else { return }
    // A node that has started from an earlier snapshot applies entries first, and may meet a gap.
    while self.core.board.latest.applied.nextIndex <= corrupt.index {
      if self.state.withLock({ $0.hasNews }) { return }
      try await self.sleep()
    }
    try await self.buildSnapshot(including: corrupt.index)
    self.state.withLock { if $0.corruptSnapshot == corrupt { $0.corruptSnapshot = nil } }
    let extent = corrupt.index == 0 ? "" : " through entry \(corrupt)"
    self.didRepair("the snapshot\(extent)", by: "built again")
  }

  /// Returns when the newest snapshot includes this applied index.
  ///
  /// A full disk is no reason to give up: the machine may hold the only intact copy of the state.
  private func buildSnapshot(including index: LogIndex) async throws(StorageError) {
    let before = self.core.snapshotFailures.withLock { $0 }
    var requestedAfter: Int?
    // The engine does not purge for a leader's snapshot that it has stored but not installed.
    while (try await self.latestSnapshot()?.meta.lastLogID).nextIndex <= index
      || self.core.board.latest.snapshot.nextIndex <= index
    {
      let failures = self.core.snapshotFailures.withLock { $0 }
      let fullCount = failures.fullCount - before.fullCount
      guard failures.count - fullCount < before.count + 3, self.core.board.latest.pause == nil
      else {
        throw self.failure(toRepair: "it, and no snapshot can be built")
      }
      if exchange(&requestedAfter, with: failures.count) != failures.count {
        if fullCount > 0 {
          self.report("a snapshot must replace corrupt data: free some space before a restart")
          for _ in 0..<(1 << min(fullCount, 6)) { try await self.fetchUnapplied() }
        }
        self.core.rebuildSnapshot()
      }
      try await self.fetchUnapplied()
    }
  }
}

extension MachineWorker {
  /// Reads entries from the log store, through the repairer if there is one.
  func entries(from first: LogIndex, through last: LogIndex, byteLimit: Int)
    async throws(StorageError) -> [EntrySlice]
  {
    guard let repairer = self.repairer.withLock({ $0 }) else {
      return try await self.logStore.entries(from: first, through: last, byteLimit: byteLimit)
    }
    return try await repairer.entries(from: first, through: last, byteLimit: byteLimit)
  }
}
