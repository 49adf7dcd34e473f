extension Engine {
  /// The next moment at which the passing of time changes something.
  package var deadline: Instant {
    var engine = self
    return engine.deadlineNow()
  }

  /// The same without a copy, for use in each turn.
  package mutating func deadlineNow() -> Instant {
    let deadline = min(self.snapshotDeadline, self.stallDeadline)
    switch self.role {
    case .leading:
      if self.silence.isSilent { return deadline }
      return min(deadline, self.leaderships[0].deadline, self.noticeDue ?? .distantFuture)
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

  /// Binds the starting node as if it had just heard its leader, because it may have given a
  /// promise before it stopped; the length is the longest that its memberships allow.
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

  /// Starts the election timeout; the only voter need not wait.
  mutating func startElectionTimer() {
    self.electionDue = self.now
    if !self.isAlone || !self.switches.areElectionsOn {
      self.resetElectionTimer()
    }
  }

  /// Draws a random election timeout, so that nodes rarely campaign together (§3.4).
  ///
  /// It is longer for a node that is reluctant to lead or has a disk that is nearly full.
  mutating func resetElectionTimer() {
    self.skipsPreVote = false
    self.hurriedPause = nil
    guard self.switches.areElectionsOn else {
      self.electionDue = .distantFuture
      return
    }
    let range = self.configuration.electionTimeoutMin..<self.configuration.electionTimeoutMax
    var timeout = Int64.random(in: range, using: &self.random)
    if self.isShort || self.isPaused { timeout += self.configuration.electionTimeoutMax }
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
    switch self.role {
    case .leading:
      self.leaderElapsed()
      self.expireTransfer()
      self.handOverIfUnfit()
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
    guard !self.silence.isSilent, var lead = self.takeLead() else { return }
    if self.now >= lead.heartbeatDue {
      lead.heartbeatDue = self.now.advanced(byNanoseconds: self.configuration.heartbeatInterval)
      self.isHeartbeatDue = self.switches.areHeartbeatsOn
      self.forgetDismissedPeers(&lead)
      self.maintainMembership(&lead)
      if self.configuration.refillsRolledBackPeers { self.refillRolledBackPeers(&lead) }
      // A leader that is a quorum by itself gets no answers that would do this.
      self.renewContact(&lead)
      for place in lead.progress.indices {
        self.retryIfLost(place, &lead)
      }
      self.replicate(&lead)
      if self.configuration.allowsSilence { self.offerSilence(&lead) }
    }
    if let due = self.noticeDue, due <= self.now { self.tellCommit(&lead) }
    if !lead.reads.isEmpty {
      self.expireReads(&lead)
      self.askForConfirmation(&lead)
    }
    if !lead.hasAbandonedWrites,
      lead.contact.advanced(byNanoseconds: self.configuration.abandonAfter) <= self.now,
      !self.hasContact(since: lead.contact)
    {
      lead.hasAbandonedWrites = true
      self.instructions.append(.abandonWrites(after: self.committed))
    }
    self.giveBack(consume lead)
    if self.isPurgeHeld { self.purge() }
  }

  /// Counts an append as lost if it has not been answered in time.
  private mutating func retryIfLost(_ place: Int, _ lead: inout Leadership) {
    guard let oldest = lead.progress[place].inflight.first,
      oldest.at.advanced(byNanoseconds: self.configuration.appendLostAfter) <= self.now
    else { return }
    lead.progress[place].noted(.lost, message: oldest.message)
    lead.progress[place].restart()
  }
}
