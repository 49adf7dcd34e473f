/// Incarnations: a node that lost its data keeps its node ID, but must not count toward a quorum
/// for what it acknowledged before the loss (etcd#10951, NuRaft#185).
extension Engine {
  /// Whether a response from this incarnation is the peer's; records the incarnation either way.
  ///
  /// Only the incarnation in the membership is accepted. If the membership names none, the first one
  /// that responded to this leader is, and the leader adds it to the membership.
  mutating func acceptIncarnation(
    _ incarnation: Incarnation?, at index: Int, _ lead: inout Leadership
  ) -> Bool {
    if let known = lead.progress[index].incarnation, known != incarnation {
      lead.progress[index].replacedBy = incarnation
      return false
    }
    if lead.progress[index].reportedIncarnation == nil, incarnation != nil {
      lead.hasUnrecordedIncarnations = true
    }
    lead.progress[index].reportedIncarnation = incarnation
    lead.progress[index].replacedBy = nil
    return true
  }

  /// Records that the peer runs as a different incarnation than expected: its data was replaced.
  mutating func contactRejected(by peer: NodeID, reached incarnation: Incarnation) {
    guard self.isLeader, let index = self.leaderships[0].index(of: peer),
      let known = self.leaderships[0].progress[index].incarnation, known != incarnation
    else { return }
    self.leaderships[0].progress[index].replacedBy = incarnation
  }

  /// The membership with the incarnations of all members that have responded to this leader.
  ///
  /// Known incarnations are never replaced, so every peer that counted toward a quorum still does.
  mutating func withKnownIncarnations(_ membership: Membership, _ lead: Leadership) -> Membership {
    var bound = membership
    for index in membership.members.indices where membership.members[index].incarnation == nil {
      let id = membership.members[index].id
      let incarnation =
        id == self.id ? self.incarnation : lead.progress(of: id)?.reportedIncarnation
      if let incarnation { bound = bound.binding(id, to: incarnation) }
    }
    return bound
  }

  /// Whether the membership makes this incarnation of this node a voter.
  @inline(__always)
  func isVoterIncarnation(_ logged: LoggedMembership) -> Bool {
    guard let membership = logged.membership, membership.isVoter(self.id) else { return false }
    return membership.acceptsIncarnation(self.incarnation, as: self.id)
  }

  /// Whether these votes or pre-votes elect this node.
  mutating func isElected(by granted: [NodeID], anonymous: [NodeID]) -> Bool {
    self.membership.decidedValue(
      at: self.id,
      isAnonymous: { $0 == self.id ? self.incarnation == nil : anonymous.contains($0) },
      { granted.contains($0) ? 1 : nil }) != nil
  }

  /// The greatest value that a quorum of this leader has reached.
  ///
  /// The closure gets the leadership as an argument, since capturing it or the engine would copy both.
  @inline(__always)
  func decidedValue<Value: Comparable>(
    _ lead: Leadership, own: Value?, _ value: (Leadership, _ peer: NodeID) -> Value?
  ) -> Value? {
    self.membership.decidedValue(
      at: self.id,
      isAnonymous: {
        ($0 == self.id ? self.incarnation : lead.progress(of: $0)?.incarnation) == nil
      },
      { $0 == self.id ? own : value(lead, $0) })
  }

  /// Whether this node may have granted the same vote to another incarnation of the candidate,
  /// which would then share its leadership.
  mutating func mayHaveGranted(_ vote: Vote, toOtherThan sender: Sender) -> Bool {
    vote == self.vote && sender.incarnation != nil
      && sender.incarnation != self.effective?.incarnation(of: sender.node)
  }

  // MARK: Founding

  /// The founder, while this node can decide nothing without it.
  @inline(__always)
  package var neededFounder: NodeID? { self.membership.founder(neededBy: self.id) }

  // These functions are mutating only to avoid a copy of the engine; see `EngineStatus.swift`.

  /// The same, at no cost once a later membership than the first is committed.
  @inline(__always)
  mutating func neededFounderNow() -> NodeID? {
    self.membership.isPastFounding ? nil : self.neededFounder
  }

  /// The index of the second membership, while this peer must not get it.
  ///
  /// Others can decide by it without the founder, which must then no longer go by the first one. The
  /// founder has it for good once it also has an entry of this leader.
  @inline(never)
  mutating func firstWithheld(from peer: NodeID, founder: NodeID, _ lead: Leadership) -> LogIndex? {
    guard peer != founder, let second = self.membership.effective.logID, second.leader.term > 0
    else { return nil }
    let held = founder == self.id ? self.io.durable : lead.matched(of: founder)
    return held.nextIndex > max(second.index, lead.first.index) ? nil : second.index
  }

  /// Whether a new cluster's entries through this index lack the names of its voters.
  ///
  /// Until then its leader commits only its first entry, and applies none. So once it serves, the
  /// others can elect a leader without the founder.
  @inline(never)
  mutating func lacksNames(through index: LogIndex?, _ lead: Leadership) -> Bool {
    guard let logID = self.membership.effective.logID, let current = self.effective else {
      return false
    }
    return logID.leader.term == 0
      ? self.withKnownIncarnations(current, lead) != current : index.nextIndex <= logID.index
  }

  // MARK: Removal

  /// Whether this node knows that it was removed from the cluster.
  @inline(__always)
  package var isRemoved: Bool { self.removedAt != nil }

  /// The membership entry that removed this node; `nil` if a later membership is in force here.
  @inline(__always)
  package var removedAt: LogID? {
    guard let removal = self.removal, !self.membership.effective.logID.isAfter(removal) else {
      return nil
    }
    return removal
  }

  /// The committed membership's position, if neither it nor the effective membership contains the
  /// node.
  func exclusion(of id: NodeID) -> LogID? {
    guard let committed = self.membership.committed.membership, !committed.isMember(id),
      !(self.effective?.isMember(id) ?? false)
    else { return nil }
    return self.membership.committed.logID
  }

  /// Handles a vote rejection which says that this committed membership excludes this node.
  ///
  /// If this node lacks that entry, no quorum will elect it, so it stops campaigning until a leader
  /// adds it again.
  mutating func excluded(by logID: LogID, _ peer: NodeID) {
    guard logID.isNewer(than: self.membership.effective.logID), logID.isNewer(than: self.removal),
      self.effective?.isVoter(peer) ?? false, !self.isLeader
    else { return }
    self.removal = logID
    self.preVote = nil
    self.stepDown(for: nil)
  }

  /// Changes the committed membership, and notes if it removes this node.
  mutating func changeCommittedMembership(_ change: (inout MembershipState) -> Void) {
    let wasMember = self.membership.committed.membership?.isMember(self.id) ?? false
    change(&self.membership)
    if wasMember, !(self.membership.committed.membership?.isMember(self.id) ?? false) {
      self.removal = self.membership.committed.logID
    }
  }
}
