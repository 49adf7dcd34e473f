/// The state of quiescence, in which an idle group on a host stops its timers.
struct Quiescence: Hashable {
  /// The promise that marks a heartbeat as an offer to quiesce; 1 ns is too short to block a vote.
  static let offer: Int64 = 1

  /// The servers that the host can reach, and whose disks work.
  var present: [NodeID] = []
  var isDiskHanging = false
  var isQuiescent = false
  /// The vote under which the node became quiescent, or offered to.
  var vote = Vote.initial
  /// On a leader: the message numbers from just before its first offer through its last offer.
  var offers: ClosedRange<UInt64>?
  /// On a leader: until when it is assumed to have quorum contact without responses.
  var trustedUntil = Instant(nanoseconds: .min)
}

/// Quiescence: an idle group on a host sends no heartbeats and has no timers.
///
/// The host monitors the other servers instead, and reports which are *present*. An idle leader
/// offers to quiesce in its heartbeats, and is quiescent once all present peers have responded. Any
/// other message wakes its sender and its receiver.
///
/// Quiescence only postpones heartbeats and campaigns. It extends no lease and confirms no read, so
/// wrong reports from the host can cost availability, but never safety.
extension Engine {
  /// Whether this node is quiescent: only a request, a message or its host wakes it.
  package var isQuiescent: Bool { self.quiescence.isQuiescent }

  /// Whether this node is a quiescent member that has applied its log, with a quorum present; a
  /// new entry would then wake it.
  package var isAtRest: Bool {
    self.isQuiescent && self.applied == self.log.last && self.isQuorumPresent
      && self.effective?.isMember(self.id) == true
  }

  /// Starts a follower as quiescent, assuming that its leader is alive; the host checks that.
  ///
  /// Otherwise a server that starts would wake all of its groups (cockroachdb/cockroach#51894).
  mutating func startQuiescent() {
    self.quiescence.present = [self.id]
    guard self.leader != nil else { return }
    (self.quiescence.isQuiescent, self.quiescence.vote) = (true, self.vote)
  }

  mutating func presenceChanged(to servers: [NodeID]) {
    let leader = self.leader.flatMap { self.isPresent($0) && !servers.contains($0) ? $0 : nil }
    self.quiescence.present = servers
    self.quiescence.isDiskHanging = !servers.contains(self.id)
    if self.isUnhealthy, self.isLeader { self.woken() }
    if let leader, !self.quiescence.isQuiescent { self.connectionEnded(with: leader) }
  }

  /// Wakes a quiescent node: a leader sends heartbeats, and a follower starts its election timeout.
  mutating func woken() {
    guard self.quiescence.isQuiescent else { return }
    self.endQuiescence()
    if self.isLeader { self.isHeartbeatWanted = true }
  }

  /// Wakes a quiescent follower that receives an append or a heartbeat from its leader.
  ///
  /// The message may be an old one that arrived after the offer, from a leader that is now
  /// quiescent. A voter then times out and sends pre-votes, which leads to a new offer. A learner
  /// has no timeout and would stay awake, so it wakes only for new entries.
  mutating func endQuiescence(for runs: [EntryRun]) {
    let isNews = runs.contains { $0.last >= self.log.last.nextIndex }
    if isNews || self.effective?.isVoter(self.id) != false { self.endQuiescence() }
  }

  mutating func endQuiescence() {
    (self.quiescence.isQuiescent, self.quiescence.offers) = (false, nil)
    let contactEnd = self.now.advanced(byNanoseconds: self.configuration.electionTimeoutMax)
    self.quiescence.trustedUntil = min(self.quiescence.trustedUntil, contactEnd)
    self.leaderExpectedUntil = self.leaderExpectedUntil.map {
      min($0, self.now.advanced(byNanoseconds: self.configuration.leaderStickiness))
    }
    if self.isLeader {
      self.leaderships[0].heartbeatDue = self.now.advanced(
        byNanoseconds: self.configuration.heartbeatInterval)
    } else if case .following = self.role {
      self.resetElectionTimer()
    }
  }

  /// Enters or leaves quiescence after every step, so that no handler has to wake the node.
  mutating func updateQuiescence() {
    if !self.isLeader { self.quiescence.trustedUntil = Instant(nanoseconds: .min) }
    guard self.quiescence.isQuiescent || self.quiescence.offers != nil else { return }
    guard self.quiescence.vote == self.vote else { return self.interruptQuiescence() }
    guard self.isLeader else { return self.updateFollowerQuiescence() }
    guard let offers = self.quiescence.offers, offers.upperBound == self.lastMessageNumber,
      self.isIdle(self.leaderships[0])
    else { return self.interruptQuiescence() }
    let isQuorumPresent = self.isQuorumPresent
    if isQuorumPresent {
      // Absent peers are skipped: a dead server must not keep its groups awake
      // (cockroachdb/cockroach#9446).
      for peer in self.leaderships[0].progress where self.isPresent(peer.id) {
        guard peer.acknowledgedMessage <= offers.lowerBound else { continue }
        // This peer has acknowledged no offer. If it has just returned, wake up to send it one.
        if self.quiescence.isQuiescent { self.endQuiescence() }
        return
      }
    }
    self.quiescence.isQuiescent = true
    self.quiescence.trustedUntil = isQuorumPresent ? .distantFuture : Instant(nanoseconds: .min)
  }

