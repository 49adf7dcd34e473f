extension Engine {
  /// Whether this node may campaign.
  ///
  /// It must be a voter in the effective membership or in the last one known to be committed
  /// (openraft#2091), or a learner whose log the voters need. It must not be a witness, held,
  /// unconfirmed, rolled back or installing a snapshot, have a stalled disk, or be the only voter
  /// and have paused applying. On a host, the servers of a quorum must be present.
  ///
  /// The getter is mutating only to avoid a copy of the engine; see `EngineStatus.swift`.
  var canCampaign: Bool {
    mutating get {
      if self.isHeld || !self.mayElect(logEndingAt: self.log.last) { return false }
      if self.isPaused, self.effective?.voters == [self.id] { return false }
      if self.configuration.allowsQuiescence, !self.couldBeElected { return false }
      let mayCampaign =
        (self.hasVote || (self.isNeededAsCandidate && self.isLearner)) && self.stalledSince == nil
      guard case .following(let following) = self.role else { return mayCampaign }
      return mayCampaign && following.installing == nil
    }
  }

  /// The getter is mutating for the same reason.
  private var hasVote: Bool {
    mutating get {
      guard self.configuration.role == .replica, !self.isRemoved else { return false }
      if self.hasVote(by: self.membership.effective) { return true }
      guard !self.membership.isEffectiveCommitted,
        self.effective?.acceptsIncarnation(self.incarnation, as: self.id) == true
      else { return false }
      return self.hasVote(by: self.membership.committed)
    }
  }

  @inline(__always)
  private func hasVote(by logged: LoggedMembership) -> Bool {
    self.isVoterIncarnation(logged) && !(logged.membership?.isWitness(self.id) ?? false)
  }

  /// Whether this node, with this incarnation, is a replica without a vote.
  @inline(__always)
  private var isLearner: Bool {
    guard let membership = self.effective, let role = membership.role(of: self.id) else {
      return false
    }
    return self.configuration.role == .replica && role == .replica && !self.isRemoved
      && !membership.isVoter(self.id)
      && membership.incarnation(of: self.id) == self.incarnation
  }

  /// Lets this learner campaign if a candidate with a shorter log requests its vote; called when
  /// this node rejects a vote for a reason other than a live leader.
  ///
  /// Candidates ask only voters, so the candidate has a membership entry that this learner lacks.
  /// Earlier leaders may have left that uncommitted joint membership on a voter that every quorum
  /// needs, and later entries on this learner alone. Then only this learner can win (§4.2.2 lets
  /// every server campaign for such reasons).
  mutating func allowCampaignIfNeeded(of request: VoteRequest) {
    guard self.isLearner, self.log.last.isAfter(request.lastLogID) else { return }
    self.isNeededAsCandidate = true
  }

  /// Campaigns now, or when this node's promise expires, unless a leader's message arrives first.
  mutating func electionRequested() {
    guard self.canCampaign, !self.isLeader else { return }
    self.electionDue = self.now
    self.campaignIfDue()
  }

  /// Campaigns if the election timeout has expired, and neither a promise nor leader stickiness
  /// prevents it.
  ///
  /// Unless it is the only voter, or pre-votes are off, it sends pre-votes first.
  mutating func campaignIfDue() {
    guard self.canCampaign, self.now >= self.electionDue, !self.isPromised(to: nil),
      !self.expectsLeader(besides: nil)
    else { return }
    if self.switches.contains(.preVote), !self.skipsPreVote, !self.isAlone {
      self.requestPreVotes()
    } else {
      self.campaign(transferredFrom: nil)
    }
  }

  /// The vote for which this node would campaign now.
  ///
  /// Its term is above every term that this node has adopted or rejected. Otherwise a candidate
  /// with a shorter log could keep a higher term than the only one that can win.
  var nextCampaignVote: Vote {
    let term = max(self.vote.term, self.termRejected).next
    return Vote(leader: LeaderID(term: term, node: self.id), isCommitted: false)
  }

  /// Campaigns in a new term (§3.4).
  ///
  /// The vote requests wait until this node's own vote is durable. Otherwise it could restart,
  /// campaign in the same term with a shorter log, and win with late grants for the first campaign.
  mutating func campaign(transferredFrom: Vote?) {
    self.vote = self.nextCampaignVote
    self.preVote = nil
    self.hasSeenLongerLog = false
    self.scheduleElectionRetry()
    let io = self.saveVote()
    self.role = .campaigning(Campaign(askedAt: self.now, voteWrite: io.sequence))
    let request = VoteRequest(
      vote: self.vote, lastLogID: self.log.last, transferredFrom: transferredFrom)
    for voter in self.effective?.voters ?? [] where voter != self.id {
      self.instructions.hold(
        .requestVote(to: voter, request), untilFlushed: io.sequence, under: self.vote)
    }
  }

  /// Counts this candidate's own vote once it is durable, which also releases the vote requests.
  mutating func ownVoteFlushed() {
    guard case .campaigning(var campaign) = self.role,
      self.io.flushed >= campaign.voteWrite, !campaign.granted.contains(self.id)
    else { return }
    campaign.granted.append(self.id)
    campaign.askedAt = self.now
    self.role = .campaigning(campaign)
    self.becomeLeaderIfElected()
  }

  mutating func voteResponded(_ response: VoteResponse, from peer: NodeID, under asked: Vote) {
    guard case .campaigning(var campaign) = self.role, asked == self.vote else { return }
    if response.isGranted, response.vote == self.vote {
      guard let membership = self.effective, membership.isVoter(peer),
        membership.acceptsIncarnation(response.incarnation, as: peer),
        !campaign.granted.contains(peer)
      else { return }
      campaign.granted.append(peer)
      if response.incarnation == nil { campaign.anonymous.append(peer) }
      self.role = .campaigning(campaign)
      self.becomeLeaderIfElected()
    } else {
      self.handleVoteRejection(response, from: peer)
    }
  }

  /// Handles a rejected vote or pre-vote.
  ///
  /// If the voter's log is longer, this node delays its next campaign once by
  /// ``EngineConfiguration/electionTimeoutMax``, so that nodes with longer logs campaign first.
  mutating func handleVoteRejection(_ response: VoteResponse, from peer: NodeID) {
    self.observeVote(response.vote)
    if !response.isGranted, let logID = response.excludedBy { self.excluded(by: logID, peer) }
    guard !response.isGranted, response.lastLogID.isAfter(self.log.last), !self.hasSeenLongerLog
    else {
      return
    }
    self.hasSeenLongerLog = true
    self.electionDue = self.electionDue.advanced(
      byNanoseconds: self.configuration.electionTimeoutMax)
  }

  /// Steps down and adopts a peer's vote if it is higher, always as an uncommitted vote.
  ///
  /// This node has not verified that a quorum elected that leader. The vote may also name this
  /// node's own former leadership, which it must never resume.
  mutating func observeVote(_ other: Vote) {
    let vote = other.uncommitted
    guard vote != self.vote, Self.isPossible(vote), self.allows(vote, after: self.vote) else {
      return
    }
    self.stepDown(for: vote)
    self.adopt(vote)
  }

  /// Replaces this node's vote and stores it.
  mutating func adopt(_ vote: Vote) {
    self.vote = vote
    self.preVote = nil
    _ = self.saveVote()
    self.resetElectionTimer()
  }

  /// Handles a peer that rejects this leader because of the vote that it holds.
  ///
  /// The peer may have voted for another candidate of the same term and have no membership yet, so
  /// it does not know that a committed vote overrides its own (see ``allows(_:after:)``). It
  /// accepts only a higher term, so this leader campaigns again.
  mutating func handleHigherVote(_ vote: Vote) {
    self.observeVote(vote)
    guard self.isLeader, vote.term == self.vote.term, vote.leader != self.vote.leader,
      !vote.isCommitted, self.canCampaign
    else { return }
    self.stepDown(for: nil)
    self.campaign(transferredFrom: nil)
  }

  private mutating func becomeLeaderIfElected() {
    guard case .campaigning(let campaign) = self.role,
      self.isElected(by: campaign.granted, anonymous: campaign.anonymous)
    else { return }
    self.becomeLeader(contact: campaign.askedAt)
  }

  mutating func voteRequested(_ request: VoteRequest, from sender: Sender, _ requestID: RequestID) {
    guard Self.isWellFormed(request, from: sender) else {
      self.respond(requestID, .rejected(.malformed))
      return
    }
    self.woken()
    self.isHeld = false
    let isTransfer = request.transferredFrom == self.vote && self.vote.isCommitted
    let isFree = isTransfer || !self.isInLease(against: sender.node)
    let isGranted =
      isFree && self.isEligible(request) && !self.mayHaveGranted(request.vote, toOtherThan: sender)
    if isFree, !isGranted { self.allowCampaignIfNeeded(of: request) }
    if isGranted, request.vote != self.vote {
      self.stepDown(for: request.vote)
      self.adopt(request.vote)
    }
    if !isGranted { self.termRejected = max(self.termRejected, request.vote.term) }
    let response = VoteResponse(
      vote: self.vote, isGranted: isGranted, lastLogID: self.log.last,
      excludedBy: isGranted ? nil : self.exclusion(of: sender.node))
    if isGranted {
      self.respondWhenFlushed(requestID, .vote(response))
    } else {
      self.respond(requestID, .vote(response))
    }
  }

  /// Whether the candidate's log is at least as up to date as this node's, and this node may adopt
  /// its vote (§3.6.1); a rolled-back node cannot check either, so it rejects.
  mutating func isEligible(_ request: VoteRequest) -> Bool {
    request.lastLogID.isAtLeast(self.log.last) && self.allows(request.vote, after: self.vote)
      && self.mayElect(logEndingAt: request.lastLogID)
  }

  /// Whether this node must reject the candidate because of a live leader: it leads with quorum
  /// contact, has given a promise to another node, or still expects its leader.
  mutating func isInLease(against candidate: NodeID) -> Bool {
    self.isLeader
      ? self.hasQuorumContact
      : self.isPromised(to: candidate) || self.expectsLeader(besides: candidate)
  }
}
