import RaftConcurrency

/// A snapshot that a peer is fetching.
struct SnapshotTransfer: Sendable {
  let meta: SnapshotMeta
  let reader: any SnapshotReader
  /// How many bytes were sent, and those that were read but not sent.
  var offset: UInt64 = 0
  var rest: ArraySlice<UInt8> = []
  /// Ends the transfer if the peer asks for no further piece.
  var expiry: Task<Void, Never>?
}

// Supplies the peers.
extension Repairer {
  func respond(to request: RepairRequest) async throws(StorageError) -> RepairResponse {
    guard let stored = self.state.withLock({ $0.stored }) else {
      throw StorageError(.closed, "it is starting")
    }
    guard request.cluster == self.cluster else {
      throw StorageError(.foreign, "it has no data of this cluster")
    }
    // The metrics show a new leader only after the turn in which it sends its first entries.
    if case .entries = request.subject, self.state.withLock({ $0.isRunning }) {
      guard await self.core.withDriver({ _ in }) != nil else { throw .storeClosed }
    }
    let metrics = self.core.board.latest
    var content: RepairResponse.Content?
    switch request.subject {
    case .entries(let gap):
      content = await self.entries(of: gap, for: request.isWitness ? .witness : .replica)
      // A leader may send its entries before its store has them.
      if content == nil, metrics.state == .leader, metrics.vote.leader == gap.leader,
        metrics.purged.nextIndex <= gap.first
      {
        break
      }
      // An old copy of a member's data proves nothing by what it lacks.
      if content == nil, !metrics.isRolledBack, !metrics.isHeld {
        content = try? await self.absence(
          of: gap.firstLogID, committed: metrics.committed ?? stored.committed)
      }
    case _ where self.core.problem(withholding: .state) != nil: break
    case .snapshot(let index, let offset):
      content = try? await self.snapshot(including: index, from: offset, for: request)
    case .state(let bytes):
      content = await self.machineState?.respond(toRepair: bytes).map { .state($0) }
    }
    let now = self.core.board.latest
    let vote = now.cluster == nil ? self.state.withLock { $0.stored?.vote } : nil
    return RepairResponse(
      node: self.core.id, incarnation: stored.incarnation, vote: vote ?? now.vote,
      isLeader: metrics.state == .leader || now.state == .leader,
      content: content ?? .unavailable)
  }

  private func entries(of gap: LogGap, for role: Member.Role) async -> RepairResponse.Content? {
    guard gap.first <= gap.last, gap.last.rawValue < 1 << 62 else { return .unavailable }
    let last = min(gap.last, LogIndex(gap.first.rawValue + RepairRequest.entriesMax - 1))
    let found = try? await self.core.logStore.entries(
      from: gap.first, through: last, byteLimit: RepairRequest.pieceSize)
    let slices = (found ?? []).prefix {
      $0.run.leader == gap.leader && ($0.run.kind != .withheld || role == .witness)
    }
    return slices.isEmpty ? nil : RepairResponse.Content(slices.map { $0.form(for: role) })
  }

  /// Why this log does not have the entry; `nil` if it may have it.
  ///
  /// The log may change meanwhile. So what is committed is checked first, and what is purged last.
  private func absence(of entry: LogID, committed: LogID?) async throws(StorageError)
    -> RepairResponse.Content?
  {
    guard let store = self.core.logStore as? any RepairableLogStore else {
      return self.core.board.latest.purged.nextIndex > entry.index ? .purged : nil
    }
    var isSettled = false
    if let committed {
      // Leader IDs never decrease along a log.
      if committed.index < entry.index, committed.leader > entry.leader { return .superseded }
      isSettled =
        try await store.logID(at: committed.index) == committed
        && committed.index >= entry.index
    }
    let found = try await store.logID(at: entry.index)
    if isSettled, let found, found != entry { return .superseded }
    let snapshot = try await self.latestSnapshot()?.meta.lastLogID
    if max(snapshot.nextIndex, store.bounds.purged.nextIndex) > entry.index { return .purged }
    let corrupt = self.state.withLock { $0.corruptSnapshot }
    return found == entry || corrupt.nextIndex > entry.index ? nil : .absent
  }

  // MARK: Snapshots

  private func snapshot(including index: LogIndex, from offset: UInt64, for request: RepairRequest)
    async throws(StorageError) -> RepairResponse.Content?
  {
    let (peer, core) = (request.sender, self.core)
    var current = self.state.withLock { $0.transfers.removeValue(forKey: peer) }
    current?.expiry?.cancel()
    if offset == 0 { current = try await self.beginTransfer(including: index, for: request) }
    guard var transfer = current, transfer.offset == offset else { return nil }
    while transfer.rest.count < RepairRequest.pieceSize, let more = try await transfer.reader.next()
    {
      transfer.rest += more
    }
    let piece = Array(transfer.rest.prefix(RepairRequest.pieceSize))
    transfer.rest.removeFirst(piece.count)
    transfer.offset += UInt64(piece.count)
    if transfer.offset < transfer.meta.byteCount {
      transfer.expiry = Task(executorPreference: core.clock.taskExecutor) {
        _ = await self.stopping.value(within: core.configuration.snapshotPauseMax, on: core.clock)
        if !Task.isCancelled { self.state.withLock { $0.transfers[peer] = nil } }
      }
      self.state.withLock { $0.transfers[peer] = transfer }
    }
    return RepairResponse.Content(transfer.meta, piece: piece)
  }

  private func beginTransfer(including index: LogIndex, for request: RepairRequest)
    async throws(StorageError) -> SnapshotTransfer?
  {
    let applied = self.core.board.latest.applied
    let latest: (any StoredSnapshot)? = try await self.latestSnapshot()
    // With a state from after a request for a digest, the peer could not check that digest any more.
    let check: StateCheck? = self.core.worker.stateCheck
    let unchecked: LogIndex? = check?.uncheckedRequest
    guard var snapshot = latest, snapshot.meta.lastLogID.index >= index else {
      // The peer asks again.
      if applied.nextIndex > index, unchecked == nil { self.core.post(.input(.snapshotRequested)) }
      return nil
    }
    if let unchecked, snapshot.meta.lastLogID.index >= unchecked { return nil }
    guard await check?.matchesAppliedDigests() != false else { return nil }
    if request.isWitness {
      return SnapshotTransfer(meta: snapshot.meta.withheld, reader: PieceReader([]))
    }
    if self.core.worker.isMark(snapshot.meta) {
      guard applied != nil else { return nil }
      snapshot = try await self.core.sharedSnapshot()
    }
    guard snapshot.meta.form != .withheld else { return nil }
    return SnapshotTransfer(
      meta: try await self.core.announcement(of: snapshot),
      reader: try await self.core.read(snapshot))
  }
}
