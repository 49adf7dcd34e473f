package import Raft

/// A request that only the leader can carry out.
package struct AdministrationCall: Sendable, Codable {
  /// Each request is idempotent.
  package enum Request: Hashable, Sendable, Codable {
    case remove(NodeID)
    /// Makes a voter a learner, which gets its vote back when it joins again.
    case demote(NodeID)
    /// Without a target, it is done when `from` no longer leads.
    case transfer(to: NodeID?, from: NodeID?)
    /// Makes a member a permanent learner.
    case makeLearner(NodeID)
    case promote(NodeID)
    /// Replaces the description of a member, if this membership is still in force.
    case describe(Member, if: LogID)
    /// Proposes or decides to skip an entry, or withdraws the proposal.
    case skip(LogIndex, isDecided: Bool?)

    fileprivate var call: ServiceCall<AdministrationCall, ClusterError?> {
      switch self {
      case .remove, .demote, .transfer: Calls.manage
      case .makeLearner, .promote, .describe, .skip: Calls.manageMember
      }
    }
  }

  let cluster: ClusterID?
  package let request: Request
  /// Whether the caller repeats the request while attempts of side effects are running; see ``AttemptGate``.
  var waitsForAttempts: Bool?
}

/// Forwards administrative requests from any member to the leader, with retries until a deadline.
package struct Administration<Machine: StateMachine>: Sendable {
  package typealias Request = AdministrationCall.Request

  private static var attempt: Duration { .seconds(2) }

  let node: RaftNode<Machine>
  let caller: any ServiceCaller
  private let peers: [String]
  private let application: ApplicationService?

  init(
    _ node: RaftNode<Machine>, caller: any ServiceCaller, peers: [String] = [],
    application: ApplicationService? = nil
  ) {
    self.node = node
    self.caller = caller
    self.peers = peers
    self.application = application
  }

  package func perform(_ request: Request, within limit: Duration) async throws(ClusterError) {
    let deadline = self.node.clock.deadline(in: limit)
    // The request itself must still fit into its limit.
    let graceMax: Duration = limit - min(limit / 2, Self.attempt)
    let grace: Deadline = self.node.clock.deadline(
      in: min(self.application?.limits.attemptGrace ?? .zero, graceMax))
    var isUncertain = false
    while let error = await self.send(request, until: deadline, waitsForAttempts: !grace.isOver) {
      isUncertain = isUncertain || error.mayHaveTakenEffect
      guard error.isTransient, self.node.metrics.failure == nil,
        await deadline.pause(for: Outbox.tick * 5)
      else { throw isUncertain ? error.afterChange : error }
    }
  }

  private func send(_ request: Request, until deadline: Deadline, waitsForAttempts: Bool) async
    -> ClusterError?
  {
    // The last attempt must not be too short to learn why the request fails.
    let rest = max(deadline.remaining, .milliseconds(500))
    let metrics = self.node.metrics
    // A member that has removed itself may never learn of the next leader.
    if request == .remove(metrics.id), metrics.removedAt != nil { return nil }
    guard metrics.state != .leader else {
      return await self.executeOnLeader(
        request, within: min(rest, Self.attempt), waitsForAttempts: waitsForAttempts)
    }
    guard let leader = self.node.leader?.member else {
      return ClusterError(.unavailable, "no leader is known", cause: .noLeader)
    }
    do throws(TransportError) {
      return try await self.caller.call(
        request.call,
        with: AdministrationCall(
          cluster: metrics.cluster, request: request,
          waitsForAttempts: waitsForAttempts ? true : nil),
        at: leader.address,
        member: leader.id,
        within: min(rest, Self.attempt * 2 + self.node.configuration.electionTimeoutMax))
    } catch {
      return ClusterError(error, "the leader \(leader): \(error)")
    }
  }

  /// Handles the request of another member.
  func respond(to call: AdministrationCall) async -> ClusterError? {
    guard call.cluster == self.node.metrics.cluster else {
      return ClusterError(.unavailable, "another cluster has that address")
    }
    return await self.executeOnLeader(
      call.request, within: Self.attempt, waitsForAttempts: call.waitsForAttempts == true)
  }

  /// Whether carrying out the request would take the leadership from this node.
  private func endsLeadership(_ request: Request) -> Bool {
    let id: NodeID = self.node.id
    guard self.node.voterIDs.count > 1 else { return false }
    switch request {
    case .remove(let member), .demote(let member), .makeLearner(let member): return member == id
    case .transfer(let target?, _): return target != id && self.node.voterIDs.contains(target)
    case .transfer(nil, let former): return former ?? id == id
    case .promote, .describe, .skip: return false
    }
  }

  private func executeOnLeader(_ request: Request, within limit: Duration, waitsForAttempts: Bool)
    async -> ClusterError?
  {
    guard self.node.isLeader else { return ClusterError(.unavailable, "the leader is changing") }
    // It comes after the other checks, so that a request which cannot succeed holds up no attempt.
    func runningAttempts() -> ClusterError? {
      guard waitsForAttempts, self.endsLeadership(request),
        self.application?.attemptGate.close() == false
      else { return nil }
      return ClusterError(.unavailable, "attempts of effects are still running")
    }
    switch request {
    case .remove(let id), .demote(let id):
      let judged = self.node.metrics.effectiveMembership
      guard await self.hasQuorum(without: id) else { return .tooFewResponses(without: id) }
      if let error = runningAttempts() { return error }
      do throws(MembershipChangeError) {
        try await self.release(
          id, keepingAsLearner: request == .demote(id), from: judged, within: limit)
      } catch {
        return ClusterError(error)
      }
    case .makeLearner(let id), .promote(let id):
      if let error = runningAttempts() { return error }
      return await self.changeRole(of: id, toVoter: request == .promote(id), within: limit)
    case .describe(let member, let expected):
      do { try await self.node.changeMembership(.updateMembers([member]), if: expected) } catch {
        return ClusterError(error)
      }
    case .skip(let index, let isDecided): return await self.record(index, isDecided: isDecided)
    case .transfer(let target, let former):
      let id = self.node.id
      guard target.map({ $0 != id }) ?? (former ?? id == id) else { return nil }
      let deadline = self.node.clock.deadline(in: limit)
      if let target, await !self.keepsUp(target, within: limit / 2) {
        return ClusterError(.unavailable, "node \(target) does not respond, or lags behind")
      }
      if let error = runningAttempts() { return error }
      do {
        try await self.node.transferLeadership(
          to: target, within: max(limit / 2, deadline.remaining))
      } catch {
        self.application?.attemptGate.reopen(after: .urgent)
        return ClusterError(error)
      }
    }
    return nil
  }

  /// Whether a voter gets the present log in time; a transfer holds up all writes for about as long.
  private func keepsUp(_ id: NodeID, within limit: Duration) async -> Bool {
    // The node itself rejects other targets.
    guard self.node.voterIDs.contains(id), self.node.member(id)?.role == .replica else {
      return true
    }
    let end = self.node.metrics.lastLogID.nextIndex
    return await self.mostRespond(of: [id], within: limit) { $1.matched.nextIndex >= end }
  }

  /// Marks a learner, which the leader then promotes when it has caught up, or demotes a voter.
  private func changeRole(of id: NodeID, toVoter: Bool, within limit: Duration) async
    -> ClusterError?
  {
    let judged = self.node.metrics.effectiveMembership
    guard let membership = judged.membership, var member = membership.member(id) else {
      return ClusterError(.notFound, "server \(id) is not a member")
    }
    let isVoter = membership.isVoter(id)
    if !toVoter, isVoter, await !self.hasQuorum(without: id) {
      return .tooFewResponses(without: id)
    }
    // The vote of a learner that has just died could cost the majority.
    if toVoter, !isVoter, await !self.mostRespond(of: [id]) {
      return ClusterError(.unavailable, "node \(id) does not respond")
    }
    let known = member
    (member.staysLearner, member.isPromotedWhenCaughtUp) = (!toVoter, toVoter && !isVoter)
    self.node.cancelAddition(of: id)
    do throws(MembershipChangeError) {
      // A change without an effect still proves that this leader's membership is current.
      if member != known || !member.isPromotedWhenCaughtUp {
        try await self.node.changeMembership(
          .batch([.updateMembers([member]), .removeVoters(toVoter ? [] : [id])]),
          removedVoters: .becomeLearners, if: judged.logID)
      }
    } catch {
      return ClusterError(error)
    }
    let isDone = WaitCondition("node \(id) has its role") { metrics in
      metrics.committedMembership.membership.map { !$0.isJoint && $0.isVoter(id) == toVoter }
        == true
    }
    guard (try? await self.node.wait(for: isDone, within: limit)) == nil else { return nil }
    return ClusterError(.outcomeUnknown, "node \(id) is promoted when it has caught up")
  }

  /// Removes a member or takes its vote, unless the membership has changed since the check.
  ///
  /// Otherwise two removals that each leave a majority could both pass.
  @discardableResult
  package func release(
    _ id: NodeID, keepingAsLearner: Bool, from judged: LoggedMembership, within limit: Duration
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    let known = judged.membership?.members.filter { $0.id != id } ?? []
    // A voter that was once removed as dead would otherwise join again.
    var others = known.recording(judged.membership?.deadVoters.filter { $0.id != id } ?? [])
    // The others may go on listing it as a peer, and must not wait for it at their next start.
    let dead = judged.membership?.deadVoters.first { $0.id == id }
    if let address = (judged.membership?.member(id)?.address ?? dead?.address)?.lowercased() {
      var former = judged.membership?.formerAddresses ?? self.peers
      // A leader of an earlier release may remove the last others, and would not record them.
      if known.count < 5 { former += known.map { $0.address.lowercased() } }
      others = others.recording(former: former + [address])
    }
    guard keepingAsLearner || judged.membership?.isMember(id) == true || others != known else {
      return try await self.node.removeMember(id, within: limit)
    }
    self.node.cancelAddition(of: id)
    let removal = MembershipChange.batch([
      .updateMembers(others), .removeVoters([id]), .removeMembers([id]),
    ])
    return try await self.node.changeMembership(
      keepingAsLearner ? .removeVoters([id]) : removal,
      removedVoters: keepingAsLearner ? .becomeLearners : .leave, if: judged.logID)
  }

  /// Whether the other voters could commit a removal, which would otherwise stop the cluster.
  package func hasQuorum(without id: NodeID) async -> Bool {
    let rest = self.node.voterIDs.filter { $0 != id }
    // The node itself rejects the removal of the last voter.
    guard !rest.isEmpty else { return true }
    return await self.mostRespond(of: rest) { $0.isCurrent($1) }
  }

  /// Whether most of these members respond from now on, and are as wanted.
  ///
  /// An earlier response may be the last one of a server that has just failed.
  func mostRespond(
    of ids: [NodeID], within limit: Duration = .milliseconds(300),
    where isWanted: @escaping @Sendable (Metrics, Metrics.Replication) -> Bool = { _, _ in true }
  ) async -> Bool {
    // With a coarse clock, an earlier response could otherwise have the present time.
    await self.node.clock.sleep(for: .nanoseconds(1))
    let (own, asked) = (self.node.id, await self.node.standing.now)
    let responded = WaitCondition("a majority responds") { metrics in
      let received = metrics.replication.filter {
        isWanted(metrics, $0) && $0.acknowledgedAt ?? .epoch >= asked
      }
      return Redundancy(of: ids) { $0 == own || received.map(\.id).contains($0) }.works()
    }
    self.node.triggers.heartbeat()
    let limit = max(limit, self.node.configuration.heartbeatInterval * 3)
    return (try? await self.node.wait(for: responded, within: limit)) != nil
  }
}

extension ClusterError {
  fileprivate static func tooFewResponses(without id: NodeID) -> ClusterError {
    ClusterError(.unavailable, "without node \(id), too few voters would respond for a majority")
  }
}
