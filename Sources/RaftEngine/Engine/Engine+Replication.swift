extension Engine {
  /// Starts a replication session with each member that is new, was added again, or has a different
  /// address, role or incarnation, since responses of the old session do not describe its log.
  ///
  /// The log must have an entry at `next`. It is sent first, and the response shows how far the
  /// logs match.
  mutating func trackNewPeers(_ lead: inout Leadership, next: LogIndex) {
    let members = self.effective?.members ?? []
    for member in members where member.id != self.id {
      if let index = lead.index(of: member.id) {
        if lead.progress[index].pendingRemoval == nil, lead.progress[index].role == member.role,
          lead.progress[index].address == member.address,
          !lead.progress[index].differs(from: member.incarnation)
        {
          lead.progress[index].memberIncarnation = member.incarnation
          continue
        }
        lead.progress.remove(at: index)
      }
      self.lastSessionNumber += 1
      lead.progress.append(
        Progress(
          id: member.id, at: member.address, named: member.incarnation,
          session: self.lastSessionNumber,
          next: next, role: member.role))
    }
    lead.progress.sort { $0.id < $1.id }
    for index in lead.progress.indices {
      lead.progress[index].isVoter = self.effective?.isVoter(lead.progress[index].id) ?? false
    }
  }

  /// Marks removed peers, to which the leader keeps sending until they learn that the removal is
  /// committed, for at most one election timeout.
  mutating func markRemovedPeers(_ lead: inout Leadership) {
    guard let membership = self.effective, let index = self.membership.effective.logID?.index
    else { return }
    let until = self.now.advanced(byNanoseconds: self.configuration.electionTimeoutMax)
    for position in lead.progress.indices
    where !membership.isMember(lead.progress[position].id) {
      lead.progress[position].removed(at: index, until: until)
    }
    self.dropRemovedPeers(&lead)
  }

  /// Stops tracking removed peers that know of their removal, or whose deadline has passed.
  mutating func dropRemovedPeers(_ lead: inout Leadership) {
    for index in lead.progress.indices.reversed() where lead.progress[index].pendingRemoval != nil {
      if lead.progress[index].canBeDropped(at: self.now) { lead.progress.remove(at: index) }
    }
  }

  /// Newly appended entries, and their size for flow control.
  struct ProposedRange {
    let first: LogIndex
    let last: LogIndex
    let byteCount: Int
  }

  /// Sends each peer the entries that it may get now; `parcel` describes the newest ones, if one
  /// append can carry all of them.
  mutating func replicate(_ lead: inout Leadership, parcel: ProposedRange? = nil) {
    for index in lead.progress.indices {
      self.send(to: index, &lead, parcel: parcel)
    }
    // If the appends carried the commit index to all peers, no commit notice is needed.
    if self.commitNoticeDue != nil, !lead.needsCommitNotice(self.committed?.index) {
      self.commitNoticeDue = nil
    }
  }

  /// Sends appends to one peer until its window is full or no entries are left.
  ///
  /// Without quorum contact, a leader sends heartbeats only, since its followers must be free to
  /// elect another (openraft#2080).
  private mutating func send(to index: Int, _ lead: inout Leadership, parcel: ProposedRange? = nil)
  {
    guard lead.progress[index].next < self.log.last.nextIndex else { return }
    guard self.hasContact(since: lead.contact) else { return }
    while self.canSend(to: index, &lead), let last = self.sendable(to: index, &lead),
      lead.progress[index].next <= last
    {
      let next = lead.progress[index].next
      guard next >= self.log.first else {
        let id = lead.progress[index].id
        if !lead.snapshotQueue.contains(id) { lead.snapshotQueue.append(id) }
        self.sendSnapshots(&lead)
        return
      }
      let message = self.nextMessage()
      let through = lead.progress[index].sendEnd(
        of: last, entriesMax: self.configuration.appendEntriesMax)
      // The engine knows the size of new entries only. Witnesses get them without payloads.
      var byteCount: Int?
      if let parcel, parcel.first == next, parcel.last == through,
        lead.progress[index].role == .replica,
        self.configuration.appendWindow > 0
          || parcel.byteCount <= lead.progress[index].path.byteLimit
      {
        byteCount = parcel.byteCount
      }
      let header = AppendHeader(
        vote: self.vote, previous: self.log.logID(before: next),
        committed: self.committed, promise: self.promiseAsked(since: lead.contact),
        session: lead.progress[index].session)
      lead.progress[index].sent(
        through: through, byteCount: byteCount, committed: self.committed?.index,
        message: message, at: self.now)
      self.instructions.append(
        .sendAppend(
          to: lead.progress[index].id, through: through, message: message, header,
          isSized: byteCount != nil))
    }
  }

  @inline(__always)
  func canSend(to index: Int, _ lead: inout Leadership) -> Bool {
    lead.progress[index].canSend(
      window: self.configuration.appendWindow, bytesMax: self.configuration.inflightBytesMax,
      at: self.now)
  }

  /// Whether flow control blocks all voters, so that a new entry could not be sent to any of them.
  ///
  /// Learners are ignored: no commit needs them, so they must not delay writes.
  @inline(__always)
  package mutating func isEveryWindowFull() -> Bool {
    guard !self.leaderships.isEmpty else { return false }
    var isFull = false
    for index in self.leaderships[0].progress.indices
    where self.leaderships[0].progress[index].isVoter {
      guard
        !self.leaderships[0].progress[index].canSend(
          window: self.configuration.appendWindow, bytesMax: self.configuration.inflightBytesMax,
          at: self.now)
      else { return false }
      // A peer in backoff or receiving a snapshot has no appends in flight, so it delays no write.
      if !self.leaderships[0].progress[index].inflight.isEmpty { isFull = true }
    }
    return isFull
  }

  /// The byte limit for an append to this peer whose size the engine does not know.
  package mutating func appendBytesMax(to id: NodeID) -> Int {
    guard self.configuration.appendWindow == 0, !self.leaderships.isEmpty,
      let index = self.leaderships[0].index(of: id)
    else { return self.configuration.appendBytesMax }
    return min(
      self.configuration.appendBytesMax, self.leaderships[0].progress[index].path.byteLimit)
  }

  /// Records the size of a sent append, and sends the next one if the window has room.
  mutating func appendSent(through last: LogIndex, byteCount: Int, _ sent: SentRequest) {
    guard let index = self.index(of: sent) else { return }
    self.withLeaderState { engine, lead in
      lead.progress[index].recordAppendSize(
        through: last, byteCount: byteCount, message: sent.message)
      engine.send(to: index, &lead)
    }
  }

  /// Sends heartbeats at the end of a step, if they are due or requested.
  @inline(__always)
  mutating func sendPendingHeartbeats() {
    if self.isHeartbeatWanted || self.isHeartbeatDue { self.sendHeartbeats() }
  }

  private mutating func sendHeartbeats() {
    let isWanted = self.isHeartbeatWanted
    self.isHeartbeatWanted = false
    self.isHeartbeatDue = false
    // The heartbeat timer is not reset, because it also drives retries and membership maintenance.
    guard var lead = self.takeLeaderState() else { return }
    let isReading = lead.readRound != nil || !lead.reads.isEmpty
    if isReading { lead.beginReadRound(after: self.lastMessageNumber, at: self.now) }
    for index in lead.progress.indices
    where isWanted || isReading || !self.isFresh(lead.progress[index].acknowledgedAt) {
      self.sendHeartbeat(to: index, &lead)
    }
    self.restoreLeaderState(consume lead)
  }

  /// Whether the peer acknowledged a message so recently that it needs no heartbeat.
  @inline(__always)
  private func isFresh(_ acknowledgedAt: Instant?) -> Bool {
    guard let received = acknowledgedAt else { return false }
    return self.now < received.advanced(byNanoseconds: self.configuration.heartbeatMinInterval)
  }

  /// Sends a heartbeat whose previous position is the peer's match index, so that the peer commits
  /// only entries known to match (transcript `commit-only-what-is-proven`).
  ///
  /// Without quorum contact it is a probe: it asks for no promise.
  mutating func sendHeartbeat(
    to index: Int, _ lead: inout Leadership, promise: Int64? = nil, isNotice: Bool = false
  ) {
    let matched = lead.progress[index].matched.flatMap { self.log.logID(at: $0) }
    let header = AppendHeader(
      vote: self.vote, previous: matched ?? self.lostPosition(of: lead.progress[index]),
      committed: self.committed,
      promise: promise ?? self.promiseAsked(since: lead.contact),
      session: lead.progress[index].session)
    let message = self.nextMessage()
    lead.progress[index].recordCommitSent(
      committed: self.committed?.index, proving: matched?.index, message: message)
    let peer = lead.progress[index].id
    if isNotice, self.configuration.allowsQuiescence {
      self.instructions.append(.sendCommitNotice(to: peer, message: message, header))
    } else {
      self.instructions.append(.sendHeartbeat(to: peer, message: message, header))
    }
  }

  mutating func appendResponded(
    _ outcome: AppendOutcome, _ sent: SentRequest, by incarnation: Incarnation?
  ) {
    if case .higherVote(let vote) = outcome {
      if self.index(of: sent) != nil { self.handleHigherVote(vote) }
      return
    }
    guard let index = self.index(of: sent), !self.leaderships[0].progress[index].hasLostData else {
      return
    }
    var isAdmitted = false
    self.withLeaderState { engine, lead in
      isAdmitted = engine.acceptIncarnation(incarnation, at: index, &lead)
      if isAdmitted { engine.appendResponded(outcome, sent, index, &lead) }
    }
    if isAdmitted {
      self.transferIfNotVoter()
    } else {
      self.peerFailed(.refused, sent)
    }
  }

  /// Handles an append response of the current session and the expected incarnation.
  private mutating func appendResponded(
    _ outcome: AppendOutcome, _ sent: SentRequest, _ index: Int, _ lead: inout Leadership
  ) {
    lead.progress[index].acknowledged(sent)
    if self.configuration.appendWindow == 0 {
      lead.progress[index].measure(
        sent, at: self.now, slack: self.configuration.appendLostAfter / 4)
    }
    switch outcome {
    case .matched(let logID):
      // Ignores a match at a position that this log does not have; no correct peer reports one.
      guard self.matchesLog(logID) else { break }
      lead.progress[index].matched(
        through: logID?.index, message: sent.message, messages: self.lastMessageNumber)
      self.chooseNextProbe(index, &lead)
    case .conflict(let rejected, let hint):
      if let rejected { self.handleConflict(rejected, hint: hint, index, sent, &lead) }
    case .higherVote:
      break
    }
    lead.progress[index].promised(
      until: self.promiseEnd(sent, matched: lead.progress[index].matched))
    self.renewContact(&lead)
    if self.neededFounderNow() == sent.peer { self.replicate(&lead) }
    // Only a match beyond the commit index can advance it.
    if lead.progress[index].matched.nextIndex > self.committed.nextIndex { self.commit(&lead) }
    self.recordIncarnationsIfComplete(&lead)
    // A commit can change the members, so the peer's index is looked up again.
    if let index = lead.index(of: sent) {
      self.send(to: index, &lead)
      if lead.hasWitnesses, self.dependsOnOthersForWitnesses() { self.replicate(&lead) }
      self.announceCommit(&lead)
      self.dropRemovedPeers(&lead)
    }
    self.sendTransferIfCaughtUp(&lead)
  }

  @inline(__always)
  private func matchesLog(_ logID: LogID?) -> Bool {
    guard let logID else { return true }
    if let purged = self.log.purged, logID.index <= purged.index { return true }
    return self.log.contains(logID)
  }

  /// Handles a rejected append: the peer lacks the position before the entries; `hint` is the last
  /// position where the logs can match.
  private mutating func handleConflict(
    _ rejected: LogID, hint: LogID?, _ index: Int, _ sent: SentRequest, _ lead: inout Leadership
  ) {
    if lead.progress[index].isReversion(of: rejected.index, message: sent.message),
      self.matchesLog(rejected)
    {
      self.handleLogReversion(index, &lead)
      return
    }
    let candidate = hint.flatMap {
      self.log.lastLogID(notAfter: $0.index, ledAtMost: $0.leader)
    }
    _ = lead.progress[index].rejected(
      rejected.index, candidate: candidate?.index, isCommon: candidate == hint,
      message: sent.message)
    self.chooseNextProbe(index, &lead)
  }

  /// Chooses the next index to probe while the search for the match index continues.
  @inline(__always)
  private mutating func chooseNextProbe(_ index: Int, _ lead: inout Leadership) {
    guard lead.progress[index].searchEnd != nil else { return }
    lead.progress[index].chooseNextProbe(in: self.log)
  }

  /// Handles a peer that has lost entries which it had acknowledged.
  private mutating func handleLogReversion(_ index: Int, _ lead: inout Leadership) {
    switch self.configuration.logReversion {
    case .refused: lead.progress[index].lostData()
    case .allowed: self.resetProgress(index, &lead)
    }
  }

  /// Resets a peer's progress in a new session, as if it were new; the commit index is unchanged.
  mutating func resetProgress(_ index: Int, _ lead: inout Leadership) {
    guard let last = self.log.last else { return }
    self.lastSessionNumber += 1
    let isVoter = lead.progress[index].isVoter
    lead.progress[index] = lead.progress[index].resetting(
      session: self.lastSessionNumber, next: last.index)
    lead.progress[index].isVoter = isVoter
    self.send(to: index, &lead)
  }

  mutating func reversionAllowed(_ peer: NodeID, _ requestID: RequestID) {
    guard var lead = self.takeLeaderState() else {
      self.respond(requestID, .reversionRejected(.notLeader))
      return
    }
    guard let index = lead.progress.firstIndex(where: { $0.id == peer }),
      lead.progress[index].hasLostData
    else {
      self.respond(requestID, .reversionRejected(.nothingLost(peer)))
      self.restoreLeaderState(consume lead)
      return
    }
    self.resetProgress(index, &lead)
    self.respond(requestID, .reversionAllowed)
    self.restoreLeaderState(consume lead)
  }

  mutating func peerFailed(_ failure: PeerFailure, _ sent: SentRequest) {
    guard let index = self.index(of: sent), var lead = self.takeLeaderState() else { return }
    let progress = lead.progress[index]
    if progress.state == .snapshotting(message: sent.message)
      || progress.inflight.contains(where: { $0.message == sent.message })
    {
      lead.progress[index].failed(
        failure, message: sent.message, at: self.now, .init(self.configuration))
      self.send(to: index, &lead)
      self.sendSnapshots(&lead)
    } else {
      lead.progress[index].recordFailure(failure, message: sent.message)
    }
    self.restoreLeaderState(consume lead)
  }

  /// Updates the quorum contact after a response, and resumes replication if it was regained.
  mutating func renewContact(_ lead: inout Leadership) {
    guard let membership = self.effective else { return }
    let hadContact = self.hasContact(since: lead.contact)
    let contact = membership.quorumValue { id -> Instant? in
      id == self.id ? self.now : lead.acknowledgedAt(of: id)
    }
    if let contact { lead.contact = max(lead.contact, contact) }
    if self.hasContact(since: lead.contact) {
      lead.hasAbandonedWrites = false
      if !hadContact { self.replicate(&lead) }
    }
    self.confirmReads(&lead)
  }
}
