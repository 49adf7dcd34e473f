import Synchronization

extension EngineDriver {
  /// Publishes the node's state in its metrics, at the end of a turn.
  mutating func publish() {
    self.pruneDigests()
    self.closeForgottenLinks()
    let fault = self.presentStorageFault()
    var isNews = false
    let clock = self.core.wallClock
    let status = self.engine.engineStatus()
    self.catchUp.note(
      committed: status.hasCommitInCurrentTerm ? status.clusterCommitIndex : nil,
      applied: self.engine.applied, contactEnd: status.leaderContactEnd, at: self.now)
    self.publishLeaderContact(status)
    if status.isRolledBack || !self.problems.reported.isEmpty { self.noteEngineProblems() }
    if self.problems.hasChanged { self.publishProblems() }
    let changed = self.core.board.update { metrics in
      isNews = metrics.storageTrouble != fault
      var changed = metrics.show(
        &self.engine, status, durableVote: self.durableVote, fault,
        self.problems.divergence.map { [$0] } ?? self.states.divergences,
        by: clock)
      Metrics.put(self.catchUp.dueIndex, &metrics.dueIndex, .committed, &changed)
      Metrics.put(self.catchUp.hasCaughtUp, &metrics.hasCaughtUp, .applied, &changed)
      if !self.rejections.isEmpty || !metrics.rejectionReasons.isEmpty {
        changed.formUnion(metrics.show(self.rejections))
      }
      if self.engine.isPaused {
        Metrics.put(self.pause, &metrics.pause, [.applied, .membership], &changed)
      }
      if !self.clocks.skews.isEmpty || !metrics.clockSkews.isEmpty {
        Metrics.put(self.clocks.skews, &metrics.clockSkews, .peers, &changed)
      }
      return changed
    }
    let core = self.core
    if changed.contains(.membership) {
      self.publishProblems()
      self.noteSkippedEntries()
    }
    if changed.contains(.membership),
      let terms = (self.engine.membership.committed.membership ?? self.engine.effective)?.terms
    {
      core.mailbox.adopt(terms, isCommitted: self.engine.membership.committed.membership != nil)
      self.clocks.reviewDue = self.now
    }
    if self.isHosted,
      !changed.isDisjoint(with: [.vote, .leader, .membership]) || self.engine.isPaused
    {
      core.hosting?.note(self.engine.vote, isLeader: self.engine.isLeader, pause: self.pause)
    }
    if self.isHosted, changed.contains(.membership) { self.noteMembership() }
    if isNews, core.events.isWatched { self.notify([.storage(fault)]) }
    guard self.isMeasuring || core.events.isWatched else { return }
    let metrics = core.board.latest
    if self.isMeasuring { self.setGauges(metrics, changed) }
    if core.events.isWatched { core.events.settle(metrics, at: core.timestamp(of: self.now)) }
  }

  /// Publishes when the contact with a leader ends, for ``RaftNode/isCutOff``.
  private mutating func publishLeaderContact(_ status: EngineStatus) {
    // A leader takes a turn when it loses its quorum, but none while it is quiescent.
    let end: Instant? = status.hasQuorumContact ? .distantFuture : status.leaderContactEnd
    let former: Int64 = self.core.leaderContactEnd.load(ordering: .relaxed)
    self.core.leaderContactEnd.store(
      end?.nanoseconds ?? min(former, self.now.nanoseconds), ordering: .relaxed)
  }
}

