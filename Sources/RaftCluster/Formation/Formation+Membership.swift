package import Raft
import RaftConcurrency

// What a server does while it is a member.
extension Formation {
  /// Finds out whether the majority is lost, or another server or cluster has taken this one's
  /// place.
  func watch(_ metrics: Metrics) async {
    guard let own = await self.discoveryMessage(),
      let membership = metrics.effectiveMembership.membership
    else { return }
    var lost: [NodeID]?
    var waitReason = self.claims.first { !metrics.isHeld && self.isRival($0, of: own) }
      .map { WaitReason.foreignCluster($0.member) }
    if own.leader == nil, !metrics.isHeld {
      let voters = membership.members.filter { membership.isVoter($0.id) && $0.id != metrics.id }
      let messages = await self.probePeers(voters.map(\.address), own)
        .compactMap { try? $0.result.get() }
      // A successor that votes already shows only that this server's membership is out of date.
      let replaced = messages.filter { $0.cluster != own.cluster || $0.isJoining || !$0.hasLog }
        .map(\.member).filter { !membership.acceptsIncarnation($0.incarnation, as: $0.id) }.map(
          \.id)
      if !membership.isQuorum(where: { !replaced.contains($0) }) { lost = replaced }
      if let recovered = messages.first(where: { $0.hasLeftBehind(own) }) {
        waitReason = .leftBehind(by: recovered.member)
      }
      let leader = messages.first { $0.cluster == own.cluster && $0.leader?.id == $0.member.id }
      if let named = leader?.recipient,
        named.incarnation ?? own.member.incarnation != own.member.incarnation
      {
        // Rejoin as after a lost disk, unless a server at another address has taken over the ID.
        let isOwn = named.address == own.member.address && !metrics.hasCaughtUp
        if isOwn { self.state.withLock { $0.isSuperseded = true } } else { waitReason = .removed }
      }
      await self.returnIfTakenForDead(own, messages)
    }
    self.state.withLock { $0.lostMajority = lost }
    self.report(waitReason ?? lost.map(WaitReason.majority))
  }

  /// Sends discovery messages to members that may have lost their disks; to all without a leader.
  ///
  /// If all of their own peers are empty too, nothing else keeps them from a second bootstrap. A
  /// member that is held learns from the discovery message that its cluster reaches it.
  func announce() async {
    let pending = Guarded<[NodeID: Instant]>([:])
    // The members whose last response came from a recovered cluster, while this one had no leader.
    let recovered = Guarded<[NodeID: Member]>([:])
    var reported: Member?
    await withDiscardingTaskGroup { group in
      while !Task.isCancelled {
        let (metrics, now) = (self.node.metrics, self.node.clock.now())
        let members = await self.absentMembers(in: metrics)
        let first = recovered.withLock { found in members.compactMap { found[$0.id] }.first }
        // With peers, ``watch(_:)`` finds this too.
        if self.identity.peers.isEmpty, exchange(&reported, with: first) != first {
          self.report(first.map(WaitReason.leftBehind))
        }
        pending.withLock { $0 = $0.filter { now < $0.value } }
        if !members.isEmpty, let own = await self.discoveryMessage() {
          for member in members where pending.withLock({ $0[member.id] == nil }) {
            // A server that does not respond gets fewer discovery messages, and does not delay the
            // others.
            pending.withLock { $0[member.id] = now + .milliseconds(500) }
            group.addTask {
              var message = own
              message.recipient = member
              let response = try? await self.probePeers([member.address], message)[0].result.get()
              if let response { self.checkRecovery(response, at: member.address, against: own) }
              let isRecovered = own.leader == nil && response?.hasLeftBehind(own) == true
              recovered.withLock { $0[member.id] = isRecovered ? response?.member : nil }
              pending.withLock { $0[member.id] = nil }
            }
          }
        }
        await self.node.clock.sleep(for: Self.pause)
      }
    }
  }

