import RaftConcurrency

// Holds the entries of a replica that contradicts a digest in its log, until its state is replaced or accepted.
extension MachineWorker {
  /// Keeps the entries through this index for later if the replica has diverged, and returns whether it has.
  func holds(through last: LogIndex, _ position: Position) -> Bool {
    guard self.stateCheck?.isDiverged == true else { return false }
    self.machine.abandon(from: position.applied.nextIndex)
    self.workerState.heldThrough = max(self.workerState.heldThrough ?? last, last)
    return true
  }

  /// Ends a divergence, and applies the entries that were held.
  ///
  /// - Parameter snapshot: The state of another replica, at or after `position`; `nil` keeps the present one.
  func resume(
    with snapshot: (any StoredSnapshot)?, _ position: inout Position,
    _ report: @Sendable (Event) -> Void
  ) async throws(NodeFailure) {
    guard let check = self.stateCheck, check.isDiverged else { return }
    await check.settle()
    if let snapshot {
      // Without `persisted`, a durable machine gives up its state although that is as new.
      let start = Position(applied: position.applied, membership: position.membership)
      position = try await self.take(snapshot, start)
      try await self.replaceWithMark(snapshot.meta, report)
    }
    // To the engine, the machine has applied the entries through the snapshot, and has then built it.
    if let applied = position.applied {
      report(.workerReport(.applied(through: applied, byteCount: 0)))
    }
    if let snapshot { report(.input(.snapshotBuilt(snapshot.meta))) }
    let next: LogIndex = position.applied.nextIndex
    let held: LogIndex? = self.workerState.heldThrough.take()
    // An accepted state would contradict the digests among the held entries too.
    check.reset(through: max(position.applied?.index ?? 0, snapshot == nil ? held ?? 0 : 0))
    if let held, next <= held { try await self.applyAroundStops(through: held, &position, report) }
    // Without a snapshot, a restart would replay the accepted entries, and find the difference again.
    if snapshot == nil { report(.input(.snapshotRequested)) }
    self.reportEndOfDivergence(at: position, report)
  }

  /// Forgets what is known about the former state, after the leader's snapshot has replaced it.
  func noteInstalled(at position: Position, _ report: (Event) -> Void) async {
    guard let check = self.stateCheck, let applied = position.applied else { return }
    await check.settle()
    let wasDiverged: Bool = check.isDiverged
    check.reset(through: applied.index)
    guard wasDiverged else { return }
    if let held = self.workerState.heldThrough.take(), applied.index < held {
      self.applyStored(applied.index.next...held)
    }
    self.reportEndOfDivergence(at: position, report)
  }

  private func reportEndOfDivergence(at position: Position, _ report: (Event) -> Void) {
    // The held entries may have shown another difference.
    guard self.stateCheck?.isDiverged == false else { return }
    let index: LogIndex = position.applied?.index ?? 0
    report(.request(DriverRequest { $0.endHealing(at: index) }, boundTo: nil))
  }
}

extension MachineBox {
  /// Notes that the machine applies a command, which the next digest and the snapshot at a stop must cover.
  @inlinable @inline(__always)
  func noteCommand(at index: LogIndex) {
    self.lastCommand = index
    if !exchange(&self.hasUncomparedCommand, with: true) { self.stateCheck?.noteCommand() }
  }

  @usableFromInline
  func apply(_ entry: ComparisonEntry, at logID: LogID) {
    if entry == .request {
      self.hasUncomparedCommand = false
      // No later undo may replace the state that is compared here by another one.
      if self.stateCheck?.passesOver(logID.index) != true {
        self.actions?.undo?.refresh(from: self.machine)
      }
    }
    self.stateCheck?.apply(entry, at: logID, to: self)
  }

  @usableFromInline
  func comparisons(in slice: EntrySlice) -> [ComparisonEntry] {
    guard slice.chunk.run.kind == .command, let envelopes else { return [] }
    var entries: [ComparisonEntry] = []
    for offset in slice.offsets {
      let payload = PayloadReader(slice.chunk.bytes, slice.chunk.payloadRange(at: offset))
      if payload.isEnvelope, let entry = envelopes.comparison(in: payload) { entries.append(entry) }
    }
    return entries
  }
}
