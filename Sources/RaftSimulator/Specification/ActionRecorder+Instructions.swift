import RaftEngine

/// The actions and messages that instructions stand for.
extension ActionRecorder {
  func record(_ instruction: Instruction, after input: Input?) {
    switch instruction {
    case .saveVote(let vote, _): self.record(vote, after: input)
    case .appendProposed(let run, _): self.record(run, after: input)
    case .noteCommitted(let logID):
      switch input {
      case .appendReceived, .snapshotReceived: break
      default: self.add("Commit", logID.index.next)
      }
    case .purge(let logID):
      if case .snapshotReceived = input { break }
      self.add("Purge", logID.index.next)
    case .apply(let logID): self.add("Apply", logID.index.next)
    case .installSnapshot(let meta): self.add("InstallSnapshot", meta.lastLogID.index.next)
    case .requestVote(_, let request):
      self.send(Notation.request("vote", request, of: self.node.incarnation))
    case .requestPreVote(_, let request):
      if self.lastAction != "BeginPreVote" { self.add("BeginPreVote", request.vote.term.rawValue) }
      self.send(Notation.request("preVote", request, of: self.node.incarnation))
    case .sendAppend(let peer, let last, let number, let header, _):
      let origin = self.register(
        number, header.vote, founder: self.node.engine.neededFounder == peer ? peer : nil)
      let entries = self.entries(from: header.previous.nextIndex, through: last)
      self.send(self.append(header, entries, to: peer, origin))
    case .sendHeartbeat(let peer, let number, let header),
      .sendCommitNotice(let peer, let number, let header):
      self.send(self.append(header, [], to: peer, self.register(number, header.vote)))
    case .sendSnapshot(_, let vote, _, let number):
      guard let snapshot = self.node.disk.snapshot else { break }
      self.send(self.offer(snapshot.meta, self.register(number, vote)))
    case .sendTransfer(let peer, let request):
      self.setTarget(peer)
      self.send(Notation.transfer(request))
    case .respond(let requestID, let response): self.record(response, to: requestID)
    // The specification has no such action, so a node that stops is rejected.
    case .stop: self.add("Stop")
    // The first two are effects of the input's action, and the others are not specified.
    case .appendReceived, .truncate, .adoptCluster, .rejectProposed, .abandonWrites, .buildSnapshot,
      .receiveSnapshot:
      break
    }
  }

  private func record(_ vote: Vote, after input: Input?) {
    self.process.isFollower = true
    self.process.target = nil
    self.process.round = 0
    if case .campaigning = self.node.engine.role, vote == self.node.engine.vote {
      self.process.isFollower = false
      switch input {
      case .preVoteResponded: self.add("WinPreVote", vote.term.rawValue)
      case .transferRequested(let request, _):
        let message = Notation.transfer(request)
        self.add("TakeOver", Notation.record(["request": message, "term": vote.term.rawValue]))
      default: self.add("Campaign", vote.term.rawValue)
      }
    } else if vote.isCommitted, vote.leader.node == self.node.id, vote.term > 0 {
      self.process.isFollower = false
      self.add("BecomeLeader")
    } else {
      switch input {
      case .voteResponded(let response, _, _), .preVoteResponded(let response, _, _):
        self.add("ObserveVote", Notation.number(response.vote.leader))
      case .appendResponded(.higherVote(let higher), _, _), .snapshotResponded(let higher, _, _, _),
        .transferResponded(.voteChanged(_, let higher), _, _):
        self.add("ObserveVote", Notation.number(higher.leader))
      default: break
      }
    }
  }

  private func record(_ run: EntryRun, after input: Input?) {
    defer { self.proposed += Notation.entries(of: run) }
    if self.lastAction == "BecomeLeader", self.proposed.isEmpty { return }
    switch input {
    // One such step can give a transfer up, append, and begin another transfer.
    case .elapsed, .transferResponded: self.setTarget(nil)
    default: break
    }
    guard let membership = run.membership else { return self.add("Propose", run.count) }
    let argument = self.notation.membership(membership, at: run.firstLogID)
    if case .bootstrapRequested = input { return self.add("Bootstrap", argument) }
    self.process.round += 1
    let wasJoint = self.node.engine.membership.committed.membership?.isJoint ?? false
    self.add(wasJoint && !membership.isJoint ? "LeaveJoint" : "ChangeMembership", argument)
  }

  private func record(_ response: Response, to requestID: RequestID) {
    let (id, incarnation) = (self.node.id, self.node.incarnation)
    let candidate = self.candidates.removeValue(forKey: requestID)
    switch (self.node.pendingRequest(requestID), response) {
    case (.append(let peer, let run, let sent), .append(let outcome)):
      let origin = self.origin(of: sent, peer, run)
      if let ack = self.ack(outcome, origin, from: id, incarnation) { self.send(ack) }
    case (.snapshot(let peer, let run, let asked, let snapshot, let sent), .snapshot(let vote))
    where vote == asked:
      let origin = self.origin(of: sent, peer, run)
      self.send(self.ack("snapshotAck", snapshot.meta.lastLogID, origin, from: id, incarnation))
    case (.vote(_, _, let request), .vote(let response)) where response.isGranted:
      self.send(Notation.grant("grant", request.vote, from: id, incarnation, to: candidate))
    case (.preVote(_, _, let request), .vote(let response)) where response.isGranted:
      self.send(Notation.grant("preGrant", request.vote, from: id, incarnation, to: candidate))
    case (_, .readable(let logID, nil)):
      let round = self.process.readRounds.removeValue(forKey: requestID) ?? 0
      self.add("ConfirmRead", Notation.record(["round": round, "barrier": logID.index.next]))
    case (_, .readRejected(.notLeader)):
      self.process.readRounds[requestID] = nil
    case (_, .readable), (_, .readRejected):
      self.add("DropRead", self.process.readRounds.removeValue(forKey: requestID) ?? 0)
    default: break
    }
  }

  private func register(_ number: UInt64, _ vote: Vote, founder: NodeID? = nil) -> Origin {
    let origin = (vote.leader, self.process.round, founder)
    self.origins[MessageKey(node: self.node.id, run: self.node.run, number: number)] = origin
    return origin
  }

  /// The entries of this range that fit into one message.
  private func entries(from first: LogIndex, through last: LogIndex) -> [Notation.Entry] {
    let count = min(first.distance(to: last.next), self.world.plan.entriesPerMessage)
    return (0..<count).compactMap { offset in
      self.node.disk.readable.log.entry(at: first + offset).map(self.entry)
        ?? self.proposed.first { $0.logID.index == first + offset }
    }
  }
}