extension Metrics {
  /// Copies the engine's state into the metrics; returns which parts have changed.
  ///
  /// It runs in every turn, and few values change in one, so a value is written only if it differs.
  fileprivate mutating func show(
    _ engine: inout Engine, _ status: EngineStatus, durableVote: Vote,
    _ storageFault: StorageTrouble?, _ divergences: [StateDivergence], by clock: WallClock
  ) -> MetricsParts {
    var changed: MetricsParts = []
    Self.put(engine.vote, &self.vote, .vote, &changed)
    Self.put(status.state, &self.state, .leader, &changed)
    Self.put(status.leader, &self.leader, .leader, &changed)
    Self.put(status.transferTarget, &self.transferTarget, .leader, &changed)
    Self.put(engine.cluster, &self.cluster, .membership, &changed)
    Self.put(status.removedAt, &self.removedAt, .membership, &changed)
    Self.put(engine.log.last, &self.lastLogID, .log, &changed)
    Self.put(status.isRolledBack, &self.isRolledBack, .log, &changed)
    Self.put(engine.isHeld, &self.isHeld, .membership, &changed)
    Self.put(engine.isUnconfirmed, &self.isUnconfirmed, .membership, &changed)
    Self.put(engine.log.purged, &self.purged, .log, &changed)
    Self.put(durableVote, &self.flushed.vote, .flushed, &changed)
    Self.put(status.durableLogID, &self.flushed.logID, .flushed, &changed)
    Self.put(storageFault, &self.storageTrouble, .flushed, &changed)
    Self.put(engine.committed, &self.committed, .committed, &changed)
    Self.put(engine.leaderCommit, &self.leaderCommit, .committed, &changed)
    Self.put(status.clusterCommitIndex, &self.clusterCommitted, .committed, &changed)
    // A paused node stores snapshots without restoring them.
    if !engine.isPaused { Self.put(engine.applied, &self.applied, .applied, &changed) }
    Self.put(engine.snapshot, &self.snapshot, .snapshot, &changed)
    // A position identifies a membership, so the members need not be compared.
    if engine.membership.effective.logID != self.effectiveMembership.logID
      || engine.membership.committed.logID != self.committedMembership.logID
    {
      self.effectiveMembership = engine.membership.effective
      self.committedMembership = engine.membership.committed
      changed.insert(.membership)
    }
    if !divergences.isEmpty || !self.divergences.isEmpty {
      Self.put(divergences, &self.divergences, .peers, &changed)
    }
    self.showPeers(&engine, status, by: clock, &changed)
    return changed
  }

  private mutating func showPeers(
    _ engine: inout Engine, _ status: EngineStatus, by clock: WallClock,
    _ changed: inout MetricsParts
  ) {
    Self.put(status.hasQuorumContact, &self.hasQuorumContact, .peers, &changed)
    Self.put(
      status.contact.map { clock.timestamp(of: $0) }, &self.quorumAcknowledgedAt, .peers, &changed)
    let count = engine.leaderships.isEmpty ? 0 : engine.leaderships[0].progress.count
    if self.replication.count > count {
      self.replication.removeLast(self.replication.count - count)
      changed.insert(.peers)
    }
    // Reads through a pointer, since copying a `Progress` costs more than converting it.
    guard count > 0 else { return }
    let log = engine.log
    engine.leaderships[0].progress.withUnsafeBufferPointer { peers in
      for index in peers.indices {
        let peer = Replication(peers[index], log: log, by: clock)
        guard index < self.replication.count else {
          self.replication.append(peer)
          changed.insert(.peers)
          continue
        }
        Self.put(peer, &self.replication[index], .peers, &changed)
      }
    }
  }

  /// Publishes the reasons of the peers that still reject messages; returns which parts changed.
  fileprivate mutating func show(_ rejections: [NodeID: PeerRejection]) -> MetricsParts {
    let present = rejections.filter { id, _ in
      guard case .failing? = self.replication.first(where: { $0.id == id })?.trouble else {
        return false
      }
      return true
    }
    var changed: MetricsParts = []
    Self.put(present.compactMapValues(\.ofContact), &self.refusals, .peers, &changed)
    Self.put(present.mapValues(\.reason), &self.rejectionReasons, .peers, &changed)
    return changed
  }

  /// Assigns the value to the field if it differs, and then adds `part` to the changed parts.
  @inline(__always)
  fileprivate static func put<Value: Equatable>(
    _ value: Value, _ field: inout Value, _ part: MetricsParts, _ changed: inout MetricsParts
  ) {
    guard value != field else { return }
    field = value
    changed.insert(part)
  }
}

extension Metrics.Replication {
  @inline(__always)
  fileprivate init(_ peer: @autoclosure () -> Progress, log: LogIDList, by clock: WallClock) {
    self.init(
      id: peer().id, matched: peer().matched.flatMap { log.logID(at: $0) },
      acknowledgedAt: peer().acknowledgedAt.map { clock.timestamp(of: $0) },
      trouble: peer().fault, phase: Metrics.Phase(peer().state),
      replacedBy: peer().replacedBy)
    guard let support = peer().support, support.isAnnounced else { return }
    self.machineVersion = Int(support.machineVersion)
    self.isPaused = support.isPaused
  }
}

extension Metrics.Phase {
  init(_ state: Progress.State) {
    switch state {
    case .probing: self = .probing
    case .replicating: self = .replicating
    case .snapshotting: self = .sendingSnapshot
    }
  }
}
