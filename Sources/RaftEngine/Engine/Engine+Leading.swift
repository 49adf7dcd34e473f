extension Engine {
  /// Becomes the leader after a quorum has granted its votes (§3.4).
  ///
  /// The first entry is a no-op: committing it also commits all entries of earlier terms (§3.6.2).
  mutating func becomeLeader(contact: Instant) {
    self.vote = self.vote.committed
    _ = self.saveVote()
    self.promise = nil
    self.preVote = nil
    self.hasSeenLongerLog = false
    let first = LogID(leader: self.vote.leader, index: self.log.last.nextIndex)
    var lead = Leadership(
      first: first, contact: contact,
      heartbeatDue: self.now.advanced(byNanoseconds: self.configuration.heartbeatInterval))
    self.role = .transitioning
    self.trackNewPeers(&lead, next: first.index)
    self.append(
      kind: .blank, count: 1, byteCount: 0, timestamp: self.lastTimestamp, membership: nil, &lead)
    self.restoreLeaderState(consume lead)
  }

  /// Becomes a follower and responds to all pending requests; `vote` is the higher vote that caused
  /// it, if any.
  mutating func stepDown(for vote: Vote?) {
    switch self.role {
    case .leading:
      guard let lead = self.takeLeaderState() else { return }
      self.role = .following(Following())
      self.commitNoticeDue = nil
      for read in lead.reads {
        self.respond(read.requestID, .readRejected(.notLeader))
      }
      for deferred in lead.deferredChanges {
        self.respond(deferred.requestID, .membershipRejected(.notLeader))
      }
      if let requestID = lead.changeRequestID {
        self.respond(requestID, .membershipRejected(.outcomeUnknown))
      }
      if let transfer = lead.transfer { self.notifyTransferEnd(transfer, for: vote) }
      self.instructions.append(.abandonWrites(after: self.committed))
    case .campaigning:
      self.role = .following(Following())
    case .following, .transitioning:
      break
    }
  }

  mutating func proposed(count: Int, byteCount: Int, timestamp: Timestamp) {
    self.propose(.command, count: count, byteCount: byteCount, timestamp: timestamp)
  }

  /// Appends the proposed entries if this node leads with quorum contact and no transfer is in
  /// progress; otherwise rejects them.
  mutating func propose(_ kind: EntryKind, count: Int, byteCount: Int, timestamp: Timestamp) {
    guard self.isLeader else {
      self.instructions.append(.rejectProposed(.notLeader))
      return
    }
    self.withLeaderState { engine, lead in
      if let target = lead.transfer?.target {
        engine.instructions.append(.rejectProposed(.transferring(to: target)))
      } else if !engine.hasContact(since: lead.contact) {
        engine.instructions.append(.rejectProposed(.noQuorum))
      } else {
        engine.append(
          kind: kind, count: count, byteCount: byteCount, timestamp: timestamp, membership: nil,
          &lead)
      }
    }
  }

  /// Appends entries to this leader's log, stores them and sends them to the peers.
  ///
  /// The local write and replication run in parallel. The leader counts its own copy toward the
  /// quorum only once it is durable.
  mutating func append(
    kind: EntryKind, count: Int, byteCount: Int, timestamp: Timestamp, membership: Membership?,
    _ lead: inout Leadership
  ) {
    self.lastTimestamp = max(self.lastTimestamp, timestamp)
    let run = EntryRun(
      leader: self.vote.leader, first: self.log.last.nextIndex, count: count,
      byteCount: byteCount, kind: kind, timestamp: self.lastTimestamp, membership: membership)
    self.log.append(run.leader, from: run.first, through: run.last)
    if let membership {
      self.membership.append(LoggedMembership(logID: run.lastLogID, membership: membership))
      // Start new sessions before sending: a member that was added again may have another role.
      self.trackNewPeers(&lead, next: run.first)
    }
    let io = self.submit()
    self.instructions.append(.appendProposed(run, io))
    let fits = byteCount <= self.configuration.appendBytesMax
    self.replicate(
      &lead,
      parcel: fits
        ? ProposedRange(
          first: run.first, last: run.last,
          byteCount: byteCount + count * self.configuration.entryOverhead) : nil)
    if self.configuration.allowsQuiescence, kind == .command { self.postponeHeartbeats(&lead) }
  }

  /// Whether the leader has quorum contact: the given time is less than one election timeout ago,
  /// this node is the only voter, or the group is or recently was quiescent with a quorum present.
  @inline(__always)
  func hasContact(since contact: Instant) -> Bool {
    self.now < contact.advanced(byNanoseconds: self.configuration.electionTimeoutMax)
      || self.isAlone || self.now < self.quiescence.trustedUntil
  }

  /// Whether this node is the only voter.
  @inline(__always)
  var isAlone: Bool {
    guard let membership = self.membership.effective.membership else { return false }
    return membership.voters.count == 1 && membership.voters[0] == self.id
  }

  /// Whether this node leads with quorum contact.
  @inline(__always)
  package var hasQuorumContact: Bool {
    !self.leaderships.isEmpty && self.hasContact(since: self.leaderships[0].contact)
  }

  /// Advances the commit index to the highest entry that is durable on a quorum, provided that this
  /// leader appended it (§3.6.2; Figure 8).
  mutating func commit(_ lead: inout Leadership) {
    let durable = self.io.durable
    var held = self.decidedValue(lead, own: durable) { $0.matched(of: $1) }
    let awaitsNames = self.neededFounderNow() != nil && self.lacksNames(through: held, lead)
    if awaitsNames { held = held.map { min($0, lead.first.index) } }
    guard let held, held >= lead.first.index, held >= self.committed.nextIndex else { return }
    let committed = LogID(leader: self.vote.leader, index: held)
    self.setCommitted(committed, applying: !awaitsNames)
    self.recordLeaderCommit(committed)
    self.announceCommit(&lead)
    self.membershipCommitted(&lead)
    // The quorum may have shrunk to this node alone, and then no response would confirm the reads.
    self.confirmReads(&lead)
  }

  /// Notes that the log is committed through this position.
  mutating func setCommitted(_ logID: LogID, applying: Bool = true) {
    precondition(
      logID.index >= self.committed.nextIndex && self.log.last.isAtLeast(logID),
      "committed \(logID) after \(String(describing: self.committed)) in \(self.log)")
    self.committed = logID
    if !self.membership.isEffectiveCommitted {
      self.changeCommittedMembership { $0.commit(through: logID.index) }
    }
    self.instructions.append(.noteCommitted(logID))
    if applying { self.applyReady() }
  }

  /// Hands committed entries to the state machine.
  ///
  /// A follower applies only entries that are durable locally. Otherwise a restart could lose state
  /// that it has already shown to readers. It also waits for its vote, which a snapshot or a durable
  /// machine must not outlast (transcript `applying-waits-for-the-vote`).
  mutating func applyReady() {
    guard var target = self.committed else { return }
    if !self.isLeading {
      guard let durable = self.io.durable, self.io.flushed >= self.voteWrite else { return }
      if durable < target.index {
        guard let logID = self.log.logID(at: durable) else { return }
        target = logID
      }
    }
    guard target.index >= self.applying.nextIndex else { return }
    self.applying = target
    self.instructions.append(.apply(through: target))
  }

  @inline(__always)
  private var isLeading: Bool {
    switch self.role {
    case .leading, .transitioning: true
    case .following, .campaigning: false
    }
  }
}
