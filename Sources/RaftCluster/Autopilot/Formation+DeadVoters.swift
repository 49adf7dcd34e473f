package import Raft

/// Asks a member whether it reaches a server.
struct ReachQuery: Codable, Equatable {
  let cluster: ClusterID?
  let receiver: NodeID
  let target: Member
}

// A leader removes a member only if no working member reaches it, and only from the membership that
// it has judged. The member is recorded, so that a wrong judgement is undone when it returns. A voter
// that responds is never removed: it only exchanges its role with a spare.
extension Formation {
  /// As the leader, removes dead members and replaces failed voters, until the task is cancelled.
  ///
  /// - Parameter obstacle: Returns a further reason to keep a server that is dead.
  package func removeDeadVoters(
    by policy: DeadVoterPolicy, unless obstacle: (NodeID) async -> String? = { _ in nil }
  ) async {
    let step = min(policy.timeout / 10, .seconds(1))
    var timer = FailureTimer()
    var reasons: [NodeID: String] = [:]
    while !Task.isCancelled, case let metrics = self.node.metrics, metrics.failure == nil {
      let membership = policy.promotesLearners ? metrics.effectiveMembership.membership : nil
      let asked = metrics.replication.map(\.id).filter { membership?.shallVote($0) == true }
      let fitness = await self.fitness(of: asked, within: step)
      timer.note(self.node.metrics, fitness: fitness, at: self.node.clock.now(), step: step * 2)
      let unfit = timer.voters(unfitFor: policy.timeout)
      let failed = Set(timer.members(silentFor: policy.timeout) + unfit.keys).sorted()
      reasons = reasons.filter { failed.contains($0.key) }
      for id in failed {
        let isVoter = metrics.effectiveMembership.membership?.shallVote(id) == true
        let reason =
          if unfit[id] != nil { await self.replace(unfit: id, by: policy, &timer) } else {
            await self.remove(id, by: policy, &timer, unless: obstacle)
          }
        guard let reason else { continue }
        // A learner that has failed together with voters gets time to return after them.
        if !isVoter { timer.resetSilence(of: id) }
        guard reasons.updateValue(reason, forKey: id) != reason else { continue }
        let kind = unfit[id] != nil ? "unfit voter" : isVoter ? "silent voter" : "silent learner"
        let text = (unfit[id].map { "\($0); " } ?? "") + reason
        self.logger.log(.warning, "\(kind) is kept", ["member": id, "reason": text])
      }
      await self.node.clock.sleep(for: step)
    }
  }

  /// The membership with this member, unless it is changing.
  private func settledMembership(with id: NodeID) -> (LogID?, Membership, Member)? {
    let metrics = self.node.metrics
    guard case let logged = metrics.effectiveMembership, logged == metrics.committedMembership,
      let membership = logged.membership, !membership.isJoint, let member = membership.member(id)
    else { return nil }
    return (logged.logID, membership, member)
  }

  /// Returns the reason if the member is kept.
  private func remove(
    _ id: NodeID, by policy: DeadVoterPolicy, _ timer: inout FailureTimer,
    unless obstacle: (NodeID) async -> String?
  ) async -> String? {
    guard let (judged, membership, dead) = self.settledMembership(with: id) else { return nil }
    let reports = await self.ask(membership.members.filter { $0.id != id }, about: dead)
    if let witness = reports.filter(\.value).keys.min() {
      timer.resetSilence(of: id)
      return "node \(witness) reaches it"
    }
    if let reason = await obstacle(id) { return reason }
    let spare = await self.firstWorking(of: policy.spares(for: id, in: membership))
    if let spare {
      if let reason = await self.obstacle(toPromoting: spare) { return reason }
    } else if await !Administration(self.node, caller: self.caller).hasQuorum(without: id) {
      return "the other voters are not a working majority"
    }
    // The questions may have taken seconds.
    let metrics = self.node.metrics
    timer.note(metrics, at: self.node.clock.now(), step: .zero)
    guard timer.members(silentFor: policy.timeout).contains(id) else { return nil }
    let current = metrics.replication.filter { MoveStep.isCurrent($0, in: metrics) }.map(\.id)
    let working = (current + [metrics.id]).filter { reports[$0] != nil }
    if spare == nil, let reason = policy.objection(toRemoving: id, in: membership, working: working)
    {
      return reason
    }
    var rest = membership.members.filter { $0.id != id }
    for index in rest.indices where rest[index].id == spare?.id { rest[index].staysLearner = false }
    let record = dead.incarnation.map {
      DeadVoter(
        id: id, incarnation: $0, address: dead.address,
        isReplaced: spare != nil || !membership.shallVote(id))
    }
    let change = MembershipChange.batch([
      .updateMembers(rest.recording(membership.deadVoters + [record].compactMap { $0 })),
      .addVoters([spare?.id].compactMap { $0 }), .removeVoters([id]), .removeMembers([id]),
    ])
    self.node.cancelAddition(of: id)
    do { try await self.node.changeMembership(change, if: judged) } catch { return "\(error)" }
    self.logger.log(
      .warning, membership.shallVote(id) ? "dead voter removed" : "dead learner removed",
      ["member": dead, "successor": spare?.id.description ?? "none"])
    return nil
  }

