extension Engine {
  /// Adopts a leader's committed vote; `false` if this node holds a higher vote.
  mutating func follow(_ leader: Vote, _ sender: Sender) -> Bool {
    guard self.allows(leader, after: self.vote) else { return false }
    self.isHeld = false
    if leader != self.vote {
      self.stepDown(for: leader)
      self.adopt(leader)
    }
    if self.cluster == nil, let cluster = sender.cluster { self.adopt(cluster) }
    return true
  }

  mutating func appendReceived(
    _ header: AppendHeader, _ runs: [EntryRun], from sender: Sender, _ requestID: RequestID
  ) {
    guard Engine.isWellFormed(header, runs), header.vote.leader.node == sender.node,
      sender.node != self.id
    else {
      self.respond(requestID, .rejected(.malformed))
      return
    }
    guard self.follow(header.vote, sender) else {
      self.respond(requestID, .append(.higherVote(self.vote)))
      return
    }
    for index in runs.indices where !self.acceptsEntryKind(runs[index].kind) {
      self.stopForRole(requestID)
      return
    }
    if self.quiescence.isQuiescent { self.endQuiescence(for: runs) }
    self.grantPromise(for: header.promise, to: sender.node)
    if let received = header.committed { self.recordLeaderCommit(received) }
    if let previous = header.previous {
      switch self.compare(previous) {
      case .same: break
      case .different:
        if runs.isEmpty { self.detectRollback(previous, header) }
        let hint = self.log.lastLogID(notAfter: previous.index, ledAtMost: previous.leader)
        // A rejection also grants the promise, so it must wait until the vote is durable.
        self.respondToLeader(
          requestID, .conflict(rejected: previous, hint: hint), relyingOn: nil)
        return
      case .contradiction:
        self.diverged(at: previous, requestID)
        return
      }
    }
    for index in runs.indices {
      guard self.appendMissingEntries(runs[index]) else {
        self.diverged(at: runs[index].firstLogID, requestID)
        return
      }
    }
    let proven = runs.last?.lastLogID ?? header.previous
    self.respondToLeader(requestID, .matched(through: proven), relyingOn: proven)
    self.advanceCommit(header.committed, verifiedThrough: proven)
    self.checkRole(after: header)
    if header.promise == Quiescence.offer { self.acceptQuiescence(at: proven) }
  }

  /// Records the highest commit position seen from any leader, which may be beyond this log.
  @inline(__always)
  mutating func recordLeaderCommit(_ committed: LogID) {
    if self.isUnconfirmed { self.confirm(through: committed) }
    // Compares without `next`: a message may name the highest possible index.
    if let received = self.leaderCommit, received.index >= committed.index { return }
    self.leaderCommit = committed
  }

  /// Grants the promise that the leader requests for its lease, and resets the election timeout.
  ///
  /// A probe requests no promise and resets nothing. Its leader has lost quorum contact, so its
  /// followers, one of which may have the longest log, must be free to campaign (openraft#2080).
  private mutating func grantPromise(for duration: Int64, to leader: NodeID) {
    guard duration > 0 else { return }
    self.preVote = nil
    self.hasSeenLongerLog = false
    self.isNeededAsCandidate = false
    self.resetElectionTimer()
    self.leaderExpectedUntil = self.now.advanced(byNanoseconds: self.configuration.leaderStickiness)
    let until = self.now.advanced(byNanoseconds: duration)
    self.promise = Promise(holder: leader, until: max(until, self.promise?.until ?? until))
  }

  /// The first index that may be truncated: all entries before it are known to be committed.
  ///
  /// These include the membership before the last one, since a leader appends a membership only
  /// when the one before it is committed.
  @inline(__always)
  private var firstUncommittedIndex: LogIndex {
    max(self.committed.nextIndex, self.membership.committed.logID.nextIndex)
  }

  enum Comparison {
    case same
    case different
    case contradiction
  }

  /// Compares a position with this log.
  ///
  /// A mismatch at a committed index is a contradiction and not an ordinary conflict, because every
  /// leader has all committed entries.
  @inline(__always)
  func compare(_ logID: LogID) -> Comparison {
    if let purged = self.log.purged, logID.index < purged.index { return .same }
    if self.log.contains(logID) { return .same }
    return logID.index < self.firstUncommittedIndex ? .contradiction : .different
  }

  /// Appends the entries of a run that this log lacks, truncating any that conflict; `false`,
  /// without a change, if the run contradicts committed entries.
  ///
  /// Matching entries are kept, also beyond the end of the run, since the message may be a delayed
  /// one (§3.5).
  private mutating func appendMissingEntries(_ run: EntryRun) -> Bool {
    // Leader IDs never decrease along a log, so this finds contradictions with purged entries too.
    if let committed = self.committed, committed.index < run.last, run.leader < committed.leader {
      return false
    }
    var first = max(run.first, self.log.first)
    while first <= run.last, let end = self.log.last, first <= end.index {
      guard self.log.leader(at: first) == run.leader else {
        guard first >= self.firstUncommittedIndex else { return false }
        self.truncate(from: first)
        break
      }
      first = min(self.log.runEnd(at: first) ?? first, run.last).next
    }
    guard first <= run.last else { return true }
    self.log.append(run.leader, from: first, through: run.last)
    if let membership = run.membership {
      self.membership.append(LoggedMembership(logID: run.lastLogID, membership: membership))
    }
    self.lastTimestamp = max(self.lastTimestamp, run.timestamp)
    let io = self.submit()
    self.instructions.append(.appendReceived(first: first, through: run.last, io))
    return true
  }

  private mutating func truncate(from index: LogIndex) {
    self.log.truncate(after: index.previous)
    self.membership.truncate(from: index)
    self.io.cut(after: index.previous)
    self.instructions.append(.truncate(after: self.log.last))
  }

  /// Advances the commit index to the leader's, but not beyond the last entry that this message
  /// proved to match (transcript `commit-only-what-is-proven`).
  private mutating func advanceCommit(_ committed: LogID?, verifiedThrough proven: LogID?) {
    guard let committed, let proven else { return }
    let index = min(committed.index, proven.index)
    guard index >= self.committed.nextIndex, let logID = self.log.logID(at: index) else { return }
    self.setCommitted(logID)
  }

  /// Stops the node without overwriting anything: a leader contradicts a committed entry, so some
  /// node has lost entries that it had acknowledged.
  mutating func diverged(at logID: LogID, _ requestID: RequestID) {
    self.respond(requestID, .rejected(.stopping(.diverged(at: logID))))
    self.instructions.append(.stop(.diverged(at: logID)))
  }
}
