/// Leadership transfers (thesis §3.10).
///
/// The leader appends nothing during a transfer, so that the target can catch up and the membership
/// does not change.
extension Engine {
  /// The node that is to take over; `nil` if no transfer is in progress.
  @inline(__always)
  package var transferTarget: NodeID? {
    self.leaderships.isEmpty ? nil : self.leaderships[0].transfer?.target
  }

  /// Begins a transfer to the wanted node, or to the voter with the most complete log if `nil`.
  mutating func transferWanted(to wanted: NodeID?, within limit: Int64?, _ requestID: RequestID) {
    guard var lead = self.takeLeaderState() else {
      self.respond(requestID, .transferRejected(.notLeader))
      return
    }
    let target: NodeID
    switch self.transferTarget(for: wanted, lead) {
    case .failure(let rejection):
      self.respond(requestID, .transferRejected(rejection.reason))
      self.restoreLeaderState(lead)
      return
    case .success(let id):
      target = id
    }
    if lead.transfer?.target == target {
      // A repeated request does not prolong the transfer (transcript `second-transfer`).
      lead.transfer?.requestIDs.append(requestID)
    } else {
      let limit = limit ?? self.configuration.transferTimeout
      let deadline = self.now.advanced(byNanoseconds: limit)
      self.endTransfer(.replaced(by: target), &lead)
      lead.transfer = Transfer(
        target: target, deadline: min(deadline, lead.stepDownDeadline ?? deadline),
        requestIDs: [requestID])
    }
    self.sendTransferIfCaughtUp(&lead)
    self.restoreLeaderState(lead)
  }

  private struct Rejected: Error {
    let reason: TransferRejection
  }

  private func transferTarget(
    for wanted: NodeID?, _ lead: Leadership
  ) -> Result<NodeID, Rejected> {
    guard let wanted else {
      guard let id = lead.transfer?.target ?? self.bestSuccessor(lead) else {
        let isAlone = self.effective?.isAlone(self.id) ?? true
        return .failure(Rejected(reason: isAlone ? .noOtherVoter : .noneReceived))
      }
      return .success(id)
    }
    guard wanted != self.id else { return .failure(Rejected(reason: .alreadyLeads)) }
    guard self.effective?.member(wanted) != nil else {
      return .failure(Rejected(reason: .unknown(wanted)))
    }
    guard self.effective?.isVoter(wanted) ?? false else {
      return .failure(Rejected(reason: .learner(wanted)))
    }
    guard !(self.effective?.isWitness(wanted) ?? false) else {
      return .failure(Rejected(reason: .witness(wanted)))
    }
    return .success(wanted)
  }

  /// The voter with the highest match index among those that can lead and responded within one
  /// election timeout; the lowest ID wins a tie.
  func bestSuccessor(_ lead: Leadership, except others: [NodeID] = []) -> NodeID? {
    let since = self.now.advanced(byNanoseconds: -self.configuration.electionTimeoutMax)
    var best: Progress?
    for progress in lead.progress where self.effective?.canLead(progress.id) ?? false {
      guard progress.replacedBy == nil, let received = progress.acknowledgedAt,
        received > since || self.isTrusted(progress.id),
        !others.contains(progress.id), progress.support?.isPaused != true
      else { continue }
      if best.map({ $0.matched.nextIndex < progress.matched.nextIndex }) ?? true {
        best = progress
      }
    }
    return best?.id
  }

  /// Sends the transfer request (TimeoutNow in the thesis) once the target has the whole log, and
  /// again after each heartbeat interval.
  ///
  /// From the first request on, the target may be elected at any time despite all promises, so this
  /// leadership never has a lease again.
  mutating func sendTransferIfCaughtUp(_ lead: inout Leadership) {
    guard let transfer = lead.transfer, let last = self.log.last,
      lead.progress(of: transfer.target)?.matched == last.index
    else { return }
    if let asked = transfer.askedAt,
      self.now < asked.advanced(byNanoseconds: self.configuration.heartbeatInterval)
    {
      return
    }
    lead.transfer?.askedAt = self.now
    lead.isLeaseEnded = true
    self.instructions.append(
      .sendTransfer(
        to: transfer.target,
        TransferRequest(from: self.vote, to: transfer.target, lastLogID: last)))
  }

