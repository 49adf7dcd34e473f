import Raft
import RaftConcurrency

/// The listed peers that a voter must ask before it takes part in elections.
///
/// Its data may be an old copy, and peers that its membership does not list as voters may have become
/// voters since. They could then have elected leaders without any server that this one would ask.
struct MembershipCheck {
  private let logged: LoggedMembership
  private let membership: Membership
  private let id: NodeID
  /// The addresses of the other voters.
  private let voters: [String]
  /// The other voters that are not among the peers by these addresses.
  private let unlisted: [NodeID]
  /// The listed peers that are no voters.
  private let outsiders: [String]
  /// Those of them whose silence the membership explains.
  private let excused: [String]

  /// `nil` if the server is no voter, or all its peers are.
  init?(_ logged: LoggedMembership, _ identity: ServerIdentity, _ id: NodeID, _ own: Incarnation?) {
    guard let membership = logged.membership, membership.isVoter(id),
      membership.acceptsIncarnation(own, as: id)
    else { return nil }
    func addresses(where isWanted: (NodeID) -> Bool) -> [String] {
      membership.members.filter { isWanted($0.id) }.map {
        identity.located($0).address.lowercased()
      }
    }
    let known = addresses(where: membership.isVoter)
    self.outsiders = identity.peers.filter { !known.contains($0) && $0 != identity.address }
    guard !self.outsiders.isEmpty else { return nil }
    (self.logged, self.membership, self.id) = (logged, membership, id)
    self.unlisted = membership.voters.filter { voter in
      voter != id && !addresses { $0 == voter }.allSatisfy(identity.peers.contains)
    }
    self.voters = addresses { membership.isVoter($0) && $0 != id }
    // Earlier releases record no removals, and a single voter has nobody else to confirm them.
    // A removal takes two entries after those of the bootstrap and of the first leader.
    let mayBeShrunk =
      membership.formerAddresses == nil
      && logged.logID.map { $0.leader.term > 0 && $0.index > 2 } == true
    let learners = addresses { !membership.isPermanentLearner($0) }
    self.excused =
      self.voters.isEmpty && (mayBeShrunk || membership.unsafeRecovery != nil)
      ? self.outsiders.filter { !learners.contains($0) }
      : (membership.formerAddresses ?? []) + membership.deadVoters.map { $0.address.lowercased() }
        + addresses(where: membership.isPermanentLearner)
  }

  var addresses: [String] { self.outsiders + self.voters }

  /// The peers that may know later voters, by these responses; none if the membership is confirmed.
  func awaitedPeers(of own: DiscoveryMessage, _ responses: [FormationStep.Response]) -> [String] {
    let messages = responses.compactMap { try? $0.result.get() }
    // A change of the voters needs a quorum of the old ones, and only this one may have forgotten it.
    let agreeing = messages.filter {
      $0.cluster == own.cluster && $0.voters == own.voters && $0.member.id != self.id
        && self.membership.acceptsIncarnation($0.member.incarnation, as: $0.member.id)
    }
    guard self.membership.isQuorum(where: { !agreeing.map(\.member.id).contains($0) }) else {
      return []
    }
    let outside = responses.prefix(self.outsiders.count)
    let reached = outside.compactMap { try? $0.result.get() }
    let silent = outside.filter {
      (try? $0.result.get()) == nil && !self.excused.contains($0.address)
    }
    // If the list has other names for the voters, those that are down explain as many silent peers.
    let isExplained =
      reached.contains(where: agreeing.contains)
      && silent.count <= self.unlisted.count { id in !messages.contains { $0.member.id == id } }
    return outside.filter { address, result in
      guard let other = try? result.get() else {
        return !isExplained && !self.excused.contains(address)
      }
      guard other.cluster == own.cluster else { return other.hasLeftBehind(own) }
      guard other.member.id != self.id else { return false }
      guard other.membership == nil else {
        return other.knowsLaterVoters(than: self.logged, of: self.id)
      }
      // An earlier release does not say whether its other voters are older or newer.
      return other.hasLog && other.voters != own.voters
        && (other.leader != nil || !self.excused.contains(address))
    }.map(\.address)
  }
}

extension DiscoveryMessage {
  /// Whether the sender has committed a later membership with other voters than that of this node.
  ///
  /// For a sole voter, any later membership counts.
  fileprivate func knowsLaterVoters(than logged: LoggedMembership, of id: NodeID) -> Bool {
    self.membership.nextIndex > logged.logID.nextIndex
      && (self.voters != logged.membership?.voters || self.voters == [id])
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

  /// Tells the node of the membership that another server of its cluster knows to be committed.
  func noteMembership(of other: DiscoveryMessage) {
    let metrics = self.node.metrics
    guard metrics.isUnconfirmed || self.node.voterIDs == [metrics.id],
      other.cluster == metrics.cluster,
      other.member.id != metrics.id, other.isHeld != true, let committed = other.membership,
      other.knowsLaterVoters(than: metrics.effectiveMembership, of: metrics.id)
    else { return }
    self.node.note(laterMembership: committed)
  }
}
