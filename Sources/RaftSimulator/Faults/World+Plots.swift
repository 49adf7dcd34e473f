import RaftCollections
import RaftEngine

extension World {
  func advance(with sequence: FaultSequence) throws(Finding) {
    guard self.phase == .chaos else { return }
    switch sequence {
    case .respite(let sequence): try self.advance(sequence)
    case .returning(let sequence): try self.advance(sequence)
    case .diverging(let sequence): self.advance(sequence)
    case .deaf(let sequence): try self.advance(sequence)
    case .handingOn(let sequence): try self.advance(sequence)
    case .lateFounder(let sequence): self.advance(sequence)
    case .founding(let sequence): try self.advance(sequence)
    }
  }

  func schedule(_ sequence: FaultSequence, in duration: Int64) {
    self.eventQueue.add(.faultSequence(sequence), at: self.now + duration)
  }

  /// The node that leads under this leadership, if it still does so and can act.
  private func activeLeader(_ leader: LeaderID) -> SimulatedNode? {
    let node = self.node(leader.node)
    guard node.leads, node.engine.vote.leader == leader, node.pausedUntil <= self.now else {
      return nil
    }
    return node
  }

  // MARK: Two founders

  /// Founds the cluster twice, in half of the runs that allow it; returns whether it did.
  ///
  /// The choice has a generator of its own, so that it changes no other run.
  func startContestedFounding() throws(Finding) -> Bool {
    var random = Random(seed: self.scenario.seed.byteSwapped)
    guard self.plan.voterCount >= 5, self.plan.role(of: self.nodes[1].id) == .replica,
      !self.scenario.profile.weights.isEmpty, random.isHeads()
    else { return false }
    let (loser, voter) = (self.nodes[1], self.nodes[2])
    self.isolate(loser, bridge: voter.id)
    self.isolate(voter, bridge: loser.id)
    try self.found(by: self.nodes[0])
    try self.found(by: loser)
    self.undisturbedUntil = .max
    let sequence = FaultSequence.ContestedFounding(voter: voter.id, deadline: 1000 * milliseconds)
    self.schedule(.founding(sequence), in: 2 * milliseconds)
    return true
  }

  private func advance(_ old: FaultSequence.ContestedFounding) throws(Finding) {
    var sequence = old
    let voter = self.node(sequence.voter)
    switch sequence.act {
    case .election:
      guard self.nodes[0].leads || self.now >= sequence.deadline else { break }
      self.liftFaults()
      (sequence.act, sequence.deadline) = (.catchUp, self.now + 15_000 * milliseconds)
    case .catchUp:
      guard voter.engine.log.last == nil else { return self.endQuietPeriod() }
      guard self.now < sequence.deadline else {
        throw Finding(.liveness, "follows nobody since the first election: \(voter.summary)")
      }
    }
    self.schedule(.founding(sequence), in: 2 * milliseconds)
  }

  // MARK: A respite

  /// Ends all faults and makes every node a voter again; then one fault sequence runs alone.
  func startQuietPeriod() {
    guard self.now >= self.undisturbedUntil + 20_000 * milliseconds else { return }
    self.liftFaults()
    self.trace(.fault, "a respite begins", mark: .troublesEnd)
    self.undisturbedUntil = self.now + 6000 * milliseconds
    self.schedule(.respite(.init()), in: 1000 * milliseconds)
  }

  private func advance(_ sequence: FaultSequence.QuietPeriod) throws(Finding) {
    switch sequence.act {
    case .gathering:
      if let leader = self.drawLeader(), let membership = leader.engine.effective {
        let missing = self.nodes.map(\.id).filter { !membership.isVoter($0) }
        let added = MembershipChange.addLearners(missing.map(self.plan.member))
        try self.change(.batch([added, .addVoters(missing)]), by: leader)
      }
      self.schedule(
        .respite(.init(act: .prologue)), in: self.random.duration(upTo: 2000 * milliseconds))
    case .prologue:
      try self.inject(self.random.pick([.returningMember, .deafLeader]))
    }
  }

  /// A fault sequence is over: faults come again.
  func endQuietPeriod() { self.undisturbedUntil = min(self.undisturbedUntil, self.now) }

  // MARK: A member that returns

  func startReturningMember() throws(Finding) {
    guard let leader = self.drawLeader(), leader.engine.hasQuorumContact,
      leader.engine.membership.isEffectiveCommitted, let membership = leader.engine.effective
    else { return }
    let peers = membership.members.map(\.id).filter { id in
      id != leader.id && (!membership.isVoter(id) || membership.voters.count > 2)
    }
    guard !peers.isEmpty else { return }
    let peer = self.random.pick(peers)
    let sequence = FaultSequence.ReturningMember(
      leader: leader.engine.vote.leader, peer: peer, losesDisk: self.random.happens(perMille: 800),
      deadline: self.now + 3000 * milliseconds)
    self.network.hold(from: peer, to: leader.id)
    self.trace(.fault, leader, "the responses of n\(peer) are held back")
    self.schedule(.returning(sequence), in: self.random.duration(upTo: 100 * milliseconds))
  }

