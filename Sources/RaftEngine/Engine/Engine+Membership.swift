extension Engine {
  /// Bootstraps a cluster: this node writes the membership as entry 0 in term 0, then campaigns.
  mutating func bootstrapRequested(
    _ wanted: Membership, timestamp: Timestamp, _ requestID: RequestID
  ) {
    // A crash between the first two writes of a bootstrap leaves a vote of term 0 and no entry.
    // Nothing was sent before that, so the bootstrap can be repeated.
    let founder = LeaderID(term: 0, node: self.id)
    let isNew = self.vote == .initial || self.vote.leader == founder
    guard self.log.last == nil, isNew || self.mayBootstrapAfterVoting,
      self.cluster == nil || wanted.terms.cluster == nil || wanted.terms.cluster == self.cluster
    else {
      self.respond(
        requestID, .bootstrapRejected(.notAllowed(last: self.log.last, vote: self.vote)))
      return
    }
    guard wanted.isVoter(self.id) else {
      self.respond(requestID, .bootstrapRejected(.notVoter))
      return
    }
    guard self.configuration.role == .replica, wanted.canLead(self.id) else {
      self.respond(requestID, .bootstrapRejected(.witness))
      return
    }
    var terms = wanted.terms
    let cluster =
      terms.cluster ?? self.cluster
      ?? ClusterID(high: self.random.next(), low: self.random.next())
    terms.cluster = cluster
    var wanted = self.incarnation.map { wanted.binding(self.id, to: $0) } ?? wanted
    wanted = self.withKnownVersions(wanted, nil)
    if self.configuration.machineVersion != nil {
      terms.featureLevel = Membership.Terms.initialFeatureLevel
      terms.machineVersion = wanted.terms.machineVersion
    }
    // Every release that can host groups understands envelopes, so a group allows them at once.
    if self.configuration.allowsQuiescence { terms.allowEnvelopes() }
    terms.largestPromise = terms.largestPromise ?? self.configuration.promise
    if self.cluster == nil { self.adopt(cluster) }
    if isNew {
      self.vote = Vote(leader: founder, isCommitted: true)
      _ = self.saveVote()
    }
    self.lastTimestamp = max(self.lastTimestamp, timestamp)
    let run = EntryRun(
      leader: founder, first: 0, count: 1, byteCount: 0, kind: .membership,
      timestamp: self.lastTimestamp, membership: wanted.with(terms))
    self.log.append(run.leader, from: run.first, through: run.last)
    self.membership.append(
      LoggedMembership(logID: run.lastLogID, membership: wanted.with(terms)))
    self.instructions.append(.appendProposed(run, self.submit()))
    self.respondWhenFlushed(requestID, .bootstrapped)
    if isNew { self.campaign(transferredFrom: nil) } else { self.resetElectionTimer() }
  }

  /// Stores the cluster ID, when this node bootstraps the cluster or follows its first leader.
  mutating func adopt(_ cluster: ClusterID) {
    self.cluster = cluster
    self.instructions.append(.adoptCluster(cluster, self.submit()))
  }

  mutating func membershipChangeRequested(_ change: Leadership.DeferredChange) {
    if let target = self.transferTarget {
      self.respond(change.requestID, .membershipRejected(.transferring(to: target)))
      return
    }
    guard self.hasQuorumContact || !self.isLeader else {
      self.respond(change.requestID, .membershipRejected(.noQuorum))
      return
    }
    guard var lead = self.takeLeaderState() else {
      self.respond(change.requestID, .membershipRejected(.notLeader))
      return
    }
    if self.committed.isAtLeast(lead.first) {
      self.change(change, &lead)
    } else {
      // Before this leader's first entry is committed, an earlier change may still be undone
      // (Ongaro's correction of single-server changes, 2015).
      lead.deferredChanges.append(change)
    }
    self.restoreLeaderState(consume lead)
  }

  private mutating func change(_ change: Leadership.DeferredChange, _ lead: inout Leadership) {
    let effective = self.membership.effective.logID
    if let expected = change.expected, expected != effective {
      self.respond(
        change.requestID,
        .membershipRejected(.preconditionFailed(expected: expected, actual: effective)))
      return
    }
    guard !lead.isMaintaining else {
      lead.deferredChanges.append(change)
      return
    }
    guard let current = self.effective, self.membership.isEffectiveCommitted, !current.isJoint
    else {
      self.respond(
        change.requestID,
        .membershipRejected(
          .inProgress(committed: self.membership.committed.logID, effective: effective)))
      return
    }
    do throws(MembershipError) {
      let next = try self.withLeaderUpdates(current, lead)
        .applying(change.change, retainingRemoved: change.retainingRemoved)
      for progress in lead.progress
      where progress.replacedBy != nil && current.member(progress.id) != nil
        && !current.isVoter(progress.id) && next.isVoter(progress.id)
        && next.acceptsIncarnation(progress.incarnation, as: progress.id)
      {
        throw MembershipError.replacedMember(progress.id)
      }
      for id in next.voters where !current.isVoter(id) && self.isOutdated(id, in: next, lead) {
        throw MembershipError.outdatedMember(id)
      }
      lead.changeRequestID = change.requestID
      self.propose(next, timestamp: change.timestamp, &lead)
    } catch {
      self.respond(change.requestID, .membershipRejected(.invalid(error)))
    }
  }

  /// Appends a membership, which takes effect at once, before it is committed (§4.1).
  mutating func propose(
    _ next: Membership, timestamp: Timestamp, _ lead: inout Leadership
  ) {
    self.append(
      kind: .membership, count: 1, byteCount: 0, timestamp: timestamp, membership: next, &lead)
  }

  /// After a commit, leaves a committed joint membership or completes the change, and starts
  /// deferred changes.
  ///
  /// Nothing is appended during a leadership transfer: the next leader does it (transcript
  /// `replaced-leader-hands-over`), or this one after the transfer is aborted.
  mutating func membershipCommitted(_ lead: inout Leadership) {
    if self.membership.isEffectiveCommitted, let membership = self.effective,
      let logID = self.membership.effective.logID
    {
      if membership.isJoint {
        guard lead.transfer == nil else { return }
        // The old voters must know the names of the new ones before these decide alone. Otherwise
        // they could elect a leader together with a new voter that has lost its disk.
        let named = self.withKnownIncarnations(membership, lead)
        let addsNames = membership.configurations[1].contains {
          named.incarnation(of: $0) != membership.incarnation(of: $0)
        }
        if addsNames { return self.propose(named, timestamp: self.lastTimestamp, &lead) }
        self.propose(
          self.withLeaderUpdates(membership.leavingJoint(), lead), timestamp: self.lastTimestamp,
          &lead)
      } else {
        lead.isMaintaining = false
        self.markRemovedPeers(&lead)
        if let requestID = lead.changeRequestID {
          lead.changeRequestID = nil
          self.respond(requestID, .membershipChanged(logID, membership))
        }
      }
    }
    guard lead.transfer == nil, !lead.deferredChanges.isEmpty else { return }
    let deferred = lead.deferredChanges
    lead.deferredChanges = []
    for change in deferred {
      self.change(change, &lead)
    }
  }
}
