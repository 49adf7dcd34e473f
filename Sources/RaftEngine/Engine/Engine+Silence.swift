/// What a node on a host knows in order to stop its timers.
struct Silence: Hashable {
  /// The promise that marks a heartbeat as an offer of silence; it is too short to bind anybody.
  static let offer: Int64 = 1

  /// The servers that the host has contact with, and whose disks work.
  var present: [NodeID] = []
  var isDiskHanging = false
  var isSilent = false
  /// The vote under which the silence or the offer began.
  var vote = Vote.initial
  /// Of a leader: the last message before its offers, and the last offer.
  var offers: ClosedRange<UInt64>?
  /// Of a leader: until when it counts as having quorum contact without responses.
  var trustedUntil = Instant(nanoseconds: .min)
}

/// Silence: an idle group on a host sends no heartbeats and has no timers.
///
/// The host watches the other servers instead, and reports which are *present*. A leader with nothing
/// to do offers silence in its heartbeats, and is silent when all present peers have responded. Any
/// other message ends the silence of its sender and its receiver.
///
/// Silence only postpones heartbeats and campaigns. It extends no promise and confirms no read, so
/// wrong reports of the host cost availability, never safety.
extension Engine {
  /// Whether this node waits for nothing but requests, messages and reports of its host.
  package var isSilent: Bool { self.silence.isSilent }

  /// Lets a restarted follower assume that its leader is still there; the host checks that.
  ///
  /// Otherwise a server that starts would wake all of its groups (cockroachdb/cockroach#51894).
  mutating func startSilent() {
    self.silence.present = [self.id]
    guard self.leader != nil else { return }
    (self.silence.isSilent, self.silence.vote) = (true, self.vote)
  }

  mutating func presenceChanged(to servers: [NodeID]) {
    let leader = self.leader.flatMap { self.isPresent($0) && !servers.contains($0) ? $0 : nil }
    self.silence.present = servers
    self.silence.isDiskHanging = !servers.contains(self.id)
    if self.isUnfit, self.isLeader { self.woken() }
    if let leader, !self.silence.isSilent { self.connectionEnded(with: leader) }
  }

  /// Ends a silence: a leader sends heartbeats, and a follower starts its election timeout.
  mutating func woken() {
    guard self.silence.isSilent else { return }
    self.endSilence()
    if self.isLeader { self.isHeartbeatWanted = true }
  }

  /// Ends the silence of a node that gets an append or a heartbeat from its leader.
  ///
  /// A message may have been overtaken by the offer. A voter then asks for pre-votes, which leads to a new
  /// offer; a learner has no timeout, so it stays silent unless it gets new entries.
  mutating func endSilence(for runs: [EntryRun]) {
    let isNews = runs.contains { $0.last >= self.log.last.nextIndex }
    if isNews || self.effective?.isVoter(self.id) != false { self.endSilence() }
  }

  mutating func endSilence() {
    (self.silence.isSilent, self.silence.offers) = (false, nil)
    let contactEnd = self.now.advanced(byNanoseconds: self.configuration.electionTimeoutMax)
    self.silence.trustedUntil = min(self.silence.trustedUntil, contactEnd)
    self.leaderExpectedUntil = self.leaderExpectedUntil.map {
      min($0, self.now.advanced(byNanoseconds: self.configuration.leaderPatience))
    }
    if self.isLeader {
      self.leaderships[0].heartbeatDue = self.now.advanced(
        byNanoseconds: self.configuration.heartbeatInterval)
    } else if case .following = self.role {
      self.resetElectionTimer()
    }
  }

  /// Begins or ends the silence after each step, so that no input can forget to wake the node.
  mutating func settleSilence() {
    if !self.isLeader { self.silence.trustedUntil = Instant(nanoseconds: .min) }
    guard self.silence.isSilent || self.silence.offers != nil else { return }
    guard self.silence.vote == self.vote else { return self.interruptSilence() }
    guard self.isLeader else { return self.settleFollowersSilence() }
    guard let offers = self.silence.offers, offers.upperBound == self.messages,
      self.isIdle(self.leaderships[0])
    else { return self.interruptSilence() }
    let isQuorumPresent = self.isQuorumPresent
    if isQuorumPresent {
      // A dead server must not keep its groups awake (cockroachdb/cockroach#9446).
      for peer in self.leaderships[0].progress where self.isPresent(peer.id) {
        guard peer.acknowledgedMessage <= offers.lowerBound else { continue }
        // A peer that was absent during the offers has to get one now.
        if self.silence.isSilent { self.endSilence() }
        return
      }
    }
    self.silence.isSilent = true
    self.silence.trustedUntil = isQuorumPresent ? .distantFuture : Instant(nanoseconds: .min)
  }