  /// Handles the target's response; `nil` if the request failed.
  mutating func transferResponded(
    _ response: TransferResponse?, from peer: NodeID, under vote: Vote
  ) {
    guard vote == self.vote, let transfer = self.lead?.transfer, transfer.target == peer else {
      return
    }
    switch response {
    case nil where self.isUnhealthy && transfer.requestIDs.isEmpty:
      // The target may be unhealthy too, so the other voters are tried before it is tried again.
      guard var lead = self.takeLeaderState() else { return }
      self.abortTransfer(&lead)
      self.restoreLeaderState(lead)
      self.transferIfNotVoter()
      self.transferIfUnhealthy()
    case .accepted, nil:
      break
    case .logNotFlushed:
      // Acknowledged entries are durable, so the request was only too early: send it again.
      self.leaderships[0].transfer?.askedAt = nil
    case .voteChanged(_, let actual):
      self.handleHigherVote(actual)
      guard var lead = self.takeLeaderState() else { return }
      self.abortTransfer(&lead)
      self.restoreLeaderState(lead)
      self.transferIfNotVoter()
    }
  }

  /// Aborts a failed transfer, so that this leader accepts writes again.
  ///
  /// Membership work that the transfer blocked continues: leaving a joint membership, and deferred
  /// changes.
  mutating func abortTransfer(_ lead: inout Leadership) {
    guard let transfer = lead.transfer else { return }
    let leadsOn = lead.stepDownDeadline == nil && self.stalledSince == nil
    self.endTransfer(leadsOn ? .givenUp(transfer.target) : .outcomeUnknown, &lead)
    if self.committed.isAtLeast(lead.first) { self.membershipCommitted(&lead) }
  }

  private mutating func endTransfer(_ rejection: TransferRejection, _ lead: inout Leadership) {
    guard let transfer = lead.transfer else { return }
    lead.transfer = nil
    for requestID in transfer.requestIDs {
      self.respond(requestID, .transferRejected(rejection))
    }
  }

  /// Responds to the callers of a transfer when this node steps down; `vote` is the higher vote, if
  /// known.
  mutating func notifyTransferEnd(_ transfer: Transfer, for vote: Vote?) {
    let isTaken = vote?.leader.node == transfer.target
    for requestID in transfer.requestIDs {
      self.respond(
        requestID,
        isTaken
          ? .leadershipTransferred(to: transfer.target) : .transferRejected(.outcomeUnknown))
    }
  }

  mutating func expireTransfer() {
    guard let deadline = self.lead?.transfer?.deadline, var lead = self.takeLeaderState() else {
      return
    }
    if deadline <= self.now {
      self.abortTransfer(&lead)
    } else {
      self.sendTransferIfCaughtUp(&lead)
    }
    self.restoreLeaderState(lead)
    self.transferIfNotVoter()
  }

  /// Transfers the leadership once a membership in which this leader is not a voter is committed
  /// (§4.2.2, §4.2.3).
  ///
  /// A removed leader steps down when the transfer ends, even if it failed, since no member would
  /// send it a higher vote. A leader that became a learner tries once for each membership, and
  /// otherwise keeps leading, since it can still serve clients.
  mutating func transferIfNotVoter() {
    guard self.isLeader, self.effective?.isVoter(self.id) == false,
      self.membership.isEffectiveCommitted, let membership = self.effective, !membership.isJoint,
      self.committed.isAtLeast(self.leaderships[0].first)
    else { return }
    let logID = self.membership.effective.logID
    if self.lead?.transferTriedFor != logID, var lead = self.takeLeaderState() {
      lead.transferTriedFor = logID
      let deadline = self.now.advanced(byNanoseconds: self.configuration.transferTimeout)
      if membership.member(self.id) == nil { lead.stepDownDeadline = deadline }
      if lead.transfer == nil, let target = self.bestSuccessor(lead) {
        lead.transfer = Transfer(target: target, deadline: deadline)
        self.sendTransferIfCaughtUp(&lead)
      }
      self.restoreLeaderState(lead)
    }
    if self.lead?.stepDownDeadline != nil, self.lead?.transfer == nil { self.stepDown(for: nil) }
  }

  /// Handles a leader's transfer request; the target campaigns at once, without a pre-vote.
  mutating func transferRequested(_ request: TransferRequest, _ requestID: RequestID) {
    guard request.from == self.vote, self.vote.isCommitted else {
      self.respond(
        requestID, .transfer(.voteChanged(expected: request.from, actual: self.vote)))
      return
    }
    guard request.to == self.id else {
      self.respond(requestID, .transfer(.accepted))
      return
    }
    guard !self.isUnhealthy else {
      self.respond(requestID, .rejected(.busy))
      return
    }
    let durable = self.durableLogID
    guard durable.isAtLeast(request.lastLogID) else {
      self.respond(
        requestID, .transfer(.logNotFlushed(expected: request.lastLogID, actual: durable)))
      return
    }
    guard case .following = self.role, self.canCampaign else {
      self.respond(requestID, .rejected(.malformed))
      return
    }
    self.respond(requestID, .transfer(.accepted))
    self.campaign(transferredFrom: request.from)
  }
}
