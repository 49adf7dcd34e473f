package import Raft
import RaftSessions

extension NodeID {
  /// The ID of a server that is not among its peers: a number from 1000 to 2^32.
  package init(derivedFrom address: String) {
    let hash = Array(address.lowercased().utf8).withUnsafeBytes(Fingerprint.of)
    self.init(1000 + hash % (1 << 32 - 1000))
  }
}

extension Formation {
  /// Asks the leader to add the server; returns the reason if it is no member yet.
  func requestJoin(_ leader: Member, toAdd member: Member) async -> ClusterError? {
    do throws(TransportError) {
      // An older leader would make a learner a voter.
      return try await self.caller.call(
        member.staysLearner ? Calls.joinLearner : Calls.join, with: member,
        at: leader.address, member: leader.id, within: DiscoveryMessage.timeout * 3)
    } catch .unsupported where member.staysLearner {
      return ClusterError(.unsupported, "a learner needs this release on the leader \(leader)")
    } catch {
      return ClusterError(.unavailable, "the leader \(leader): \(error)")
    }
  }

  func respond(toJoin member: Member, from sender: NodeID?) async throws -> ClusterError? {
    guard sender ?? member.id == member.id else {
      throw ClusterError(
        .invalid,
        "the certificate does not name node \(member.id): issue one that does, or empty the "
          + "directory and start with the certificate's node ID")
    }
    return await self.add(member)
  }

  /// This server at its present address, if it has peers and is the only member, with another address.
  ///
  /// Its data may be a copy, and servers that join it must not contact the original's address.
  func movedSoleMember(of membership: Membership) -> Member? {
    guard self.identity.peers.contains(self.member.address.lowercased()) else { return nil }
    return self.soleMemberAtPresentAddress(in: membership)
  }

  /// Whether the server is the only member and has another address, although no peer list confirms it.
  var mayHaveMovedAlone: Bool {
    guard self.identity.address != nil,
      let membership = self.node.metrics.effectiveMembership.membership
    else { return false }
    return self.soleMemberAtPresentAddress(in: membership) != nil
  }

  /// Stores the present address of the only member, unless the stored one still leads to this server.
  ///
  /// An operator may add members in any way, and they would send their writes to the stored address.
  func updateAddress() async {
    guard let membership = self.node.metrics.effectiveMembership.membership,
      let stored = membership.member(self.node.id),
      let moved = self.soleMemberAtPresentAddress(in: membership)
    else { return }
    while !Task.isCancelled, self.node.member(stored.id)?.address == stored.address {
      if self.node.isLeader, let own = await self.discoveryMessage() {
        let found = try? await self.probePeers([stored.address], own)[0].result.get().member
        guard found?.address != moved.address else { return }
        if (try? await self.node.changeMembership(.updateMembers([moved]))) != nil { return }
      }
      await self.node.clock.sleep(for: .milliseconds(20))
    }
  }

  private func soleMemberAtPresentAddress(in membership: Membership) -> Member? {
    let address = self.member.address
    guard membership.members.count == 1, var member = membership.member(self.node.id),
      self.identity.located(member).address != address
    else { return nil }
    // The metadata has the addresses for clients. A cluster takes a name only from all its members.
    let metadata = self.member.metadata.filter { $0.key != Member.clusterNameKey }
    member.metadata.merge(metadata) { $1 }
    member.address = address
    return member
  }