  private mutating func interruptQuiescence() {
    if self.quiescence.isQuiescent { self.endQuiescence() } else { self.quiescence.offers = nil }
  }

  private mutating func updateFollowerQuiescence() {
    guard let leader = self.leader else { return self.interruptQuiescence() }
    self.leaderExpectedUntil = .distantFuture
    guard !self.isPresent(leader) else { return }
    guard self.isQuorumPresent else {
      // This server may be the one that is partitioned, so the group stays quiescent.
      self.leaderExpectedUntil = nil
      return
    }
    self.endQuiescence()
    self.connectionEnded(with: leader)
  }

  // MARK: Offers

  /// Lets appends stand in for the next heartbeats, so that only a group without writes gets offers.
  ///
  /// Each peer must have accepted all earlier appends: heartbeats get through where entries do not.
  mutating func postponeHeartbeats(_ lead: inout Leadership) {
    for index in lead.progress.indices {
      guard lead.progress[index].state == .replicating, lead.progress[index].inflight.count == 1,
        lead.progress[index].inflight[0].at == self.now
      else { return }
    }
    let interval = self.configuration.heartbeatInterval
    lead.heartbeatDue = self.now.advanced(byNanoseconds: interval)
    lead.maintenanceDue = min(lead.maintenanceDue, self.now.advanced(byNanoseconds: 4 * interval))
  }

  /// Sends offers to quiesce instead of the regular heartbeats, if the leader is idle.
  ///
  /// If no quorum is present it sends probes instead, since its followers must stay free to elect
  /// another leader.
  mutating func offerQuiescence(_ lead: inout Leadership) {
    let isQuorumPresent = self.isQuorumPresent
    guard self.isHeartbeatDue, self.isIdle(lead),
      self.hasContact(since: lead.contact) == isQuorumPresent
    else { return }
    let before = self.quiescence.offers.flatMap {
      $0.upperBound == self.lastMessageNumber ? $0.lowerBound : nil
    }
    let first = before ?? self.lastMessageNumber
    for index in lead.progress.indices where self.isPresent(lead.progress[index].id) {
      self.sendHeartbeat(to: index, &lead, promise: isQuorumPresent ? Quiescence.offer : 0)
    }
    (self.isHeartbeatDue, self.commitNoticeDue) = (false, nil)
    (self.quiescence.offers, self.quiescence.vote) = (first...self.lastMessageNumber, self.vote)
  }

  /// Becomes quiescent if the offer proved that the whole log matches, and the leader is present.
  mutating func acceptQuiescence(at proven: LogID?) {
    guard self.configuration.allowsQuiescence, proven == self.log.last, let leader = self.leader,
      self.isPresent(leader)
    else { return }
    (self.quiescence.isQuiescent, self.quiescence.vote) = (true, self.vote)
  }

  /// Whether no request is pending, and each present peer has the whole log.
  private func isIdle(_ lead: borrowing Leadership) -> Bool {
    guard lead.reads.isEmpty, lead.transfer == nil, !lead.isChanging,
      !self.isUnhealthy || lead.transferRetryAt != nil || self.isAlone,
      self.committed == self.log.last || lead.hasAbandonedWrites && !self.isQuorumPresent
    else { return false }
    // Without a quorum the leader sends no entries, so it does not wait for peers to catch up.
    guard self.isQuorumPresent else { return true }
    return lead.progress.allSatisfy {
      $0.pendingRemoval == nil && (!self.isPresent($0.id) || $0.matched == self.log.last?.index)
    }
  }

  // MARK: Presence

  private func isPresent(_ id: NodeID) -> Bool { self.quiescence.present.contains(id) }

  private var isQuorumPresent: Bool {
    self.effective?.isQuorum { self.isPresent($0) } ?? false
  }

  /// Whether an initial member of a group may write entry 0 although it has already voted; the
  /// candidate that it voted for may never return.
  ///
  /// All initial members write the same members and incarnations. An entry of term 0 is older than
  /// any committed one, so a leader overwrites it like the bootstrap entry of any other member.
  var mayBootstrapAfterVoting: Bool {
    guard self.configuration.allowsQuiescence, case .following(let following) = self.role else {
      return false
    }
    return following.installing == nil && !self.expectsLeader(besides: nil)
  }

  /// Whether this node could win an election: its disk works, and the host reports a quorum
  /// present.
  var couldBeElected: Bool { !self.quiescence.isDiskHanging && self.isQuorumPresent }

  /// Whether this leader assumes that a peer is alive although quiescence has left no recent
  /// response.
  func isTrusted(_ id: NodeID) -> Bool {
    self.now < self.quiescence.trustedUntil && self.isPresent(id)
  }
}