  private func absentMembers(in metrics: Metrics) async -> [Member] {
    let members = (metrics.effectiveMembership.membership?.members ?? []).map(self.identity.located)
    // Another address than its own may lead to this server, for example a published port.
    let isPublished = members.contains { $0.id == metrics.id && $0.address != self.member.address }
    let others = members.filter { $0.id != metrics.id || metrics.isHeld && isPublished }
    guard !others.isEmpty, metrics.isHeld || self.membershipStatus(in: metrics) == .member else {
      return []
    }
    guard await self.node.hasLeaderContact else { return others }
    self.state.withLock { $0.hasSeenWork = true }
    let faulty = metrics.replication.filter { $0.trouble != nil || $0.replacedBy != nil }
    return others.filter { member in faulty.contains { $0.id == member.id } }
  }

  /// Logs why the node is held, unless its cluster reaches it soon.
  func reportHold() async {
    await self.node.clock.sleep(for: DiscoveryMessage.timeout)
    guard !Task.isCancelled, let hold = self.hold else { return }
    self.logger.log(hold.level, hold.message, ["reason": hold.reason])
  }

  /// Returns an error if an operator adds this server to a cluster with another name.
  package func nameConflict() async -> StorageError? {
    guard self.identity.name != nil else { return nil }
    for await logged in self.node.watch(\.effectiveMembership) {
      guard let membership = logged.membership, let own = self.node.identity else { continue }
      do { try self.identity.checkName(of: membership, self.node.id, own.incarnation) } catch {
        return error
      }
    }
    return nil
  }

  /// Has the membership take over the metadata with which this process was started.
  ///
  /// Without peers, an operator describes the members, and only the library's own records change.
  func updateMetadata() async {
    let keys = [Member.zoneKey, Member.preferredLeaderKey]
    let administration = Administration(self.node, caller: self.memberCaller)
    while await self.node.watch(\.hasCaughtUp).contains(true), !Task.isCancelled,
      case let metrics = self.node.metrics, metrics.failure == nil
    {
      let (logged, own) = (metrics.effectiveMembership, self.member)
      if let known = logged.membership?.member(own.id), let logID = logged.logID {
        var wanted = known
        for (key, value) in own.metadata
        where !key.hasPrefix("raft.") && !self.identity.peers.isEmpty {
          wanted.metadata[key] = value
        }
        for key in keys { wanted.metadata[key] = own.metadata[key] }
        // From now on, no silent peer can be a former member that an earlier release has removed.
        if self.identity.peers == [own.address.lowercased()], logged.membership?.members.count == 1,
          logged.membership?.formerAddresses == nil, logID.leader.term != 0
        {
          wanted = [wanted].recording(former: [])[0]
        }
        guard wanted != known || logged != metrics.committedMembership else { return }
        if wanted != known, known.incarnation == own.incarnation {
          try? await administration.perform(.describe(wanted, if: logID), within: .zero)
        }
      }
      await self.node.clock.sleep(for: Self.pause * 2)
    }
  }

  /// As the leader, stores the cluster's name once all members have been given it.
  ///
  /// So a wrong name on one server of a running cluster never locks the others out.
  func recordName(_ name: String) async {
    while !Task.isCancelled, case let metrics = self.node.metrics, metrics.failure == nil {
      let (logged, key) = (metrics.effectiveMembership, Member.clusterNameKey)
      if metrics.state == .leader, var members = logged.membership?.members,
        members.contains(where: { $0.metadata[key] != name }),
        let own = await self.discoveryMessage()
      {
        let others = members.filter { $0.id != metrics.id }.map(\.address)
        let agreeing = await self.probePeers(others, own).compactMap { try? $0.result.get() }
          .count { $0.cluster == own.cluster && $0.name == name }
        for index in members.indices { members[index].metadata[key] = name }
        if agreeing == others.count {
          _ = try? await self.node.changeMembership(.updateMembers(members), if: logged.logID)
        }
      }
      await self.node.clock.sleep(for: Self.pause * 5)
    }
  }
}

/// Sends calls only while the node is not held.
struct GatedCaller<Machine: StateMachine>: ServiceCaller {
  let formation: Formation<Machine>

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    if let hold = self.formation.hold { throw .unreachable(hold.reason) }
    return try await self.formation.caller.call(
      name, body, at: address, member: member, within: limit)
  }
}
