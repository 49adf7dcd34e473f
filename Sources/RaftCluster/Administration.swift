package import Raft

/// The message that forwards an administrative request to the leader.
package struct AdministrationCall: Sendable, Codable {
  /// A request that only the leader can carry out; each is idempotent, and so safe to retry.
  package enum Request: Hashable, Sendable, Codable {
    /// Removes a member from the cluster.
    case remove(NodeID)
    /// Makes a voter a learner, which gets its vote back when it joins again.
    case demote(NodeID)
    /// Transfers the leadership; without a target, it succeeds as soon as `from` no longer leads.
    case transfer(to: NodeID?, from: NodeID?)
    /// Makes a member a permanent learner.
    case makeLearner(NodeID)
    /// Makes a learner a voter once it has caught up.
    case promote(NodeID)
    /// Replaces the description of a member, provided that the membership at this position is
    /// current.
    case describe(Member, if: LogID)
    /// Proposes to skip an entry (`false`), decides that (`true`), or withdraws the proposal
    /// (`nil`).
    case skip(LogIndex, isDecided: Bool?)

    /// The service call that carries the request.
    fileprivate var call: ServiceCall<AdministrationCall, ClusterError?> {
      switch self {
      case .remove, .demote, .transfer: Calls.manage
      case .makeLearner, .promote, .describe, .skip: Calls.manageMember
      }
    }
  }

  /// The sender's cluster; a receiver of another cluster rejects the call.
  let cluster: ClusterID?
  package let request: Request
  /// Whether the leader should reject the request while attempts of side effects are running.
  ///
  /// The caller then repeats the request; see ``AttemptGate``.
  var waitsForAttempts: Bool?
}

