extension EngineDriver {
  /// Moves the batches of the ``WriteSource`` to the mailbox, unless they have to wait.
  ///
  /// `isHolding` is true while flow control keeps new entries from being sent to any voter.
  mutating func takeOfferedWrites(of core: RaftCore, holding isHolding: Bool) {
    guard self.batch.writes.ends.isEmpty, core.mailbox.takeOffer(holding: isHolding) else { return }
    core.source?.takeBatches(as: self.engine.leadershipNow()) {
      core.propose($0, form: .batch, token: ReplyToken(raw: UInt(truncatingIfNeeded: $1)))
    }
  }

  /// Proposes or rejects the writes that were taken from the mailbox.
  ///
  /// They are kept for a later turn while a new leader does not know the cluster's time, or while
  /// the version that they need cannot be raised yet. The wait ends when a quorum has responded and
  /// the history is checked, or when quorum contact is lost.
  mutating func proposeWrites(of core: RaftCore) {
    if !self.batch.writes.bounds.isEmpty {
      let misplaced = self.batch.writes.takeWriters(boundToOtherThan: self.engine.leadershipNow())
      if !misplaced.isEmpty { core.machine.reject(misplaced, .notLeader(self.presentLeader)) }
    }
    if self.problems.withheld.contains(.requests) {
      return core.machine.reject(self.takeBatch().writers, .notLeader(self.leaderHint))
    }
    if self.space.isExhausted && self.engine.isLeader
      || self.engine.isPaused && self.leaderHint == nil
    {
      self.plan.recorder?.add(1, to: .refusals)
      let error: WriteError = self.pause.map { .stopped($0.failure) } ?? .storageFull
      return core.machine.reject(self.takeBatch().writers, error)
    }
    let time = self.clusterTime(of: core)
    if time == nil || !self.batch.writes.needs.isEmpty, self.acceptsWrites() {
      guard time != nil, self.provideVersions() else { return }
    }
    // The clock is read after the timestamp, so that no pause of the process can come in between unseen.
    if !self.batch.writes.deadlines.isEmpty {
      let overdue: [Writer] = self.batch.writes.takeWriters(overdueAt: core.clock.now())
      if !overdue.isEmpty { core.machine.reject(overdue, .noQuorum) }
    }
    if self.engine.leadershipNow() != nil { self.rejectWritesWithoutRoom(of: core) }
    guard !self.batch.writes.ends.isEmpty, self.failure == nil else { return }
    if self.isMeasuring { self.note(self.batch.writes.ends.count, in: .writeBatch) }
    if let meter = core.worker.callMeter, self.engine.isLeader {
      meter.noteProposal(at: self.engine.log.last.nextIndex)
    }
    for peer in self.batch.writes.forwarders {
      self.step(.commitAwaited(at: peer, byWriters: true))
    }
    self.step(
      .proposed(
        count: self.batch.writes.ends.count, byteCount: self.batch.writes.payloads.buffer.count,
        timestamp: time ?? .epoch))
    self.execute()
    if !self.batch.writes.ends.isEmpty { self.batch.writes.removeAll() }
  }

  /// Whether the engine would append a proposal, and not reject it.
  mutating func acceptsWrites() -> Bool {
    self.engine.hasQuorumContact && self.engine.transferTarget == nil
  }

  /// Raises the machine version as far as the batch needs, and rejects the writes for which it
  /// cannot.
  ///
  /// - Returns: `false` if the batch must wait for a later turn.
  private mutating func provideVersions() -> Bool {
    while let version = self.batch.writes.needs.lazy.map(\.version).max() {
      do {
        return try self.raiseVersion(to: version)
      } catch {
        self.core.machine.reject(self.batch.writes.takeWriters(needing: version), error)
      }
    }
    return true
  }
}
