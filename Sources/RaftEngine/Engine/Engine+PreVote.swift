/// A pre-vote in progress.
struct PreVote: Hashable {
  /// The vote for which the node would campaign; it is not persisted.
  let vote: Vote
  /// The voters that would grant it.
  var granted: [NodeID]
  /// Those of them that stated no incarnation.
  var anonymous: [NodeID] = []
}

/// Pre-votes (thesis §9.6): a node that cannot win begins no new term, so one that returns from a
/// partition does not depose the leader.
extension Engine {
  /// Asks all voters whether they would vote for this node; nothing is stored, since no vote
  /// changes.
  mutating func requestPreVotes() {
    let request = VoteRequest(vote: self.nextCampaignVote, lastLogID: self.log.last)
    self.hasSeenLongerLog = false
    self.preVote = PreVote(vote: request.vote, granted: [self.id])
    self.scheduleElectionRetry()
    for voter in self.effective?.voters ?? [] where voter != self.id {
      self.instructions.append(.requestPreVote(to: voter, request))
    }
    self.campaignIfPreVoteWon()
  }

  /// Responds as it would to the vote request, but does not adopt the vote.
  ///
  /// Only ``isNeededAsCandidate`` and ``isHeld`` may change, and a quiescent node wakes up.
  mutating func preVoteRequested(
    _ request: VoteRequest, from sender: Sender, _ requestID: RequestID
  ) {
    guard Self.isWellFormed(request, from: sender) else {
      self.respond(requestID, .rejected(.malformed))
      return
    }
    self.woken()
    self.isHeld = false
    let isFree = !self.isInLease(against: sender.node)
    let isGranted = isFree && self.isEligible(request)
    if isFree, !isGranted { self.allowCampaignIfNeeded(of: request) }
    self.respond(
      requestID,
      .vote(
        VoteResponse(
          vote: self.vote, isGranted: isGranted, lastLogID: self.log.last,
          excludedBy: isGranted ? nil : self.exclusion(of: sender.node))))
  }

  /// Counts a granted pre-vote, or adopts the higher vote that a rejection carries.
  ///
  /// Otherwise a node with a stale term would request the same term forever (openraft#1796).
  mutating func preVoteResponded(
    _ response: VoteResponse, from peer: NodeID, under asked: Vote
  ) {
    guard var preVote = self.preVote, preVote.vote == asked else { return }
    guard response.isGranted else {
      self.handleVoteRejection(response, from: peer)
      return
    }
    guard self.effective?.acceptsIncarnation(response.incarnation, as: peer) ?? false,
      !preVote.granted.contains(peer)
    else { return }
    preVote.granted.append(peer)
    if response.incarnation == nil { preVote.anonymous.append(peer) }
    self.preVote = preVote
    self.campaignIfPreVoteWon()
  }

  private mutating func campaignIfPreVoteWon() {
    guard let preVote = self.preVote, self.canCampaign, !self.isPromised(to: nil),
      self.isElected(by: preVote.granted, anonymous: preVote.anonymous)
    else { return }
    self.campaign(transferredFrom: nil)
  }
}
