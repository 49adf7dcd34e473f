import Raft
import RaftCollections
import RaftEngine

/// What a transcript does to engines, and what it asks them.
extension EngineTranscriptCluster {
  private var timestamp: Timestamp { Timestamp(nanoseconds: UInt64(self.world.now)) }

  private func register(for call: Int, _ request: SimulatedNode.PendingRequest, on id: NodeID)
    -> RequestID
  {
    let register = self.world.register(request, on: self.node(id))
    self.asked[register] = call
    return register
  }

  /// An engine responded to a request.
  func responded(_ requestID: RequestID, _ response: Response) {
    guard let call = self.asked.removeValue(forKey: requestID) else { return }
    switch response {
    case .append(let outcome): self.onResponse(call, CallText.append(outcome))
    case .vote(let reply): self.onResponse(call, CallText.vote(reply))
    case .rejected(.stopping): self.onResponse(call, "refused: stopping")
    case .rejected(let rejection): self.onResponse(call, "refused: \(rejection)")
    case .bootstrapped: self.onResponse(call, "done")
    case .bootstrapRejected(.notAllowed): self.onResponse(call, "refused: it has a history")
    case .bootstrapRejected(.notVoter): self.onResponse(call, "refused: it would be no voter")
    case .bootstrapRejected(.witness): self.onResponse(call, "refused: it is a witness")
    case .membershipChanged(_, let membership): self.onResponse(call, "done: \(membership)")
    case .membershipRejected(let rejection): self.onResponse(call, Self.text(rejection))
    case .readRejected(let rejection):
      if let number = self.calls[call] { self.rejections[number] = rejection }
    case .leadershipTransferred(let id): self.onResponse(call, CallText.Handover.done(to: id))
    case .transferRejected(let rejection): self.onResponse(call, Self.text(rejection))
    case .readable, .transfer, .snapshot, .reversionAllowed, .reversionRejected:
      break
    }
  }

  private static func text(_ rejection: MembershipRejection) -> String {
    switch rejection {
    case .notLeader: CallText.notLeader
    case .noQuorum: CallText.noQuorum
    case .transferring(let id): CallText.transferring(to: id)
    case .inProgress: CallText.inProgress
    case .preconditionFailed(_, let actual): CallText.otherMembership(actual)
    case .invalid(let error): "refused: \(error)"
    case .outcomeUnknown: CallText.unknown
    }
  }

  private static func text(_ rejection: TransferRejection) -> String {
    switch rejection {
    case .notLeader: CallText.notLeader
    case .alreadyLeads: CallText.Handover.alreadyLeads
    case .unknown(let id): CallText.Handover.noMember(id)
    case .learner(let id): CallText.Handover.noVoter(id)
    case .witness(let id): CallText.Handover.witness(id)
    case .noOtherVoter: CallText.Handover.noOtherVoter
    case .noneReceived: CallText.Handover.noneReceived
    case .replaced(let id): CallText.Handover.replaced(by: id)
    case .givenUp(let id): CallText.Handover.givenUp(id)
    case .outcomeUnknown: CallText.unknown
    }
  }

  // MARK: Calls

  func write(_ value: UInt64, to register: Int, at id: NodeID, call: Int) {
    let number = self.world.begin(.write, of: register, value: value, at: id)
    self.calls[call] = number
    self.node(id).openBatch.append(number)
    self.step(id, .proposed(count: 1, byteCount: 8, timestamp: self.timestamp))
    self.report()
  }

  func read(_ register: Int, at id: NodeID, barrierFrom other: NodeID, call: Int) {
    let number = self.world.begin(.read, of: register, value: 0, at: id)
    self.calls[call] = number
    let floor = self.world.checkers?.clientOracle.acknowledged
    let requestID = self.register(for: call, .read(call: number, floor: floor), on: other)
    self.step(
      other,
      .readRequested(
        .init(ageMax: nil, requestsQuorum: true, timeout: 1000 * milliseconds), requestID))
    self.report()
  }

  func change(
    _ change: MembershipChange, _ removed: RemovedVoters, if expected: LogID?, at id: NodeID,
    call: Int
  ) {
    self.step(
      id,
      .membershipChangeRequested(
        change, retainingRemoved: removed == .becomeLearners, expected: expected,
        timestamp: self.timestamp, self.register(for: call, .membership(expected: nil), on: id)))
  }

  func transfer(from: NodeID, to: NodeID?, call: Int) {
    self.step(
      from, .transferWanted(to: to, within: nil, self.register(for: call, .handover, on: from)))
  }