  private func advance(_ old: FaultSequence.ReturningMember) throws(Finding) {
    var sequence = old
    guard let leader = self.activeLeader(sequence.leader), self.now < sequence.deadline else {
      self.endQuietPeriod()
      return self.release(from: sequence.peer, to: sequence.leader.node)
    }
    let state = leader.engine.membership
    switch sequence.act {
    case .removal:
      try self.change(
        .batch([.removeVoters([sequence.peer]), .removeMembers([sequence.peer])]), by: leader)
      sequence.act = .addition
    case .addition:
      guard state.isEffectiveCommitted, let membership = state.effective.membership,
        membership.member(sequence.peer) == nil
      else { break }
      if sequence.losesDisk {
        guard self.isForgotten(self.node(sequence.peer)) else { break }
        self.empty(self.node(sequence.peer))
      }
      let added = MembershipChange.addLearners([self.plan.member(sequence.peer)])
      try self.change(
        self.random.isHeads() ? added : .batch([added, .addVoters([sequence.peer])]), by: leader)
      sequence.act = .arrival
    case .arrival:
      guard state.effective.membership?.member(sequence.peer) != nil else { break }
      self.trace(.fault, leader, "the responses of n\(sequence.peer) arrive")
      self.endQuietPeriod()
      return self.release(from: sequence.peer, to: leader.id)
    }
    self.schedule(.returning(sequence), in: 10 * milliseconds)
  }

  private func change(_ change: MembershipChange, by node: SimulatedNode) throws(Finding) {
    guard self.isSensible(change, for: node) else { return }
    try self.requestChange(change, of: node)
  }

  /// Whether nobody can count on what this node has said: every other node knows durably a
  /// membership without it, or knows nothing at all.
  private func isForgotten(_ node: SimulatedNode) -> Bool {
    guard let last = self.history.entries.last(where: { $0.membership >= 0 }),
      self.memberships[Int(last.membership)].member(node.id) == nil
    else { return false }
    return self.nodes.allSatisfy { other in
      other.id == node.id || other.disk.readable.log.last == nil && other.disk.snapshot == nil
        || other.disk.holdsDurably(last.logID) && other.engine.effective?.member(node.id) == nil
    }
  }

  /// The operator gives a server that is no member an empty disk.
  private func empty(_ node: SimulatedNode) {
    self.crash(node, restAtMost: 20 * milliseconds)
    self.coverage.disksEmptied += 1
    node.loseDisk(for: self.nextIncarnation())
    self.checkers?.lostDisk(node.id)
    self.recorder?.lostDisk(node)
    self.trace(.fault, node, "gets an empty disk; its data is \(node.incarnation) now")
  }

  // MARK: A tail that diverges

  func startDivergingTail() {
    guard self.nodes.count > 2, let leader = self.drawLeader(), leader.engine.hasQuorumContact,
      let membership = leader.engine.effective
    else { return }
    let others = self.nodes.filter { $0.id != leader.id && membership.member($0.id) != nil }
    guard !others.isEmpty else { return }
    let node = self.random.happens(perMille: 600) ? leader : self.random.pick(others)
    for other in others where other.id != node.id {
      self.network.holdEntries(from: leader.id, to: other.id)
    }
    self.trace(.fault, leader, "its entries reach nobody but n\(node.id)")
    if self.random.isHeads() { self.stall(node) }
    let sequence = FaultSequence.DivergingTail(
      leader: leader.engine.vote.leader, node: node.id, deadline: self.now + 3000 * milliseconds)
    self.schedule(
      .diverging(sequence), in: 10 * milliseconds + self.random.duration(upTo: 150 * milliseconds))
  }

  private func advance(_ old: FaultSequence.DivergingTail) {
    var sequence = old
    let node = self.node(sequence.node)
    let successor = self.nodes.first {
      $0.leads && $0.engine.vote.leader > sequence.leader && $0.engine.hasQuorumContact
    }
    switch sequence.act {
    case .parting:
      self.isolate(self.node(sequence.leader.node), bridge: nil)
      if node.id != sequence.leader.node { self.isolate(node, bridge: nil) }
      sequence.act = .reunion
      self.schedule(.diverging(sequence), in: 100 * milliseconds)
    case .reunion:
      let last = node.engine.log.last?.index
      if let successor, successor.engine.committed.nextIndex > last.nextIndex {
        sequence.act = .halting(turns: 8)
        self.halt(sequence, successor)
      } else if self.now < sequence.deadline {
        self.schedule(.diverging(sequence), in: 20 * milliseconds)
        return
      }
      for other in self.nodes { self.release(from: sequence.leader.node, to: other.id) }
      self.network.heal()
      self.trace(.fault, "all links carry messages again", mark: .linksCut([]))
    case .halting(let turns):
      guard let successor, turns > 0 else {
        for other in self.nodes { self.release(from: other.id, to: node.id) }
        return
      }
      sequence.act = .halting(turns: turns - 1)
      self.halt(sequence, successor)
    }
  }

