import Raft
import RaftConcurrency

/// The listed peers that a sole voter must ask before it leads.
///
/// Its data may be an old copy from before the cluster grew, and it needs nobody's vote. One of several
/// voters asks nobody: on an old copy it wins an election only with another server that is out of date.
struct MembershipCheck {
  private let logged: LoggedMembership
  /// The listed peers other than the server itself.
  let addresses: [String]
  /// Those of them whose silence the membership explains.
  private let excused: [String]

  /// `nil` unless the server is the only voter, and lists other peers.
  init?(_ logged: LoggedMembership, _ identity: ServerIdentity, _ id: NodeID, _ own: Incarnation?) {
    guard let membership = logged.membership, membership.voters == [id],
      membership.acceptsIncarnation(own, as: id)
    else { return nil }
    func addresses(where isWanted: (NodeID) -> Bool) -> [String] {
      membership.members.filter { isWanted($0.id) }.map {
        identity.located($0).address.lowercased()
      }
    }
    let ownAddresses: [String] = addresses { $0 == id }
    self.addresses = identity.peers.filter { !ownAddresses.contains($0) && $0 != identity.address }
    guard !self.addresses.isEmpty else { return nil }
    self.logged = logged
    // Earlier releases record no removals, and a single voter has nobody else to confirm them.
    // A removal takes two entries after those of the bootstrap and of the first leader.
    let mayBeShrunk =
      membership.formerAddresses == nil
      && logged.logID.map { $0.leader.term > 0 && $0.index > 2 } == true
    let learners = addresses { !membership.isPermanentLearner($0) }
    self.excused =
      mayBeShrunk || membership.unsafeRecovery != nil
      ? self.addresses.filter { !learners.contains($0) }
      : (membership.formerAddresses ?? []) + membership.deadVoters.map { $0.address.lowercased() }
        + addresses(where: membership.isPermanentLearner)
  }

  /// The peers that may know later voters, by these responses; none if the membership is confirmed.
  func awaitedPeers(of own: DiscoveryMessage, _ responses: [FormationStep.Response]) -> [String] {
    responses.filter { address, result in
      guard let other = try? result.get() else { return !self.excused.contains(address) }
      guard other.cluster == own.cluster else { return other.hasLeftBehind(own) }
      guard other.member.id != own.member.id else { return false }
      guard other.membership == nil else {
        return other.membership.nextIndex > self.logged.logID.nextIndex
      }
      // An earlier release does not say whether its other voters are older or newer.
      return other.hasLog && other.voters != own.voters
        && (other.leader != nil || !self.excused.contains(address))
    }.map(\.address)
  }
}

extension Formation {
  /// Asks the listed peers until they or a leader have confirmed the stored membership.
  func confirmMembership() async {
    while !Task.isCancelled, let metrics = try? await self.node.withState({ $0 }),
      metrics.isUnconfirmed, let own = await self.discoveryMessage()
    {
      let logged = metrics.effectiveMembership
      guard let check = MembershipCheck(logged, self.identity, metrics.id, own.member.incarnation)
      else { return self.node.confirmMembership() }
      if self.hold == nil {
        // The message of an empty server makes no claim on the others.
        let responses = await self.probePeers(
          check.addresses, DiscoveryMessage(member: own.member, peers: []))
        for other in responses.compactMap({ try? $0.result.get() }) {
          self.noteMembership(of: other)
        }
        let awaited = check.awaitedPeers(of: own, responses)
        guard !awaited.isEmpty else { return self.node.confirmMembership() }
        let reason = WaitReason.unconfirmed(by: awaited)
        if self.state.withLock({ exchange(&$0.doubt, with: reason) }) != reason, self.doubt != nil {
          self.logger.log(reason.level, reason.message, ["reason": reason.reason])
        }
      }
      await self.node.clock.sleep(for: Self.pause)
    }
  }

  /// Why the node takes no part in elections yet, unless it knows that it is an old copy.
  var doubt: WaitReason? {
    guard let reason = self.state.withLock({ $0.doubt }), case let metrics = self.node.metrics,
      metrics.isUnconfirmed, !metrics.isRolledBack
    else { return nil }
    return reason
  }

  /// Tells a sole voter of a later membership that another server of its cluster knows to be committed.
  func noteMembership(of other: DiscoveryMessage) {
    let metrics = self.node.metrics
    guard self.node.voterIDs == [metrics.id], other.cluster == metrics.cluster,
      other.member.id != metrics.id, other.isHeld != true, let committed = other.membership,
      committed.index >= metrics.effectiveMembership.logID.nextIndex
    else { return }
    self.node.note(laterMembership: committed)
  }
}