  private mutating func interruptSilence() {
    if self.silence.isSilent { self.endSilence() } else { self.silence.offers = nil }
  }

  private mutating func settleFollowersSilence() {
    guard let leader = self.leader else { return self.interruptSilence() }
    self.leaderExpectedUntil = .distantFuture
    guard !self.isPresent(leader) else { return }
    guard self.isQuorumPresent else {
      // A server that is cut off leaves its groups as they are, since their leaders may be well.
      self.leaderExpectedUntil = nil
      return
    }
    self.endSilence()
    self.connectionEnded(with: leader)
  }

  // MARK: Offers

  /// Sends offers in place of a round of heartbeats, if nothing is left to do.
  ///
  /// A leader without a quorum offers nothing, since its followers must be free to elect another.
  mutating func offerSilence(_ lead: inout Leadership) {
    let isQuorumPresent = self.isQuorumPresent
    guard self.isHeartbeatDue, self.isIdle(lead),
      self.hasContact(since: lead.contact) == isQuorumPresent
    else { return }
    let before = self.silence.offers.flatMap {
      $0.upperBound == self.messages ? $0.lowerBound : nil
    }
    let first = before ?? self.messages
    for place in lead.progress.indices where self.isPresent(lead.progress[place].id) {
      self.sendHeartbeat(to: place, &lead, promise: isQuorumPresent ? Silence.offer : 0)
    }
    (self.isHeartbeatDue, self.noticeDue) = (false, nil)
    (self.silence.offers, self.silence.vote) = (first...self.messages, self.vote)
  }

  /// Handles an offer that has proved the logs to agree through this position.
  mutating func acceptSilence(at proven: LogID?) {
    guard self.configuration.allowsSilence, proven == self.log.last, let leader = self.leader,
      self.isPresent(leader)
    else { return }
    (self.silence.isSilent, self.silence.vote) = (true, self.vote)
  }

  /// Whether no request waits, and each present peer has the whole log.
  private func isIdle(_ lead: borrowing Leadership) -> Bool {
    guard lead.reads.isEmpty, lead.transfer == nil, !lead.isChanging,
      !self.isUnfit || lead.asksAgainAt != nil || self.isAlone,
      self.committed == self.log.last || lead.hasAbandonedWrites && !self.isQuorumPresent
    else { return false }
    // Without a quorum, a leader sends no entries.
    guard self.isQuorumPresent else { return true }
    return lead.progress.allSatisfy {
      $0.farewell == nil && (!self.isPresent($0.id) || $0.matched == self.log.last?.index)
    }
  }

  // MARK: Presence

  private func isPresent(_ id: NodeID) -> Bool { self.silence.present.contains(id) }

  private var isQuorumPresent: Bool {
    self.effective?.isQuorum { self.isPresent($0) } ?? false
  }

  /// Whether this founder may write entry 0 although it has voted, since its candidate may be gone for good.
  ///
  /// The founders of a group name the same members, with their incarnations. An entry of term 0 is older
  /// than any that was committed, so a leader replaces it as it does that of any other founder.
  var mayBootstrapAfterVoting: Bool {
    guard self.configuration.allowsSilence, case .following(let following) = self.role else {
      return false
    }
    return following.installing == nil && !self.expectsLeader(besides: nil)
  }

  /// Whether a campaign has a chance, as far as the host knows.
  var couldBeElected: Bool { !self.silence.isDiskHanging && self.isQuorumPresent }

  /// Whether this leader takes a peer for alive although the silence has left it unheard.
  func isTrusted(_ id: NodeID) -> Bool {
    self.now < self.silence.trustedUntil && self.isPresent(id)
  }
}