  /// Entries wait or pass, in turns.
  private func halt(_ sequence: FaultSequence.DivergingTail, _ leader: SimulatedNode) {
    guard case .halting(let turns) = sequence.act else { return }
    if turns % 2 == 0 {
      self.network.holdEntries(from: leader.id, to: sequence.node)
    } else {
      self.release(from: leader.id, to: sequence.node)
    }
    let most = (turns % 2 == 0 ? 120 : 30) * milliseconds
    self.schedule(.diverging(sequence), in: self.random.duration(upTo: most))
  }

  // MARK: A leader that is deaf

  func startStaleLeader() throws(Finding) {
    guard let leader = self.drawLeader(), leader.pausedUntil <= self.now,
      leader.engine.hasQuorumContact, let voters = leader.engine.effective?.voters, voters.count > 2
    else { return }
    for other in self.nodes where other.id != leader.id {
      self.network.hold(from: other.id, to: leader.id)
    }
    self.trace(.fault, leader, "the responses that it waits for are held back")
    let sequence = FaultSequence.StaleLeader(leader: leader.engine.vote.leader)
    self.schedule(.deaf(sequence), in: self.random.duration(upTo: 100 * milliseconds))
    // The responses to the round that this one sends will be among those that arrive late.
    if self.random.isHeads() { try self.askRead(of: leader, Self.askingEveryone) }
  }

  private func advance(_ old: FaultSequence.StaleLeader) throws(Finding) {
    var sequence = old
    let leader = self.node(sequence.leader.node)
    switch sequence.act {
    case .stop:
      guard let leader = self.activeLeader(sequence.leader) else { break }
      leader.pausedUntil = self.now + 2000 * milliseconds
      self.coverage.pauses += 1
      self.trace(.fault, leader, "is paused", mark: .paused(until: leader.pausedUntil))
      sequence.act = .preVote
      return self.schedule(.deaf(sequence), in: 100 * milliseconds)
    case .preVote:
      guard leader.leads, leader.engine.vote.leader == sequence.leader,
        leader.pausedUntil > self.now + 100 * milliseconds
      else { break }
      let isReplaced = self.nodes.contains {
        $0.leads && $0.engine.vote.leader > sequence.leader && $0.engine.hasQuorumContact
      }
      guard isReplaced,
        self.acknowledged.nextIndex > leader.engine.committed.map(\.index).nextIndex
      else { return self.schedule(.deaf(sequence), in: 50 * milliseconds) }
      // The read is its first input when it resumes, before its own timer.
      leader.pausedUntil = self.now
      self.trace(.fault, leader, "goes on, and is asked", mark: .paused(until: self.now))
      try self.askRead(of: leader, Self.askingEveryone)
    }
    self.endQuietPeriod()
    for other in self.nodes { self.release(from: other.id, to: leader.id) }
  }

  /// A read for which no lease will do.
  private static let askingEveryone = ReadOptions(
    ageMax: nil, requestsQuorum: true, timeout: 300 * milliseconds)

  // MARK: A leadership that is handed on

  /// The leader was just asked to hand over to the successor.
  func startChainedTransfer(from leader: SimulatedNode, to successor: NodeID) {
    guard leader.leads, let membership = leader.engine.effective, membership.isVoter(successor)
    else { return }
    var others = membership.voters.filter { $0 != leader.id && $0 != successor }
    guard others.count > 1 else { return }
    self.random.shuffle(&others)
    self.network.hold(from: successor, to: others[0])
    self.trace(.fault, self.node(successor), "its messages to n\(others[0]) are held back")
    let sequence = FaultSequence.ChainedTransfer(
      leader: leader.engine.vote.leader, successor: successor, next: others[1], voter: others[0],
      deadline: self.now + 500 * milliseconds)
    self.schedule(.handingOn(sequence), in: 2 * milliseconds)
  }

  private func advance(_ old: FaultSequence.ChainedTransfer) throws(Finding) {
    var sequence = old
    let node = self.node(sequence.successor)
    guard sequence.act == .election, self.now < sequence.deadline else {
      return self.release(from: sequence.successor, to: sequence.voter)
    }
    guard node.leads, node.engine.vote.leader > sequence.leader, node.pausedUntil <= self.now else {
      return self.schedule(.handingOn(sequence), in: 2 * milliseconds)
    }
    self.trace(.fault, node, "shall hand on to n\(sequence.next)")
    try self.step(
      node, .transferWanted(to: sequence.next, within: nil, self.register(.handover, on: node)))
    sequence.act = .arrival
    self.schedule(.handingOn(sequence), in: 100 * milliseconds)
  }
}
