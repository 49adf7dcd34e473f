extension Engine {
  /// The time at which the next timeout expires.
  package var deadline: Instant {
    var engine = self
    return engine.deadlineNow()
  }

  /// Returns ``deadline`` without copying the engine, for use in each turn.
  package mutating func deadlineNow() -> Instant {
    let deadline = min(self.snapshotDeadline, self.stallDeadline)
    switch self.role {
    case .leading:
      if self.quiescence.isQuiescent { return deadline }
      return min(deadline, self.leaderships[0].deadline, self.commitNoticeDue ?? .distantFuture)
    case .following, .campaigning:
      guard self.canCampaign else { return deadline }
      var due = max(self.electionDue, self.promise?.until ?? self.now)
      if let until = self.leaderExpectedUntil, self.expectsLeader(besides: nil) {
        due = max(due, until)
      }
      return min(deadline, due)
    case .transitioning:
      return deadline
    }
  }

  /// Starts the timers after a restart.
  ///
  /// Promises are not stored, so a node that may have given one before it stopped assumes the
  /// longest one that its memberships allow.
  mutating func startTimers() {
    let wasAlone = self.vote.leader.node == self.id && self.isAlone
    if self.vote != .initial, !wasAlone {
      let holder = self.vote.isCommitted ? self.vote.leader.node : nil
      let agreed = [self.membership.committed, self.membership.effective]
        .compactMap { $0.membership?.terms.largestPromise }.max()
      self.promise = Promise(
        holder: holder == self.id ? nil : holder,
        until: self.now.advanced(byNanoseconds: agreed ?? self.configuration.promise))
    }
    self.startElectionTimer()
  }

  /// Starts the election timeout; a single voter campaigns at once.
  mutating func startElectionTimer() {
    self.electionDue = self.now
    if !self.isAlone || !self.switches.areElectionsOn {
      self.resetElectionTimer()
    }
  }

  /// Draws a random election timeout, so that nodes rarely campaign together (§3.4).
  ///
  /// It is longer for a node that has a low priority, is low on disk space or has paused applying.
  mutating func resetElectionTimer() {
    self.skipsPreVote = false
    self.earlyElectionBackoff = nil
    guard self.switches.areElectionsOn else {
      self.electionDue = .distantFuture
      return
    }
    let range = self.configuration.electionTimeoutMin..<self.configuration.electionTimeoutMax
    var timeout = Int64.random(in: range, using: &self.random)
    if self.isLowOnDiskSpace || self.isPaused { timeout += self.configuration.electionTimeoutMax }
    switch self.configuration.electionPriority {
    case .usual:
      self.electionDue = self.now.advanced(byNanoseconds: timeout)
    case .reluctant:
      self.electionDue = self.now.advanced(
        byNanoseconds: timeout + self.configuration.electionTimeoutMax)
    case .never:
      self.electionDue = .distantFuture
    }
  }

  mutating func elapsed() {
    if self.isRolledBack { self.stepDown(for: nil) }
    switch self.role {
    case .leading:
      self.leaderElapsed()
      self.expireTransfer()
      self.transferIfUnhealthy()
    case .following, .campaigning:
      self.campaignIfDue()
    case .transitioning:
      break
    }
    if self.snapshotDeadline <= self.now { self.considerSnapshot() }
  }

  /// Whether a promise keeps this node from voting for the candidate; `nil` stands for this node
  /// itself.
  @inline(__always)
  func isPromised(to candidate: NodeID?) -> Bool {
    guard let promise = self.promise, self.now < promise.until else { return false }
    return candidate == nil || promise.holder != candidate
  }

  private mutating func leaderElapsed() {
    guard !self.quiescence.isQuiescent, var lead = self.takeLeaderState() else { return }
    if self.now >= min(lead.heartbeatDue, lead.maintenanceDue) {
      if self.now >= lead.heartbeatDue {
        lead.heartbeatDue = self.now.advanced(byNanoseconds: self.configuration.heartbeatInterval)
        self.isHeartbeatDue = self.switches.areHeartbeatsOn
      }
      lead.maintenanceDue = .distantFuture
      self.dropRemovedPeers(&lead)
      self.maintainMembership(&lead)
      if self.configuration.refillsRolledBackPeers { self.refillRolledBackPeers(&lead) }
      // A leader that is a quorum by itself receives no responses that would renew its contact.
      self.renewContact(&lead)
      for index in lead.progress.indices {
        self.retryIfLost(index, &lead)
      }
      self.replicate(&lead)
      if self.configuration.allowsQuiescence { self.offerQuiescence(&lead) }
    }
    if let due = self.commitNoticeDue, due <= self.now { self.sendCommitNotices(&lead) }
    if !lead.reads.isEmpty {
      self.expireReads(&lead)
      self.requestReadRound(&lead)
    }
    if !lead.hasAbandonedWrites,
      lead.contact.advanced(byNanoseconds: self.configuration.abandonAfter) <= self.now,
      !self.hasContact(since: lead.contact)
    {
      lead.hasAbandonedWrites = true
      self.instructions.append(.abandonWrites(after: self.committed))
    }
    self.restoreLeaderState(consume lead)
    if self.isPurgeHeld { self.purge() }
  }

  /// Treats the oldest append as lost if it has timed out, and returns the peer to probing.
  private mutating func retryIfLost(_ index: Int, _ lead: inout Leadership) {
    guard let oldest = lead.progress[index].inflight.first,
      oldest.at.advanced(byNanoseconds: self.configuration.appendLostAfter) <= self.now
    else { return }
    lead.progress[index].recordFailure(.lost, message: oldest.message)
    lead.progress[index].becomeProbe()
  }
}