  /// Makes a spare a voter, and the unfit voter a permanent learner; returns the reason if it is kept.
  private func replace(unfit id: NodeID, by policy: DeadVoterPolicy, _ timer: inout FailureTimer)
    async -> String?
  {
    guard let (judged, membership, known) = self.settledMembership(with: id) else { return nil }
    guard var spare = await self.firstWorking(of: policy.spares(for: id, in: membership)) else {
      return "no spare can take its place"
    }
    if let reason = await self.obstacle(toPromoting: spare) { return reason }
    // It may have recovered during the questions.
    let fitness = await self.fitness(of: [id], within: DiscoveryMessage.timeout)
    timer.note(self.node.metrics, fitness: fitness, at: self.node.clock.now(), step: .zero)
    guard let reason = timer.voters(unfitFor: policy.timeout)[id] else { return nil }
    var unfit = known
    (unfit.staysLearner, unfit.isPromotedWhenCaughtUp, spare.staysLearner) = (true, false, false)
    let change = MembershipChange.batch([
      .updateMembers([unfit, spare]), .addVoters([spare.id]), .removeVoters([id]),
    ])
    self.node.cancelAddition(of: id)
    do {
      try await self.node.changeMembership(change, removedVoters: .becomeLearners, if: judged)
    } catch {
      return "\(error)"
    }
    self.logger.log(
      .warning, "unfit voter replaced", ["member": known, "successor": spare.id, "reason": reason])
    return nil
  }

  private func firstWorking(of spares: [Member]) async -> Member? {
    let fitness = await self.fitness(of: spares.map(\.id), within: DiscoveryMessage.timeout)
    let metrics = self.node.metrics
    let working = metrics.replication.filter {
      MoveStep.isCurrent($0, in: metrics) && fitness[$0.id].map { $0.problem == nil } == true
    }
    return spares.first { working.map(\.id).contains($0.id) }
  }

  /// `nil` if the voters commit, and most of them and the spare respond from now on.
  ///
  /// Then the new voters have a majority too. One that has only paused still helps to commit.
  private func obstacle(toPromoting spare: Member) async -> String? {
    let end = self.node.metrics.lastLogID.nextIndex
    let commits = WaitCondition("the log is committed") { $0.committed.nextIndex >= end }
    let administration = Administration(self.node, caller: self.caller)
    guard (try? await self.node.wait(for: commits, within: DiscoveryMessage.timeout * 2)) != nil,
      await administration.mostRespond(of: self.node.voterIDs)
    else { return "the voters are not a working majority" }
    let responds = await administration.mostRespond(of: [spare.id]) { $0.isCurrent($1) }
    return responds ? nil : "the spare \(spare.id) does not respond"
  }

  /// What these members say about themselves; one that does not respond is left out.
  private func fitness(of ids: [NodeID], within limit: Duration) async -> [NodeID: Fitness] {
    let members = ids.compactMap(self.node.member).map(self.identity.located)
    guard !members.isEmpty else { return [:] }
    let results = await self.caller.ask(
      Calls.fitness, of: members.map { ($0.id, $0.address, $0.id) }, within: limit)
    let cluster = self.node.metrics.cluster
    return zip(members, results).reduce(into: [:]) { all, pair in
      switch pair.1 {
      case .success(let fitness?) where fitness.cluster == cluster: all[pair.0.id] = fitness
      // It is starting, or runs an older release; the leader's own view must do.
      case .failure(.remote), .failure(.unsupported): all[pair.0.id] = Fitness()
      default: break
      }
    }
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
