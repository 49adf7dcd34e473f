/// Membership changes that a leader starts by itself at each heartbeat interval: in one entry, it
/// records incarnations and versions, raises the promise, and promotes a marked learner.
extension Engine {
  /// Records the incarnations at once if those of all members are known; an incomplete set waits
  /// for the next heartbeat interval, which saves entries.
  mutating func recordIncarnationsIfComplete(_ lead: inout Leadership) {
    guard lead.hasUnrecordedIncarnations, self.canMaintain(lead),
      let current = self.effective
    else { return }
    lead.hasUnrecordedIncarnations = false
    if self.withKnownIncarnations(current, lead).members.allSatisfy({ $0.incarnation != nil }) {
      self.maintainMembership(&lead)
    }
  }

  /// Appends a membership if there is something to update and no other change is in progress or
  /// queued.
  ///
  /// Each such entry leaves less to update, so the leader does not append them forever.
  mutating func maintainMembership(_ lead: inout Leadership) {
    guard self.canMaintain(lead), let current = self.effective else { return }
    let kept = self.withLeaderUpdates(current, lead)
    let next = self.promotion(in: kept, lead) ?? kept
    guard next != current else { return }
    lead.isMaintaining = true
    self.propose(next, timestamp: self.lastTimestamp, &lead)
  }

  /// Whether this leader may start a membership change by itself now.
  @inline(__always)
  func canMaintain(_ lead: Leadership) -> Bool {
    self.membership.isEffectiveCommitted && self.effective?.isJoint == false
      && self.committed.isAtLeast(lead.first) && lead.deferredChanges.isEmpty
      && lead.transfer == nil && self.hasContact(since: lead.contact)
  }

  /// The membership with the incarnations, versions and promise that this leader knows; it adds
  /// them to every membership that it appends.
  mutating func withLeaderUpdates(_ membership: Membership, _ lead: Leadership) -> Membership {
    let kept = self.withConfiguredPromise(self.withKnownIncarnations(membership, lead))
    return self.configuration.machineVersion == nil ? kept : self.withKnownVersions(kept, lead)
  }

  /// The membership that starts the promotion of a marked learner that has caught up, if any.
  ///
  /// A learner that cannot become a voter yet, such as a witness that would give witnesses a
  /// majority, is skipped so that it does not block the others.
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

  /// Whether the member has caught up: it responded within one election timeout, and lacks at most
  /// ``EngineConfiguration/promotionLag`` committed entries.
  ///
  /// The thesis counts rounds of replication until one takes less than an election timeout
  /// (§4.2.1), but pipelined appends have no rounds.
  private func hasCaughtUp(_ id: NodeID, _ lead: Leadership) -> Bool {
    if id == self.id { return true }
    guard let progress = lead.progress(of: id), progress.replacedBy == nil,
      let matched = progress.matched, let received = progress.acknowledgedAt,
      self.now < received.advanced(byNanoseconds: self.configuration.electionTimeoutMax)
    else { return false }
    return matched.next + self.configuration.promotionLag >= self.committed.nextIndex
  }
}
