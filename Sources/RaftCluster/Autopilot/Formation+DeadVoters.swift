package import Raft

/// Asks a member whether it reaches a server.
struct ReachQuery: Codable, Equatable {
  let cluster: ClusterID?
  let receiver: NodeID
  let target: Member
}

// A leader removes a voter only if no working member reaches it, and only from the membership that
// it has judged. The voter is recorded, so that a wrong judgement is undone when it returns.
extension Formation {
  /// As the leader, removes or replaces dead voters, until the task is cancelled.
  ///
  /// - Parameter obstacle: Returns a further reason to keep a server.
  package func removeDeadVoters(
    by policy: DeadVoterPolicy, unless obstacle: (NodeID) async -> String? = { _ in nil }
  ) async {
    let step = min(policy.timeout / 10, .seconds(1))
    var timer = SilenceTimer()
    var reasons: [NodeID: String] = [:]
    while !Task.isCancelled, case let metrics = self.node.metrics, metrics.failure == nil {
      timer.note(metrics, at: self.node.clock.now(), step: step * 2)
      let silent = timer.voters(silentFor: policy.timeout)
      reasons = reasons.filter { silent.contains($0.key) }
      for id in silent {
        guard let reason = await self.remove(id, by: policy, &timer, unless: obstacle),
          reasons.updateValue(reason, forKey: id) != reason
        else { continue }
        self.logger.log(.warning, "silent voter is kept", ["member": id, "reason": reason])
      }
      await self.node.clock.sleep(for: step)
    }
  }

  /// Returns the reason if the voter is kept.
  private func remove(
    _ id: NodeID, by policy: DeadVoterPolicy, _ timer: inout SilenceTimer,
    unless obstacle: (NodeID) async -> String?
  ) async -> String? {
    let before = self.node.metrics
    let judged = before.effectiveMembership
    guard judged == before.committedMembership, let membership = judged.membership,
      !membership.isJoint, membership.shallVote(id), let dead = membership.member(id)
    else { return nil }
    let reports = await self.ask(membership.members.filter { $0.id != id }, about: dead)
    if let witness = reports.filter(\.value).keys.min() {
      timer.reset(id)
      return "node \(witness) reaches it"
    }
    if let reason = await obstacle(id) { return reason }
    guard await Administration(self.node, caller: self.caller).hasQuorum(without: id) else {
      return "the other voters are no working majority"
    }
    // The questions may have taken seconds.
    let metrics = self.node.metrics
    timer.note(metrics, at: self.node.clock.now(), step: .zero)
    guard timer.voters(silentFor: policy.timeout).contains(id) else { return nil }
    let current = metrics.replication.filter { MoveStep.isCurrent($0, in: metrics) }.map(\.id)
    let working = (current + [metrics.id]).filter { reports[$0] != nil }
    var spare: NodeID?
    switch policy.decide(on: id, in: membership, working: working) {
    case .keep(let reason): return reason
    case .replace(let learner): spare = learner
    case .remove: break
    }
    var rest = membership.members.filter { $0.id != id }
    for index in rest.indices where rest[index].id == spare { rest[index].staysLearner = false }
    let record = dead.incarnation.map {
      DeadVoter(id: id, incarnation: $0, address: dead.address, isReplaced: spare != nil)
    }
    let change = MembershipChange.batch([
      .updateMembers(rest.recording(membership.deadVoters + [record].compactMap { $0 })),
      .addVoters([spare].compactMap { $0 }), .removeVoters([id]), .removeMembers([id]),
    ])
    self.node.cancelAddition(of: id)
    do { try await self.node.changeMembership(change, if: judged.logID) } catch {
      return "\(error)"
    }
    self.logger.log(
      .warning, "dead voter removed", ["member": dead, "successor": spare?.description ?? "none"])
    return nil
  }

  /// Whether each of these members reaches the server; one that does not respond is left out.
  func ask(_ members: [Member], about target: Member) async -> [NodeID: Bool] {
    let cluster = self.node.metrics.cluster
    let queries = members.map { member in
      let query = ReachQuery(cluster: cluster, receiver: member.id, target: target)
      return (NodeID?(member.id), self.identity.located(member).address, query)
    }
    let results = await self.caller.ask(
      Calls.reach, of: queries, within: DiscoveryMessage.timeout * 2,
      own: (self.node.id, { await self.respond(to: $0) }))
    return zip(members, results).reduce(into: [:]) { $0[$1.0.id] = try? $1.1.get() }
  }

  /// `nil` if the query is meant for another server, or names one that is no member.
  func respond(to query: ReachQuery) async -> Bool? {
    guard let own = await self.discoveryMessage(), own.cluster == query.cluster, own.isHeld != true,
      own.member.id == query.receiver, let target = self.node.member(query.target.id)
    else { return nil }
    switch await self.probePeers([self.identity.located(target).address], own)[0].result {
    case .success(let other):
      return other.member.id == target.id && other.cluster ?? own.cluster == own.cluster
    // It is starting, or runs an older release.
    case .failure(.remote), .failure(.unsupported): return true
    case .failure: return false
    }
  }

  /// Asks to be admitted again, if one of these responses is from a leader that took this server for
  /// dead.
  func returnIfTakenForDead(_ own: DiscoveryMessage, _ responses: [DiscoveryMessage]) async {
    guard
      let other = responses.first(where: { $0.cluster == own.cluster && $0.awaitsReturn == true }),
      let leader = other.leader, await self.requestJoin(leader, toAdd: own.member) == nil
    else { return }
    self.logger.log(.notice, "joined again", ["reason": "this server was removed as dead"])
  }

  /// Finds out whether this server, which knows that it was removed, was taken for dead.
  func returnIfTakenForDead(by membership: Membership?) async {
    // Its own log may end before the entry that has the reason, and even before its last addition.
    guard let membership, let own = await self.discoveryMessage(), own.isHeld != true else {
      return
    }
    // The message of an empty server makes no claim on the others.
    let responses = await self.probePeers(
      membership.members.map(\.address), DiscoveryMessage(member: own.member, peers: []))
    await self.returnIfTakenForDead(own, responses.compactMap { try? $0.result.get() })
    await self.node.clock.sleep(for: Self.pause * 4)
  }
}