/// Carries out administrative requests, such as removing a member, from any member of the cluster.
///
/// Only the leader can change the membership or transfer the leadership, and it may change during a
/// request. So ``perform(_:within:)`` sends the request to the current leader, and retries
/// transient errors until its deadline. That is safe because every request is idempotent.
///
/// Invariant: the leader takes a vote away only after a majority of the remaining voters has just
/// responded, and only if the membership has not changed since that check. So a removal does not
/// leave the cluster without a working majority.
package struct Administration<Machine: StateMachine>: Sendable {
  package typealias Request = AdministrationCall.Request

  /// The time that the leader allows for one attempt of a request.
  private static var attempt: Duration { .seconds(2) }

  let node: RaftNode<Machine>
  let caller: any ServiceCaller
  /// The configured addresses of the initial servers.
  private let peers: [String]
  /// Lets running side effects finish before the leadership moves; `nil` without an application.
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

  /// Has the leader carry out a request, and retries until it succeeds or the limit is reached.
  ///
  /// - Throws: The last error. If any attempt may have taken effect, the error says so.
  package func perform(_ request: Request, within limit: Duration) async throws(ClusterError) {
    let deadline = self.node.clock.deadline(in: limit)
    // Waiting for running side effects must leave enough of the limit for the request itself.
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

  /// Makes one attempt, here or at the known leader, and returns its error or `nil` on success.
  private func send(_ request: Request, until deadline: Deadline, waitsForAttempts: Bool) async
    -> ClusterError?
  {
    // Give even the last attempt enough time to learn why the request fails.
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

  /// Handles a request that another member has forwarded, and returns its error or `nil`.
  func respond(to call: AdministrationCall) async -> ClusterError? {
    guard call.cluster == self.node.metrics.cluster else {
      return ClusterError(.unavailable, "another cluster has that address")
    }
    return await self.executeOnLeader(
      call.request, within: Self.attempt, waitsForAttempts: call.waitsForAttempts == true)
  }

  /// Returns whether carrying out the request would take the leadership from this node.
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

  /// Carries out a request if this node leads, and returns its error or `nil` on success.
  private func executeOnLeader(_ request: Request, within limit: Duration, waitsForAttempts: Bool)
    async -> ClusterError?
  {
    guard self.node.isLeader else { return ClusterError(.unavailable, "the leader is changing") }
    // This closes the gate for new attempts. Each request calls it after its other checks, so that
    // one which cannot succeed holds up no side effect.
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
      return await self.changeRole(
        of: id, toVoter: request == .promote(id), within: limit, unless: runningAttempts)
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

  /// Returns whether a voter catches up with the current log within the limit.
  ///
  /// A transfer to that voter would block all writes for about as long as it takes to catch up.
  private func keepsUp(_ id: NodeID, within limit: Duration) async -> Bool {
    // Let other targets pass, because the node itself rejects them.
    guard self.node.voterIDs.contains(id), self.node.member(id)?.role == .replica else {
      return true
    }
    let end = self.node.metrics.lastLogID.nextIndex
    return await self.mostRespond(of: [id], within: limit) { $1.matched.nextIndex >= end }
  }

  /// Promotes a learner or makes a member a permanent learner, and waits until that is committed.
  ///
  /// For a promotion it only marks the learner, which the leader promotes once it has caught up.
  ///
  /// - Parameter lastObstacle: Is asked after all other checks have passed.
  private func changeRole(
    of id: NodeID, toVoter: Bool, within limit: Duration, unless lastObstacle: () -> ClusterError?
  ) async -> ClusterError? {
    let judged = self.node.metrics.effectiveMembership
    guard let membership = judged.membership, var member = membership.member(id) else {
      return ClusterError(.notFound, "server \(id) is not a member")
    }
    let isVoter = membership.isVoter(id)
    if !toVoter, isVoter, await !self.hasQuorum(without: id) {
      return .tooFewResponses(without: id)
    }
    // Giving a vote to a learner that has just died could cost the cluster its majority.
    if toVoter, !isVoter, await !self.mostRespond(of: [id]) {
      return ClusterError(.unavailable, "node \(id) does not respond")
    }
    if let error = lastObstacle() { return error }
    let known = member
    member.staysLearner = !toVoter
    member.isPromotedWhenCaughtUp = toVoter && !isVoter
    self.node.cancelAddition(of: id)
    do throws(MembershipChangeError) {
      // Even a change without any effect proves that this leader's membership is current.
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

  /// Removes a member or takes its vote, provided that the membership is still `judged`.
  ///
  /// Without that condition, two concurrent removals could both pass the quorum check, although
  /// together they leave no majority.
  @discardableResult
  package func release(
    _ id: NodeID, keepingAsLearner: Bool, from judged: LoggedMembership, within limit: Duration
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    let known = judged.membership?.members.filter { $0.id != id } ?? []
    // Erase any record that it was removed as dead, since that record would let it join again.
    var others = known.recording(judged.membership?.deadVoters.filter { $0.id != id } ?? [])
    // Record its address as a former one. The other servers may still list it as a peer, and must
    // not wait for it at their next start.
    let dead = judged.membership?.deadVoters.first { $0.id == id }
    if let address = (judged.membership?.member(id)?.address ?? dead?.address)?.lowercased() {
      var former = judged.membership?.formerAddresses ?? self.peers
      // In a small cluster, record the remaining addresses too. A leader of an earlier release may
      // remove those members, and would not record them.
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

  /// Returns whether a majority of the other voters responds and is up to date.
  ///
  /// Otherwise they could not commit the member's removal, and the cluster would stop.
  package func hasQuorum(without id: NodeID) async -> Bool {
    let rest = self.node.voterIDs.filter { $0 != id }
    // The node itself rejects the removal of the last voter.
    guard !rest.isEmpty else { return true }
    return await self.mostRespond(of: rest) { $0.isCurrent($1) }
  }

  /// Sends heartbeats, and returns whether a majority of these members responds and meets a
  /// condition.
  ///
  /// Only responses to messages from now on count, because an earlier one may be the last of a
  /// server that has just failed. This node always counts if it is among the members.
  func mostRespond(
    of ids: [NodeID], within limit: Duration = .milliseconds(300),
    where isWanted: @escaping @Sendable (Metrics, Metrics.Replication) -> Bool = { _, _ in true }
  ) async -> Bool {
    // Let the clock advance. If it is coarse, an earlier response could have the current time.
    await self.node.clock.sleep(for: .nanoseconds(1))
    let own = self.node.id
    let asked = await self.node.standing.now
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
