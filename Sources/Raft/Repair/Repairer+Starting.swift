import RaftConcurrency

// Repairs the stores before the engine starts. To its peers the node is down meanwhile, so it can
// help no leader that lacks an entry of its gaps.
extension Repairer {
  /// Returns the state of the log when the node can start from its snapshot and the entries after it.
  ///
  /// - Parameter kept: The last entry whose effect the machine itself has persisted.
  func repairAtStart(_ loaded: StoredLog, kept: LogID?) async throws(NodeFailure) -> StoredLog {
    self.state.withLock { $0.stored = loaded }
    guard let store else { return loaded }
    let outline: LogOutline
    do throws(StorageError) {
      try await self.setAsideMarks(after: kept)
      // Such a node can start without a snapshot, but not after it has restored a part of one.
      if store.bounds.purged == nil { _ = try await self.intactSnapshot() }
      outline = try await self.scan(store)
    } catch {
      throw .storage(error)
    }
    if await !self.isIntact(store) {
      self.setObstacle("the server is repairing corrupt data")
      self.options.onWaiting(true)
      self.startSettled.fulfill(())
      let error = await self.stopping.race { () -> StorageError? in
        do throws(StorageError) { try await self.repairUntilIntact(store, outline) } catch {
          return error
        }
        return nil
      }
      if let failure = self.stopping.current { throw failure }
      if case let error?? = error { throw .storage(error) }
      self.setObstacle(nil)
      self.options.onWaiting(false)
    }
    var stored = self.state.withLock { $0.stored } ?? loaded
    (stored.purged, stored.last) = store.bounds
    return stored
  }

  /// Treats the marks of a state that the machine's database has lost like corrupt snapshots.
  private func setAsideMarks(after kept: LogID?) async throws(StorageError) {
    guard self.core.worker.durability != nil else { return }
    // A store need not set snapshots aside.
    for _ in 0..<16 {
      guard let mark = try await self.latestSnapshot(), self.core.worker.isMark(mark.meta),
        case let last = mark.meta.lastLogID, kept.nextIndex <= last.index
      else { return }
      let finding = Inconsistency.machineBehind(kept, mark: last).finding
      self.note(.snapshot(last, StorageError(.corrupted, finding)))
      await self.setAside(mark)
    }
  }

  /// Whether a start that failed with corruption has found something to repair.
  func canRetryStart() async -> Bool {
    guard let store else { return false }
    guard store.gaps.isEmpty else { return true }
    do {
      guard let used = try await self.latestSnapshot(), try await self.core.isCorrupt(used) else {
        return false
      }
      _ = try await self.intactSnapshot()
      return true
    } catch {
      return false
    }
  }

  private func isIntact(_ store: any RepairableLogStore) async -> Bool {
    (try? await self.missingSnapshot(store)) == nil && store.gaps.isEmpty
  }

  /// The position that a snapshot must reach to continue the log; `nil` if the node has such a one.
  private func missingSnapshot(_ store: any RepairableLogStore) async throws(StorageError) -> LogID?
  {
    let latest = try await self.latestSnapshot()?.meta.lastLogID
    var needed = store.bounds.purged
    // A node acknowledges a leader's snapshot before it has purged its log.
    if let corrupt = self.state.withLock({ $0.corruptSnapshot }),
      corrupt.index > needed?.index ?? 0,
      try await store.logID(at: corrupt.index) != corrupt
    {
      needed = corrupt
    }
    return latest.nextIndex < needed.nextIndex ? needed : nil
  }

  /// Reads all entries after the snapshot, which finds their gaps.
  ///
  /// The outline has the snapshot's membership, and lacks those in gaps.
  private func scan(_ store: any RepairableLogStore) async throws(StorageError) -> LogOutline {
    let (meta, bounds) = (try await self.latestSnapshot()?.meta, store.bounds)
    var outline = LogOutline()
    if let meta { outline.append(meta.membership) }
    var next = max((meta?.lastLogID).nextIndex, bounds.purged.nextIndex)
    while let last = bounds.last?.index, next <= last {
      do {
        let slices = try await store.entries(from: next, through: last, byteLimit: 1 << 20)
        for slice in slices { outline.append(slice.run) }
        next = (slices.last?.last ?? last).next
      } catch {
        guard let gap = store.gap(at: next) else { throw error }
        outline.append(entriesOf: gap.leader, from: next, through: gap.last)
        next = gap.last.next
      }
    }
    return outline
  }

