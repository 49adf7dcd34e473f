/// What becomes of voters that a membership change takes the vote from.
public enum RemovedVoters: Hashable, Sendable {
  /// They leave the cluster.
  case leave
  /// They stay as learners.
  case becomeLearners
}

/// Whether adding a learner waits until it has caught up.
public enum LearnerAdmission: Hashable, Sendable {
  /// Return when the membership with the learner is committed.
  case atOnce
  /// Return when the learner's log lacks at most `lag` entries, or fail after this time.
  case whenCaughtUp(lag: Int, within: Duration)

  /// Wait until at most 1000 entries are missing, for at most a minute.
  public static let whenCaughtUp = LearnerAdmission.whenCaughtUp(lag: 1000, within: .seconds(60))
}

extension RaftNode {
  /// Bootstraps a cluster with these members, all of them voters.
  ///
  /// Call it once, on one node; the other nodes learn of the cluster from the leader. If several of
  /// the members call it, all must give the same cluster id.
  ///
  /// - Parameters:
  ///   - members: The members.
  ///   - cluster: The cluster's identity; `nil` for a random one.
  ///   - leadershipRule: How many leaders one term may have.
  /// - Throws: ``BootstrapError`` if this node already has a log or a vote, or would not be a
  ///   voter.
  public func bootstrap(
    with members: [Member], cluster: ClusterID? = nil,
    leadershipRule: LeadershipRule = .manyPerTerm
  ) async throws(BootstrapError) {
    try await self.bootstrap(
      with: members, terms: Membership.Terms(cluster: cluster, leadershipRule: leadershipRule))
  }

  /// Bootstraps a cluster with these terms; all members must support their version of the machine.
  package func bootstrap(with members: [Member], terms: Membership.Terms)
    async throws(BootstrapError)
  {
    var terms = terms
    terms.largestPromise = self.configuration.engine.promise
    let membership: Membership
    do {
      membership = try Membership(voters: members, terms: terms)
    } catch {
      throw .invalid(error)
    }
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<Void, BootstrapError>, Never>) in
      self.core.send(BootstrapRequest(membership: membership, reply: continuation))
    }
    try result.get()
  }

  /// Changes the members or the voters of the cluster, and returns when the change is committed.
  ///
  /// If the set of voters changes, the change goes through a joint membership. If this node stops
  /// leading meanwhile, the next leader completes the change.
  ///
  /// - Parameters:
  ///   - change: The change.
  ///   - removedVoters: What becomes of voters that the change takes the vote from.
  ///   - expected: The entry of the membership that the change is meant for, from a receipt or from
  ///     ``Metrics/effectiveMembership``; if another membership is in force, nothing is changed.
  ///     `nil` for any membership. A leader also changes the membership by itself, when it records
  ///     members' incarnations and when it promotes learners.
  /// - Throws: ``MembershipChangeError``, which says whether the membership may have changed.
  @discardableResult
  public func changeMembership(
    _ change: MembershipChange, removedVoters: RemovedVoters = .leave, if expected: LogID? = nil
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    try await self.changeMembership(
      change, removedVoters: removedVoters, if: expected, boundTo: nil)
  }

  func changeMembership(
    _ change: MembershipChange, removedVoters: RemovedVoters, if expected: LogID?,
    boundTo leadership: LeaderID?
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    let result = await withUnsafeContinuation {
      (
        continuation:
          UnsafeContinuation<Result<MembershipReceipt, MembershipChangeError>, Never>
      ) in
      self.core.send(
        MembershipRequest(
          change: change, isRetainingRemoved: removedVoters == .becomeLearners,
          expected: expected, reply: continuation),
        boundTo: leadership)
    }
    return try result.get()
  }

  /// Adds a member without a vote; it gets the log, and a snapshot if it needs one.
  ///
  /// If the server is already a member, its description does not change.
  ///
  /// - Throws: ``MembershipChangeError``; ``MembershipChangeError/notCaughtUp(_:)`` if the server
  ///   is a learner now but lags behind.
  @discardableResult
  public func addLearner(
    _ member: Member, admission: LearnerAdmission = .whenCaughtUp
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    let receipt = try await self.changeMembership(.addLearners([member]))
    guard case .whenCaughtUp(let lag, let limit) = admission, member.id != self.id else {
      return receipt
    }
    let isSettled = WaitCondition("learner \(member.id) caught up") { metrics in
      guard metrics.state == .leader else { return true }
      guard let last = metrics.lastLogID?.index else { return false }
      guard let progress = metrics.replication.first(where: { $0.id == member.id }) else {
        return metrics.effectiveMembership.membership?.member(member.id) == nil
      }
      return (progress.matched?.index).nextIndex.distance(to: last.next) <= lag
    }
    do {
      let metrics = try await self.wait(for: isSettled, within: limit)
      if let failure = metrics.failure { throw MembershipChangeError.stopped(failure) }
      guard metrics.state == .leader else { throw MembershipChangeError.outcomeUnknown }
      return receipt
    } catch let error as MembershipChangeError {
      throw error
    } catch WaitError.stopped(let failure, _, _) {
      throw .stopped(failure)
    } catch {
      throw .notCaughtUp(member.id)
    }
  }
}
