package import Raft

extension Metrics {
  /// Why this replica does not add to its group's redundancy; `nil` if it does, or stays a learner.
  ///
  /// It is judged by its log alone, and does not know whether it still has a leader.
  package func notCurrentReason(as incarnation: Incarnation, mustVote: Bool = false) -> String? {
    guard let membership = self.effectiveMembership.membership, self.removedAt == nil,
      let member = membership.member(self.id),
      membership.acceptsIncarnation(incarnation, as: self.id)
    else { return "is not a member of a cluster" }
    // Until its promotion is committed, the former voters alone must form a majority.
    let committed = self.committedMembership.membership
    let votes =
      committed?.configurations[0].contains(self.id) == true
      && committed?.acceptsIncarnation(incarnation, as: self.id) == true
      && (committed?.incarnation(of: self.id) != nil || committed?.isPartlyNamed == false)
    let shallVote = mustVote || member.isPromotedWhenCaughtUp || membership.isVoter(self.id)
    guard votes || !shallVote, self.flushed.logID.nextIndex >= self.dueIndex ?? 0 else {
      return "is catching up"
    }
    return nil
  }

  /// Whether the machine has applied what was committed some seconds ago.
  package var isCurrent: Bool { self.dueIndex.map { self.applied.nextIndex >= $0 } ?? false }

  /// On a leader: whether it knows no reason why the peer could not help to commit the next entry.
  package func isCurrent(_ peer: Replication) -> Bool {
    peer.trouble == nil && self.holdsLog(peer)
  }

  fileprivate func holdsLog(_ peer: Replication) -> Bool {
    guard let due = self.dueIndex, peer.replacedBy == nil, !peer.isPaused else { return false }
    return peer.phase != .sendingSnapshot && peer.matched.nextIndex >= due
  }
}

/// Decides whether a set of servers is a working majority; callers supply the evidence.
package struct Redundancy: Sendable {
  /// The sets of voters, of each of which a decision may need a majority.
  private let configurations: [[NodeID]]
  /// The members that work.
  let current: [NodeID]

  /// Judges sets of voters, such as the two of a joint membership.
  package init(ofEach configurations: [[NodeID]], where isWorking: (NodeID) -> Bool) {
    (self.configurations, self.current) = (
      configurations, configurations.joined().filter(isWorking)
    )
  }

  package init(of voters: [NodeID], where isWorking: (NodeID) -> Bool) {
    self.init(ofEach: [voters], where: isWorking)
  }

  /// Judges a leader's committed and effective membership by the members that respond, are current,
  /// and have room for writes.
  ///
  /// It is `nil` unless the node leads with quorum contact.
  package init?<Machine>(of node: RaftNode<Machine>) {
    let (metrics, now) = (node.metrics, node.now)
    guard metrics.state == .leader, metrics.hasQuorumContact else { return nil }
    self.configurations = [metrics.committedMembership, metrics.effectiveMembership]
      .compactMap(\.membership).flatMap(\.configurations)
    let (hosting, limit) = (node.hosting, node.configuration.electionTimeoutMax.nanoseconds)
    let present = hosting?.host.present
    let peers = metrics.replication.filter { peer in
      guard present?.contains(peer.id) != false, !node.disk.isLow(at: peer.id) else { return false }
      // A quiescent leader has no recent responses, but its host monitors the other servers.
      guard hosting?.isQuiescent != true else { return metrics.holdsLog(peer) }
      let age = peer.acknowledgedAt.map { max(now, $0).nanoseconds - $0.nanoseconds }
      return metrics.isCurrent(peer) && (hosting != nil || age ?? .max < limit)
    }
    let isFit = metrics.problems.withholding(.readiness) == nil && !node.disk.isLow
    self.current = peers.map(\.id) + (isFit ? [metrics.id] : [])
  }

  /// The working voters beyond a majority; negative if there is none.
  private var spareCount: Int {
    self.configurations.map { $0.count(where: self.current.contains) - ($0.count / 2 + 1) }.min()
      ?? 0
  }

  /// How many more voters may fail before the group stops.
  package var failuresTolerated: Int { max(0, self.spareCount) }

  /// Whether the group works, even after so many further failures.
  package func works(margin: Int = 0) -> Bool { self.spareCount >= margin }

  /// Whether the group would work with these servers alone.
  package func works(on servers: [NodeID]) -> Bool {
    Redundancy(ofEach: self.configurations) { servers.contains($0) && self.current.contains($0) }
      .works()
  }
}

extension RaftNode {
  /// Why this node, on a server of its own, cannot serve or does not add to the redundancy.
  ///
  /// - Parameters:
  ///   - formation: Knows the causes that lie outside the node.
  ///   - needsLeader: Whether a member without a leader is unready.
  package func notReadyReason(_ formation: Formation<Machine>?, needsLeader: Bool = true)
    async -> String?
  {
    let standing = await self.standing
    let metrics = standing.metrics
    if let problem = metrics.problems.withholding(.readiness) {
      // The formation may know why the server is neither added nor refilled.
      let isWaiting = problem.kind == .removed || problem.kind == .rolledBack
      return (isWaiting ? formation?.waitReason : nil) ?? problem.description
    }
    guard let identity = self.identity else {
      return self.repairObstacle ?? "the server is starting"
    }
    let membership = metrics.effectiveMembership.membership
    let isMember = membership?.isMember(metrics.id) == true && metrics.removedAt == nil
    if isMember, needsLeader, !standing.hasLeaderContact {
      let unnamed = membership?.voters.filter { membership?.incarnation(of: $0) == nil } ?? []
      let hint =
        "; the voters \(unnamed) count only once a leader has reached them: start the others"
      return formation?.waitReason ?? "the server has no contact with a leader"
        + (membership?.isPartlyNamed == true ? hint : "")
    }
    if let shortfall = metrics.notCurrentReason(as: identity.incarnation) {
      return formation?.waitReason ?? "the server \(shortfall)"
    }
    guard !metrics.isCurrent, standing.hasLeaderContact else { return nil }
    // All replicas need long for a large change, and few entries follow it meanwhile.
    let isBusy =
      metrics.hasCaughtUp && metrics.applied.nextIndex + 1024 >= metrics.lastLogID.nextIndex
      && (self.durableStore as? any SleepingStore)?.isBusy == true
    return isBusy ? nil : metrics.problems[.diskFull]?.description ?? "the server is catching up"
  }

  /// Whether the machine has the cluster's state, if perhaps an old one, and not its initial state
  /// or a part of what it is being filled with.
  package var hasClusterState: Bool {
    let metrics = self.metrics
    return metrics.hasCaughtUp || self.identity?.wasMember == true && metrics.applied != nil
  }
}