  private func repairUntilIntact(_ store: any RepairableLogStore, _ scanned: LogOutline)
    async throws(StorageError)
  {
    var (outline, isOutdated) = (scanned, false)
    var uncommitted: LogGap?
    while await !self.isIntact(store) {
      let setAside = self.state.withLock { $0.setAsideMembership }
      let peers = await self.peers(
        in: ([setAside] + outline.memberships.map(\.membership)).compactMap(\.self))
      let wasUncommitted = uncommitted.take()
      if let needed = try await self.missingSnapshot(store) {
        if let survey = try await self.fetchSnapshot(including: needed.index, from: peers) {
          try await self.wait(for: "the snapshot through entry \(needed)", after: survey)
        }
        isOutdated = true
        continue
      }
      guard let gap = store.gaps.first,
        let survey = try await self.fetch(gap, into: store, from: peers),
        try await !self.replaceWithSnapshot(gap, in: store, after: survey, from: peers)
      else {
        isOutdated = true
        continue
      }
      // What was repaired may include memberships.
      if exchange(&isOutdated, with: false) {
        outline = try await self.scan(store)
        continue
      }
      if self.isUncommitted(gap, after: survey, in: outline) { uncommitted = gap }
      guard survey.isSuperseded || uncommitted == gap && wasUncommitted == gap else {
        try await self.wait(for: "\(gap)", after: survey)
        continue
      }
      try await self.truncate(from: gap, in: store)
      let proof = survey.isSuperseded ? " and a later leader has replaced it" : ""
      self.didRepair("\(gap)", by: "dropped, since it was never committed\(proof)")
    }
  }

  private func isUncommitted(_ gap: LogGap, after survey: GapSurvey, in outline: LogOutline) -> Bool
  {
    guard
      let membership = outline.memberships.last(where: { $0.logID.nextIndex <= gap.first })?
        .membership
    else { return false }
    let authors = outline.stretches.filter { $0.last >= gap.first }.map(\.leader.node)
    return survey.showsUncommitted(
      in: membership, authors: Set(authors).subtracting([self.core.id]))
  }

  private func truncate(from gap: LogGap, in store: any RepairableLogStore)
    async throws(StorageError)
  {
    // Otherwise the peers have lost data.
    guard self.state.withLock({ $0.stored?.committed }).nextIndex <= gap.first,
      let index = gap.first.previous, let previous = try await store.logID(at: index)
    else { throw self.failure(toRepair: "\(gap)") }
    store.truncate(after: previous)
    try await store.repair(with: [])
  }

  /// Purges the beginning of a gap if the node's snapshot or that of a peer includes it.
  private func replaceWithSnapshot(
    _ gap: LogGap, in store: any RepairableLogStore, after survey: GapSurvey,
    from peers: [RepairOptions.Peer]
  ) async throws(StorageError) -> Bool {
    if (try await self.latestSnapshot()?.meta.lastLogID).nextIndex <= gap.first {
      guard !survey.isSuperseded, survey.responses.contains(where: { $0.content == .purged }),
        try await self.fetchSnapshot(including: gap.first, from: peers) == nil
      else { return false }
    }
    guard let last = try await self.intactSnapshot()?.meta.lastLogID, last.index >= gap.first else {
      // The snapshot was set aside, which changes what is needed.
      return true
    }
    if try await store.logID(at: last.index) == last {
      store.purge(through: min(last, gap.lastLogID))
    } else {
      store.truncate(after: store.bounds.purged)
      store.purge(through: last)
    }
    try await store.repair(with: [])
    self.didRepair("\(gap)", by: "dropped, since a snapshot includes it")
    return true
  }
}
