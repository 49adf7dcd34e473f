import RaftCollections
import RaftEngine

/// Disks that are lost, and operators who bring their nodes back.
extension World {
  /// The node loses its disk and comes back under its old number with an empty one, unless that
  /// would be one loss too many.
  func wipe(_ node: SimulatedNode) {
    guard self.canLoseDisk(node) else { return }
    self.crash(node)
    self.coverage.wipes += 1
    node.loseDisk(for: self.nextIncarnation())
    self.checkers?.lostDisk(node.id)
    self.recorder?.lostDisk(node)
    self.trace(.fault, node, "loses its disk; its data is \(node.incarnation) now")
  }

  /// Whether the cluster can go on without this disk, as the end of a run demands.
  ///
  /// While a change is under way, the one who wrote it may be needed to settle it, and a learner
  /// may be about to get a vote. Nodes that lack the last committed membership may know anything.
  private func canLoseDisk(_ lost: SimulatedNode) -> Bool {
    guard lost.disk.durable.log.last != nil, !self.isMembershipUnderWay,
      let newest = self.history.entries.last(where: { $0.membership >= 0 })?.logID
    else { return false }
    return self.nodes.allSatisfy { node in
      let states = [node.engine.membership, node.disk.recovered(self.memberships).membership]
      return states.allSatisfy { state in
        guard let logID = state.effective.logID, let membership = state.effective.membership else {
          return true
        }
        // A second bootstrap and empty disks are a new cluster, whatever the protocol.
        if logID.index == 0, logID != self.history.entries.first?.logID { return false }
        if logID < newest { return true }
        return state.isEffectiveCommitted && !membership.isJoint
          && node.engine.lead?.isChanging != true
          && !membership.members.contains(where: \.isPromotedWhenCaughtUp)
          && self.survives(membership, without: lost)
      }
    }
  }

  /// Whether a message that has not arrived carries a membership: its writer may have forgotten it.
  private var isMembershipUnderWay: Bool {
    self.network.waiting.contains(where: \.hasMembership)
      || self.eventQueue.contains(where: {
        if case .delivered(let packet) = $0 { packet.hasMembership } else { false }
      })
  }

  /// Whether operators may want this: they know which disks they lost, and give no vote to those.
  func isSensible(_ change: MembershipChange, for node: SimulatedNode) -> Bool {
    guard let effective = node.engine.effective else { return true }
    // A change that waits for the joint membership to be left begins where that leads.
    let current = effective.isJoint ? effective.leavingJoint() : effective
    guard let next = try? current.applying(change, retainingRemoved: false) else { return true }
    return next.configurations.allSatisfy { voters in
      let kept = voters.filter { id in
        next.member(id)?.incarnation ?? self.node(id).incarnation == self.node(id).incarnation
      }
      return 2 * kept.count > voters.count
    }
  }

  private func survives(_ membership: Membership, without lost: SimulatedNode) -> Bool {
    membership.configurations.allSatisfy { voters in
      guard voters.contains(lost.id) else { return true }
      // A witness is no copy: what a lost replica held must be held by another one, which can be
      // elected without the witnesses that have heard of more.
      let kept = voters.filter { id in
        id != lost.id && membership.member(id)?.incarnation == self.node(id).incarnation
          && self.plan.role(of: id) == .replica
      }
      return 2 * kept.count > voters.count
    }
  }

  /// Founds a cluster of three without its second voter, in half of the runs that allow it; returns
  /// whether it did.
  func startLateFounder() throws(Finding) -> Bool {
    var random = Random(seed: self.scenario.seed.byteSwapped)
    guard self.plan.voterCount == 3,
      self.nodes.prefix(3).allSatisfy({ self.plan.role(of: $0.id) == .replica }),
      self.scenario.profile.weights.contains(where: { $0.fault == .wipe }), random.isHeads()
    else { return false }
    self.isolate(self.nodes[1], bridge: nil)
    try self.found(by: self.nodes[0])
    self.undisturbedUntil = .max
    let sequence = FaultSequence.LateFounder(
      awaitsNames: random.isHeads(), deadline: 3000 * milliseconds)
    self.schedule(.lateFounder(sequence), in: milliseconds)
    return true
  }

  func advance(_ old: FaultSequence.LateFounder) {
    var sequence = old
    let (first, late, stale) = (self.nodes[0], self.nodes[1], self.nodes[2])
    guard self.now < sequence.deadline else {
      self.liftFaults()
      return self.endQuietPeriod()
    }
    switch sequence.act {
    case .absence:
      guard let known = stale.engine.membership.committed.logID,
        known.index > 0 || !sequence.awaitsNames
      else { break }
      self.liftFaults()
      self.isolate(stale, bridge: nil)
      sequence.act = .presence
    case .presence:
      guard late.engine.committed.isAfter(stale.engine.log.last), self.canLoseDisk(late) else {
        break
      }
      self.wipe(late)
      self.liftFaults()
      self.isolate(first, bridge: nil)
      (sequence.act, sequence.deadline) = (.loss, self.now + 1500 * milliseconds)
    case .loss: break
    }
    self.schedule(.lateFounder(sequence), in: 10 * milliseconds)
  }

  /// An operator brings a member back that lost its disk, or brings in a new one: marked, so that
  /// the leader makes it a voter when it has caught up.
  func rebuild(_ node: SimulatedNode, by leader: SimulatedNode) throws(Finding) {
    guard leader.isUp, leader.pausedUntil <= self.now, let membership = leader.engine.effective
    else { return }
    var member = self.plan.member(node.id)
    member.isPromotedWhenCaughtUp = true
    var change = MembershipChange.addLearners([member])
    if let lead = leader.engine.lead,
      let id = lead.progress.first(where: { $0.replacedBy != nil })?.id
    {
      member = self.plan.member(id)
      member.isPromotedWhenCaughtUp = true
      change =
        membership.isVoter(id)
        ? .batch([.removeVoters([id]), .removeMembers([id])])
        : .batch([.removeMembers([id]), .addLearners([member])])
    }
    try self.requestChange(change, of: leader)
  }
}
