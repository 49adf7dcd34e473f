/// Incarnations: a node that lost its data keeps its node ID, but must not count toward a quorum
/// for what it acknowledged before the loss (etcd#10951, NuRaft#185).
extension Engine {
  /// Whether a response from this incarnation counts for the peer; records the incarnation either
  /// way.
  ///
  /// Only the incarnation in the membership counts. If the membership names none, the first one
  /// that responded to this leader counts, and the leader adds it to the membership.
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
  func withKnownIncarnations(_ membership: Membership, _ lead: Leadership) -> Membership {
    var bound = membership
    for member in membership.members where member.incarnation == nil {
      let incarnation =
        member.id == self.id ? self.incarnation : lead.progress(of: member.id)?.reportedIncarnation
      if let incarnation { bound = bound.binding(member.id, to: incarnation) }
    }
    return bound
  }

  /// Whether the membership makes this incarnation of this node a voter.
  ///
  /// A node that lost its data and rejoins as a learner may receive the bootstrap membership again,
  /// which may list it as a voter without an incarnation. It does not campaign while it knows that
  /// it lacks committed entries.
  @inline(__always)
  func isVoterIncarnation(_ logged: LoggedMembership) -> Bool {
    guard let membership = logged.membership, membership.isVoter(self.id) else { return false }
    if let named = membership.incarnation(of: self.id) { return named == self.incarnation }
    return logged.logID?.index != 0 || self.reachesLeaderCommit
  }

  @inline(__always)
  private var reachesLeaderCommit: Bool {
    guard let received = self.leaderCommit else { return true }
    return self.log.last.map { $0.index >= received.index } ?? false
  }

  /// Whether this quorum may elect this node: it cannot consist only of nodes that lost their data.
  ///
  /// Only a cluster's first membership has quorums without a named incarnation, since every later
  /// one names a majority of the voters that decided on it. A membership that names no voter comes
  /// from a runtime without incarnations (transcript `wiped-founders-elect-nobody`).
  func canTrust(_ quorum: [NodeID], in membership: Membership) -> Bool {
    for index in quorum.indices
    where membership.incarnation(of: quorum[index]) != nil && membership.isVoter(quorum[index]) {
      return true
    }
    return !membership.hasVoter(isNamed: true) || self.isOriginalFounder
  }

  /// Whether this node has seen, since its start, that the first membership was still in force.
  ///
  /// A leader that adds a founder again has a later membership. If it inherited that one, its own
  /// entries and those of its successors come after it. If it wrote it, its commit index covers it.
  /// A stored log proves nothing, because a rejoining node can hold the same one.
  private var isOriginalFounder: Bool {
    guard let first = self.firstLeader, let last = self.log.last else { return false }
    return last.leader >= first && self.reachesLeaderCommit
  }

  /// Notes the current leader if it is the first whose commit index this node learns.
  @inline(never)
  mutating func recordFirstLeader() {
    guard self.firstLeader == nil, self.effective?.hasVoter(isNamed: false) ?? true else { return }
    self.firstLeader = self.vote.leader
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

extension Membership {
  /// Whether it names the incarnation of some voter, or leaves that of some voter unnamed.
  fileprivate func hasVoter(isNamed: Bool) -> Bool {
    self.voters.contains { (self.incarnation(of: $0) != nil) == isNamed }
  }
}
