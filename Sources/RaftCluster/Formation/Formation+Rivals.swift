import Raft
import RaftConcurrency

// A server that has lost its disk may bootstrap a second cluster before its first one reaches it, and
// servers that an unsafe recovery has given up may return.
extension Formation {
  /// Whether another cluster counts on another disk of this server, which would have joined it.
  func isRival(_ other: DiscoveryMessage, of own: DiscoveryMessage) -> Bool {
    // Without peers, only the members show which servers this one is meant to work with.
    let isAmongThem =
      !own.peers.isEmpty
      || self.identity.address != nil
        && Set(own.addresses ?? []).isSubset(of: other.addresses ?? [])
    return other.cluster != own.cluster && other.recipient?.incarnation != nil && isAmongThem
      && other.voters.contains(own.member.id) && other.recipient?.id == own.member.id
      && own.objection(to: other) == nil
  }

  /// Takes this member out of service if the message comes from a rival that works.
  ///
  /// One without a leader does not count, or a single old disk could stop a healthy cluster. Nor does
  /// one that an unsafe recovery left behind, or one that names this very disk and so never had it.
  func checkClaim(_ other: DiscoveryMessage, against own: DiscoveryMessage) {
    guard let cluster = other.cluster, other.leader != nil, own.hasLog, !own.isJoining,
      self.isRival(other, of: own), !own.hasLeftBehind(other),
      other.recipient?.incarnation != own.member.incarnation,
      self.node.problems[.rivalCluster] == nil
    else { return }
    let text =
      "two clusters: that of \(other.member) had a leader, and counts on another disk of this "
      + "server: empty the directories of this cluster to join that one, or remove this server "
      + "from its members and peers"
    let addresses = other.addresses ?? [other.member.address]
    self.node.report(
      ReplicaProblem(.rivalCluster, text, evidence: .rival(cluster: cluster, addresses: addresses)))
  }

  /// Keeps a cluster that was down as a whole from starting again beside its recovered successor.
  ///
  /// One that works goes on, also through rolling restarts, since the recovery may have been a mistake.
  /// Only the response at a member's address counts, since a copy can be recovered anywhere.
  func checkRecovery(_ other: DiscoveryMessage, at address: String, against own: DiscoveryMessage) {
    guard let cluster = other.cluster else { return }
    let problem = self.node.problems[.rivalCluster]
    // A member of an earlier release cannot tell.
    if cluster == own.cluster, other.hasSeenWork != false {
      self.state.withLock { $0.hasSeenWork = true }
      guard case .rival(let rival, _)? = problem?.evidence, cluster.admits(rival) else { return }
      self.node.resolve(.rivalCluster)
    } else if other.hasLeftBehind(own), problem == nil, !self.state.withLock({ $0.hasSeenWork }) {
      let addresses = Set([address] + (other.addresses ?? [])).sorted()
      self.node.report(
        ReplicaProblem(
          .rivalCluster, WaitReason.leftBehind(by: other.member).text,
          evidence: .rival(cluster: cluster, addresses: addresses)))
    }
  }

  /// Ends the problem of a rival when that has given up this server, or has lost its own servers.
  ///
  /// All must have other data, or most of them that of this cluster.
  /// Its silence proves nothing, since it may only be down or cut off.
  func watchRival() async {
    while await self.node.watch(\.reportedProblems).contains(where: { $0[.rivalCluster] != nil }),
      self.node.metrics.failure == nil
    {
      await self.node.clock.sleep(for: .seconds(1))
      guard var problem = self.node.problems[.rivalCluster],
        case .rival(let cluster, let addresses)? = problem.evidence
      else { continue }
      // The message of an empty server makes no claim on the others.
      let own = self.member
      let messages = await self.probePeers(addresses, DiscoveryMessage(member: own, peers: []))
        .compactMap { try? $0.result.get() }
      let ownCluster = self.node.metrics.cluster
      // A successor needs no claim, and its members may still have the old data.
      let isSuccessor = ownCluster?.admits(cluster) == true
      let rivals = messages.filter {
        $0.cluster?.high == cluster.high && $0.cluster?.low == cluster.low
          && $0.cluster != ownCluster
      }
      // Only a server of the rival can tell its learners apart.
      let ownCount = messages.count { message in
        message.cluster == ownCluster && rivals.allSatisfy { $0.voters.contains(message.member.id) }
      }
      if let leader = rivals.first(where: { $0.leader?.id == $0.member.id }) {
        problem.evidence = .rival(cluster: cluster, addresses: leader.addresses ?? addresses)
        // A member may have ended the problem meanwhile.
        guard self.node.problems[.rivalCluster] != nil else { continue }
        // A cluster may remove a silent voter by itself, but only an operator changes its peers.
        let isClaimed =
          leader.recipient != nil || leader.peers.contains(own.address.lowercased())
          || isSuccessor
        if isClaimed { self.node.report(problem) } else { self.node.resolve(.rivalCluster) }
      } else if rivals.isEmpty && messages.count == addresses.count
        || !isSuccessor && 2 * ownCount > addresses.count
      {
        self.node.resolve(.rivalCluster)
      }
    }
  }
}