  func found(_ voters: [NodeID], at id: NodeID, call: Int) {
    let terms = Membership.Terms(
      cluster: TranscriptSettings.cluster, leadershipRule: self.world.plan.rule)
    let members = voters.map { self.world.plan.member($0) }
    do {
      let membership = try Membership(voters: members, terms: terms)
      self.step(
        id,
        .bootstrapRequested(
          membership, timestamp: .epoch, self.register(for: call, .bootstrap, on: id)))
    } catch {
      self.onResponse(call, "refused: \(error)")
    }
  }

  // MARK: Messages

  func ask(
    _ id: NodeID, for vote: Vote, last: LogID?, _ query: TranscriptCommand.VoteKind, call: Int
  ) {
    let request = VoteRequest(vote: vote, lastLogID: last)
    let sender = Sender(node: vote.leader.node, cluster: TranscriptSettings.cluster)
    let requestID = self.register(for: call, .byHand, on: id)
    switch query {
    case .vote: self.step(id, .voteRequested(request, from: sender, requestID))
    case .preVote: self.step(id, .preVoteRequested(request, from: sender, requestID))
    }
  }

  func deliver(_ append: TranscriptCommand.InjectedAppend, call: Int) {
    let node = self.node(append.to)
    var entries: [SimulatedEntry] = []
    for logID in append.entries {
      guard let entry = self.entry(logID) else {
        return self.onResponse(call, "nobody holds \(logID); only entries that exist can be sent")
      }
      entries.append(entry.form(for: self.world.plan.role(of: append.to)))
    }
    let header = AppendHeader(
      vote: append.vote, previous: append.previous, committed: append.committed,
      promise: 100 * milliseconds, session: 0)
    node.incoming = entries[...]
    self.step(
      append.to,
      .appendReceived(
        header, self.world.runs(of: entries[...]),
        from: Sender(node: append.vote.leader.node, cluster: TranscriptSettings.cluster),
        self.register(for: call, .byHand, on: append.to)))
    node.incoming = []
  }

  /// The entry at this position, from whichever log holds it.
  private func entry(_ logID: LogID) -> SimulatedEntry? {
    self.world.nodes.lazy.compactMap { $0.disk.readable.log.entry(at: logID.index) }
      .first { $0.logID == logID }
  }

  // MARK: Network

  func setCut(_ isCut: Bool, from: NodeID, to: NodeID) {
    self.world.network.setCut(isCut, from: from, to: to)
  }

  func addRule(
    _ verdict: MessageVerdict, of kind: MessageKind?, from: NodeID, to: NodeID,
    _ duration: RuleDuration, after passing: Int
  ) {
    self.world.rules.add(verdict, of: kind, from: from, to: to, duration, after: passing)
  }

  func release() {
    for packet in self.world.rules.release() { self.world.scheduleDelivery(packet) }
  }

  // MARK: Nodes

  func elect(_ id: NodeID) { self.step(id, .electionRequested) }
  func buildSnapshot(_ id: NodeID) { self.step(id, .snapshotRequested) }

  func crash(_ id: NodeID) {
    self.abandonRequests(to: id)
    self.world.losePower(self.node(id), .noWrite)
  }

  func stop(_ id: NodeID) {
    self.abandonRequests(to: id)
    self.world.losePower(self.node(id), .allWrites)
  }

  /// Whoever asked a node that goes down never learns what became of it.
  private func abandonRequests(to id: NodeID) {
    for (requestID, call) in self.asked.sorted(by: { $0.value < $1.value })
    where self.calls[call] == nil && self.node(id).pendingRequest(requestID) != nil {
      self.asked[requestID] = nil
      self.onResponse(call, CallText.unknown)
    }
  }

  func start(_ id: NodeID) {
    self.attempt { () throws(Finding) in try self.world.start(self.node(id)) }
  }

  func wipe(_ id: NodeID) {
    self.node(id).loseDisk(for: self.world.nextIncarnation())
    self.world.checkers?.lostDisk(id)
  }

  func pause(_ id: NodeID, for nanoseconds: Int64) {
    self.node(id).pausedUntil = self.world.now + nanoseconds
  }

  func jumpClock(of id: NodeID, by nanoseconds: Int64) {
    let node = self.node(id)
    node.clock.jump(by: nanoseconds)
    node.timer = nil
    self.world.setTimer(node)
  }

  func stall(_ id: NodeID) { self.node(id).stalledUntil = .max }

  func resume(_ id: NodeID) {
    let node = self.node(id)
    node.stalledUntil = self.world.now
    if node.isUp, node.isFlushing {
      self.world.eventQueue.add(.flush(node.id, run: node.run), at: self.world.now)
    }
  }

  func failDisk(_ id: NodeID) { self.node(id).failsNextFlush = true }
}
