/// Membership changes that a leader makes by itself, with each round of heartbeats: it adds
/// incarnations and a longer promise, and promotes a marked learner, all in one entry.
extension Engine {
  /// Adds the incarnations as soon as the last member has answered; before that, only the next
  /// round of heartbeats adds those that are known.
  mutating func bindIfComplete(_ lead: inout Leadership) {
    guard lead.isBindingDue, self.committed.isAtLeast(lead.first), let current = self.effective
    else { return }
    lead.isBindingDue = false
    if self.bound(current, lead).members.allSatisfy({ $0.incarnation != nil }) {
      self.maintainMembership(&lead)
    }
  }

  /// Appends a membership if there is something to add and no other change is under way or waits.
  ///
  /// Each such entry leaves less to add, so this ends.
  mutating func maintainMembership(_ lead: inout Leadership) {
    guard self.canMaintain(lead), let current = self.effective else { return }
    let kept = self.kept(current, lead)
    let next = self.promotion(in: kept, lead) ?? kept
    guard next != current else { return }
    lead.isMaintaining = true
    self.propose(next, timestamp: self.lastTimestamp, &lead)
  }

  /// Whether this leader may append a membership of its own accord now.
  @inline(__always)
  func canMaintain(_ lead: Leadership) -> Bool {
    self.membership.isSettled && self.effective?.isJoint == false
      && self.committed.isAtLeast(lead.first) && lead.deferredChanges.isEmpty
      && lead.transfer == nil && self.hasContact(since: lead.contact)
  }

  /// The membership with the incarnations, versions and promise that this leader adds to each
  /// membership that it appends.
  mutating func kept(_ membership: Membership, _ lead: Leadership) -> Membership {
    let kept = self.agreeing(self.bound(membership, lead))
    return self.configuration.machineVersion == nil ? kept : self.versioned(kept, lead)
  }

  /// The next membership on the way to promote a marked learner that has caught up.
  ///
  /// A learner that cannot get a vote yet, such as one witness too many, does not hold up the
  /// others.
  private mutating func promotion(in membership: Membership, _ lead: Leadership) -> Membership? {
    for member in membership.members
    where member.isPromotedWhenCaughtUp && !membership.isVoter(member.id)
      && self.hasCaughtUp(member.id, lead) && !self.isOutdated(member.id, in: membership, lead)
    {
      let change = MembershipChange.addVoters([member.id])
      if let next = try? membership.applying(change, retainingRemoved: true) { return next }
    }
    return nil
  }

  /// Whether the member has caught up: it answered within one election timeout, and lacks at most
  /// ``EngineConfiguration/promotionLag`` committed entries.
  ///
  /// The thesis counts rounds of replication until one takes less than an election timeout
  /// (§4.2.1), but pipelined appends have no rounds.
  private func hasCaughtUp(_ id: NodeID, _ lead: Leadership) -> Bool {
    if id == self.id { return true }
    guard let progress = lead.progress(of: id), progress.replacedBy == nil,
      let matched = progress.matched, let heard = progress.acknowledgedAt,
      self.now < heard.advanced(byNanoseconds: self.configuration.electionTimeoutMax)
    else { return false }
    return matched.next + self.configuration.promotionLag >= self.committed.nextIndex
  }
}