  /// Adds a server in place of a former incarnation, as a learner that will be promoted unless it
  /// stays one.
  private func add(_ member: Member) async -> ClusterError? {
    guard self.node.isLeader, let own = await self.discoveryMessage(),
      let membership = self.node.metrics.effectiveMembership.membership
    else { return ClusterError(.unavailable, "the leader is changing") }
    let known = membership.member(member.id)
    let responses = await self.probePeers(
      [member.address] + [known?.address].compactMap { $0 == member.address ? nil : $0 }, own)
    let servers = responses.compactMap { try? $0.result.get().member }
    if case .failure(let error) = responses[0].result {
      return ClusterError(.invalid, "the leader does not reach \(member.address): \(error)")
    }
    // A late request of a lost incarnation must not remove the present one.
    guard servers[0] == member else {
      return ClusterError(.invalid, "another server responds at \(member.address)")
    }
    if let other = try? responses[0].result.get(), own.isStranger(other) {
      return ClusterError(.invalid, "the leader's cluster has \(own.nameText)")
    }
    if let rival = servers.first(where: {
      $0.id == member.id && $0.incarnation != member.incarnation
    }) {
      return ClusterError(.invalid, "the server at \(rival.address) has the node ID \(member.id)")
    }
    // The member may only be restarting. The leader's peers show whether the operator has replaced it.
    if let known, !membership.acceptsIncarnation(member.incarnation, as: member.id),
      case (let old, let new) = (known.address.lowercased(), member.address.lowercased()),
      old != new,
      own.peers.contains(old) || !own.peers.contains(new)
    {
      return ClusterError(
        .invalid,
        "node \(known.id) is the member at \(known.address): remove it if it is gone for good, or "
          + "empty this directory and start with another node ID")
    }
    let former = membership.members.first { $0.address == member.address && $0.id != member.id }
    // An ID that was derived from this address cannot belong to a server that has moved.
    if let rival = former, rival.id != NodeID(derivedFrom: member.address) {
      return ClusterError(
        .invalid,
        "node \(rival.id) has this address: remove that member, or empty this directory and start "
          + "with that node ID")
    }
    // It is a member, and has not received that entry yet.
    guard known?.incarnation != member.incarnation else { return nil }
    // A late request must not undo the removal of its sender.
    let isReturning = membership.deadVoters.contains { $0.matches(member) }
    guard isReturning || (try? responses[0].result.get())?.isJoining == true else {
      return ClusterError(.unavailable, "node \(member.id) has been a member since it asked")
    }
    do throws(MembershipChangeError) {
      if let moved = self.movedSoleMember(of: membership) {
        try await self.node.changeMembership(.updateMembers([moved]))
      }
      if let former {
        try await self.node.removeMember(former.id, within: .seconds(1))
      }
      // A cluster takes a name only from all its members.
      var member = member
      if membership.name == nil { member.metadata[Member.clusterNameKey] = nil }
      if let former = membership.formerAddresses, !former.isEmpty {
        member = [member].recording(former: former)[0]
      }
      try await self.admit(member, isReturning: isReturning)
      return nil
    } catch {
      // The leader promotes it later.
      if case .notCaughtUp = error { return nil }
      return ClusterError(error)
    }
  }

  /// Gives a server the role that the cluster has recorded for it, or else the one that it asks for.
  private func admit(_ member: Member, isReturning: Bool) async throws(MembershipChangeError) {
    let logged = self.node.metrics.effectiveMembership
    guard let membership = logged.membership else { return }
    let (known, dead) = (membership.member(member.id), membership.deadVoters)
    let record = dead.first { $0.id == member.id }
    // Another request has been faster, or an operator has removed the server since.
    guard known?.incarnation != member.incarnation, record != nil || !isReturning else { return }
    var member = member
    if let known {
      member.staysLearner =
        !membership.shallVote(known.id) && (known.staysLearner || member.staysLearner)
    } else if let record {
      member.staysLearner = record.isReplaced || member.staysLearner && !isReturning
    }
    let others = membership.members.filter { $0.id != member.id }
    guard member.staysLearner || record != nil else {
      try await self.node.addVoter([member].recording(dead)[0], within: .seconds(1))
      return
    }
    member.isPromotedWhenCaughtUp = !member.staysLearner
    let members = (others + [member]).recording(dead.filter { $0 != record })
    try await self.node.changeMembership(
      .batch([.removeMembers([member.id]), .updateMembers(members)]), if: logged.logID)
  }
}
