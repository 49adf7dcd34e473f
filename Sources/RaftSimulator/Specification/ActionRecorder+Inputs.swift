import RaftEngine

/// The actions that inputs stand for, and the messages of replication.
extension ActionRecorder {
  func record(_ input: Input) {
    switch input {
    case .appendReceived(let header, let runs, _, let requestID):
      guard case .append(let peer, let run, let sent) = self.node.pendingRequest(requestID) else {
        return
      }
      let origin = self.origin(of: sent, peer, run)
      let entries = runs.flatMap(Notation.entries)
      self.add("ReceiveAppend", self.append(header, entries, to: self.node.id, origin))
    case .appendResponded(let outcome, let sent, let incarnation):
      let origin = self.origin(of: sent, self.node.id, self.node.run)
      if let ack = self.ack(outcome, origin, from: sent.peer, incarnation) {
        self.add("CountAck", ack)
      }
    case .snapshotResponded(let vote, let logID, let sent, let incarnation):
      let origin = self.origin(of: sent, self.node.id, self.node.run)
      guard vote.isCommitted, vote.leader == origin.leader else { return }
      self.add("CountAck", self.ack("snapshotAck", logID, origin, from: sent.peer, incarnation))
    case .voteRequested(let request, let sender, let requestID) where !self.rejectsVote(requestID):
      self.add("GrantVote", Notation.request("vote", request, of: sender.incarnation))
      self.candidates[requestID] = sender.incarnation
    case .preVoteRequested(let request, let sender, let requestID)
    where !self.rejectsVote(requestID):
      self.add("GrantPreVote", Notation.request("preVote", request, of: sender.incarnation))
      self.candidates[requestID] = sender.incarnation
    case .voteResponded(let response, let peer, let vote) where response.isGranted:
      self.add(
        "CountVote",
        Notation.grant("grant", vote, from: peer, response.incarnation, to: self.node.incarnation))
    case .preVoteResponded(let response, let peer, let vote) where response.isGranted:
      self.add(
        "CountPreVote",
        Notation.grant(
          "preGrant", vote, from: peer, response.incarnation, to: self.node.incarnation))
    case .snapshotOffered(_, _, _, let requestID):
      self.addSnapshotAction("ReceiveOffer", requestID)
    case .snapshotReceived(_, let requestID):
      self.addSnapshotAction("StoreSnapshot", requestID)
    case .snapshotBuilt(let meta):
      self.add("TakeSnapshot", meta.lastLogID.index.next)
    case .readRequested(_, let requestID) where self.node.engine.isLeader:
      let round = self.process.round + 1
      self.process.round = round
      self.process.readRounds[requestID] = round
      self.add("BeginRead")
    default: break
    }
  }

  /// Whether this step rejects the request; a grant may wait for the disk, a rejection never does.
  private func rejectsVote(_ requestID: RequestID) -> Bool {
    self.node.engine.instructions.ready.contains {
      switch $0 {
      case .respond(requestID, .vote(let response)): !response.isGranted
      case .respond(requestID, _): true
      default: false
      }
    }
  }

  private func addSnapshotAction(_ action: String, _ requestID: RequestID) {
    let request = self.node.pendingRequest(requestID)
    guard case .snapshot(let peer, let run, _, let snapshot, let sent) = request else { return }
    self.add(action, self.offer(snapshot.meta, self.origin(of: sent, peer, run)))
  }

  /// The leadership and the round in which a message was sent, and its receiver if that is the
  /// founder, which gets some entries first.
  typealias Origin = (leader: LeaderID, round: Int, founder: NodeID?)

  func origin(of sent: SentRequest, _ sender: NodeID, _ run: Int) -> Origin {
    guard let origin = self.origins[MessageKey(node: sender, run: run, number: sent.message)] else {
      preconditionFailure("node \(sender) has not sent \(sent)")
    }
    return origin
  }

  func entry(_ entry: SimulatedEntry) -> Notation.Entry {
    (entry.logID, entry.membership < 0 ? nil : self.world.memberships[Int(entry.membership)])
  }

  func append(_ header: AppendHeader, _ entries: [Notation.Entry], to id: NodeID, _ origin: Origin)
    -> String
  {
    Notation.message(
      "append", header.vote.leader,
      [
        "round": origin.round, "previous": Notation.position(header.previous),
        "entries": self.notation.log(entries), "commit": header.committed.nextIndex,
        "toWitness": Notation.boolean(self.world.plan.role(of: id) == .witness),
        "to": origin.founder?.rawValue ?? 0,
      ])
  }

  /// An offer of a snapshot, whose content is the committed entries that it replaces.
  func offer(_ meta: SnapshotMeta, _ origin: Origin) -> String {
    let entries = self.world.history.entries.prefix { $0.index <= meta.lastLogID.index }
    return Notation.message(
      "snapshot", origin.leader,
      ["round": origin.round, "content": self.notation.log(entries.map(self.entry))])
  }

  /// The response to an append; a conflict acknowledges the leader, but no entries.
  func ack(_ outcome: AppendOutcome, _ origin: Origin, from id: NodeID, _ incarnation: Incarnation?)
    -> String?
  {
    switch outcome {
    case .matched(let logID): self.ack("ack", logID, origin, from: id, incarnation)
    case .conflict: self.ack("ack", nil, origin, from: id, incarnation)
    case .higherVote: nil
    }
  }

  func ack(
    _ type: String, _ logID: LogID?, _ origin: Origin, from id: NodeID, _ incarnation: Incarnation?
  ) -> String {
    Notation.message(
      type, origin.leader,
      [
        "round": origin.round, "index": logID.nextIndex, "from": id,
        "incarnation": incarnation?.rawValue ?? 0,
      ])
  }
}
