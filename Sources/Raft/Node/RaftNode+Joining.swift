import RaftConcurrency

extension RaftNode {
  /// Makes a server a voter, whatever it is now; call it on the leader.
  ///
  /// A server that is no member becomes a learner that is marked to be promoted: the leader makes
  /// it a voter when it has caught up, even if this node or the caller has stopped by then. A
  /// member that lost its data is removed first and added as a new one. To rebuild a server with
  /// corrupt data, empty its directory, start it and call this function; rebuild one server at a
  /// time. A member that moved gets its new address.
  ///
  /// The function returns at once if the server is a voter with this description and responds. It
  /// may be retried after any error. A call with another description of the server, such as a
  /// corrected address, replaces the calls before it, and so does a removal: they end with
  /// ``MembershipChangeError/inProgress(committed:effective:)``.
  ///
  /// - Parameters:
  ///   - member: The complete description of the server. If it is rebuilt or moved, fields that are
  ///     left out here are not taken from its former description. Leave `Member.incarnation` out
  ///     unless it is known.
  ///   - limit: How long to wait; progress is in ``Metrics/replication``.
  /// - Throws: ``MembershipChangeError``; ``MembershipChangeError/notCaughtUp(_:)`` if the time is
  ///   over, in which case the server is still promoted later.
  @discardableResult
  public func addVoter(
    _ member: Member, within limit: Duration = .seconds(60)
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    try await self.addVoter(member, expecting: nil, within: limit)
  }

  /// Makes a server a voter, as ``addVoter(_:within:)`` does, if the effective membership is that
  /// of the entry `expected` when the change begins.
  ///
  /// - Throws: ``MembershipChangeError``; if another membership is in force, nothing is changed and
  ///   the error is ``MembershipChangeError/preconditionFailed(expected:actual:)``.
  @discardableResult
  public func addVoter(
    _ member: Member, if expected: LogID, within limit: Duration = .seconds(60)
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    try await self.addVoter(member, expecting: expected, within: limit)
  }

  private func addVoter(
    _ member: Member, expecting expected: LogID?, within limit: Duration
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    let asked = self.core.timestamp(of: self.core.clock.now())
    let deadline = self.core.clock.now().advanced(byNanoseconds: limit.nanoseconds)
    var expected = expected
    var (isFirst, hasChanged) = (true, false)
    self.core.joining.withLock { $0[member.id] = member }
    while true {
      let metrics = try await self.settled(member.id, deadline)
      let inForce = metrics.effectiveMembership.logID
      if let expected, metrics.state == .leader, inForce != expected {
        throw .preconditionFailed(expected: expected, actual: inForce)
      }
      // The change below is conditional on this membership, so a call cannot undo a later call's
      // change.
      guard self.core.joining.withLock({ $0[member.id] }) == member else {
        throw .inProgress(committed: metrics.committedMembership.logID, effective: inForce)
      }
      switch Joining(of: member, in: metrics, since: asked) {
      case .done(let receipt):
        return receipt
      case .impossible(let error):
        throw .invalid(error)
      case .wait:
        expected = nil
        let before = metrics.effectiveMembership
        try await self.wait("node \(member.id) joins", for: member.id, deadline) { now in
          now.state != .leader || now.effectiveMembership != before
            || Joining(of: member, in: now, since: asked) != .wait
        }
      case .change(let change):
        guard isFirst || (self.core.clock.now() < deadline && !Task.isCancelled) else {
          throw .notCaughtUp(member.id)
        }
        isFirst = false
        do {
          guard try await self.attempt(change, on: inForce) != nil else { continue }
        } catch .notLeader where hasChanged, .noQuorum where hasChanged,
          .transferring where hasChanged
        {
          throw .outcomeUnknown
        }
        // The caller's precondition applies only until the first change succeeds.
        (expected, hasChanged) = (nil, true)
      }
    }
  }

  /// Ends a call of `addVoter` for this server, which would otherwise undo its removal.
  package func cancelAddition(of id: NodeID) { self.core.joining.withLock { $0[id] = nil } }

  /// Takes the vote from a member and removes it; call it on the leader.
  ///
  /// The function returns at once if the server is no member, and may be retried after any error.
  /// The leader itself can be removed; it leads until the change is committed.
  ///
  /// - Throws: ``MembershipChangeError``, which says whether the membership may have changed.
  @discardableResult
  public func removeMember(
    _ id: NodeID, within limit: Duration = .seconds(60)
  ) async throws(MembershipChangeError) -> MembershipReceipt {
    let deadline = self.core.clock.now().advanced(byNanoseconds: limit.nanoseconds)
    self.cancelAddition(of: id)
    while true {
      let metrics = try await self.settled(id, deadline)
      let logged = metrics.committedMembership
      if let logID = logged.logID, let membership = logged.membership, metrics.state == .leader,
        membership.member(id) == nil
      {
        return MembershipReceipt(logID: logID, membership: membership)
      }
      if let receipt = try await self.attempt(
        .batch([.removeVoters([id]), .removeMembers([id])]))
      {
        return receipt
      }
    }
  }

  /// Changes the membership; returns `nil` if another change is in progress or came first.
  ///
  /// - Parameter judged: The membership that the change was chosen for; `nil` if it suits any.
  @discardableResult
  private func attempt(
    _ change: MembershipChange, on judged: LogID? = nil
  ) async throws(MembershipChangeError) -> MembershipReceipt? {
    do {
      return try await self.changeMembership(change, if: judged)
    } catch {
      switch error {
      case .inProgress, .preconditionFailed: return nil
      default: throw error
      }
    }
  }

  /// Waits until no change is in progress or this node does not lead, and returns the metrics at
  /// that time.
  ///
  /// The next change may begin at once, so callers decide by these metrics.
  private func settled(
    _ id: NodeID, _ deadline: Instant
  ) async throws(MembershipChangeError) -> Metrics {
    try await self.wait("no change is in flight", for: id, deadline) { metrics in
      metrics.state != .leader || Joining.isSettled(metrics)
    }
  }

  @discardableResult
  private func wait(
    _ name: String, for id: NodeID, _ deadline: Instant,
    _ isMet: @escaping @Sendable (Metrics) -> Bool
  ) async throws(MembershipChangeError) -> Metrics {
    let rest = self.core.clock.now().nanoseconds(to: deadline)
    do throws(WaitError) {
      return try await self.wait(
        for: WaitCondition(name, isMet), within: .nanoseconds(max(0, rest)))
    } catch {
      switch error {
      case .timedOut, .cancelled: throw .notCaughtUp(id)
      case .stopped(let failure, _, _): throw .stopped(failure)
      }
    }
  }
}

/// The next step towards making a server a voter.
enum Joining: Equatable {
  case done(MembershipReceipt)
  /// The leader is promoting the server, or has no response from it yet.
  case wait
  case change(MembershipChange)
  /// No valid membership can give the server a vote.
  case impossible(MembershipError)

  /// Whether the effective membership is committed and not joint.
  static func isSettled(_ metrics: Metrics) -> Bool {
    metrics.committedMembership == metrics.effectiveMembership
      && metrics.effectiveMembership.membership?.isJoint == false
  }

  /// Chooses the next step; on a node that does not lead, the attempted change fails with the
  /// reason.
  init(of member: Member, in metrics: Metrics, since asked: Timestamp) {
    var marked = member
    marked.isPromotedWhenCaughtUp = true
    guard metrics.state == .leader, let membership = metrics.effectiveMembership.membership,
      let logID = metrics.effectiveMembership.logID
    else {
      self = .change(.addLearners([marked]))
      return
    }
    guard let known = membership.member(member.id) else {
      self = Self.admission(of: marked, to: membership)
      return
    }
    let progress = metrics.replication.first { $0.id == member.id }
    let isVoter = membership.isVoter(member.id)
    let isOther =
      member.incarnation != nil && known.incarnation != nil
      && member.incarnation != known.incarnation
    if progress?.replacedBy != nil || isOther {
      // Remove the former incarnation before adding the new one: a vote never passes between them.
      self = .change(
        isVoter || known.role != member.role
          ? .batch([.removeVoters([member.id]), .removeMembers([member.id])])
          : .batch([.removeMembers([member.id]), .addLearners([marked])]))
    } else if !known.isDescribed(by: member) || known.role != member.role
      || !(isVoter || known.isPromotedWhenCaughtUp)
    {
      marked.keepRecords(of: known)
      self = .change(.updateMembers([marked]))
    } else if !isVoter, known.role == .replica, let progress,
      progress.acknowledgedAt ?? .epoch >= asked,
      progress.isPaused || progress.machineVersion ?? .max < membership.terms.machineVersion
        || membership.terms.hasEnvelopes && progress.machineVersion == nil
    {
      self = .impossible(.outdatedMember(member.id))
    } else if isVoter, Self.isSettled(metrics),
      member.id == metrics.id || progress?.acknowledgedAt ?? .epoch >= asked
    {
      self = .done(MembershipReceipt(logID: logID, membership: membership))
    } else {
      self = .wait
    }
  }

  /// Adds the server as a learner, unless it could never be promoted and the caller would only time
  /// out.
  private static func admission(of marked: Member, to membership: Membership) -> Joining {
    guard !membership.isJoint else { return .wait }
    do throws(MembershipError) {
      _ = try membership.applying(
        .batch([.addLearners([marked]), .addVoters([marked.id])]), retainingRemoved: true)
      return .change(.addLearners([marked]))
    } catch {
      return .impossible(error)
    }
  }
}

extension Member {
  private static let recordPrefix = "raft."

  /// Whether this member has the address, and the name and metadata if given, of the other
  /// description.
  ///
  /// What the library recorded does not count: ``keepRecords(of:)`` keeps it.
  fileprivate func isDescribed(by other: Member) -> Bool {
    self.address == other.address && (other.name.isEmpty || self.name == other.name)
      && other.metadata.allSatisfy { key, value in
        key.hasPrefix(Self.recordPrefix) || self.metadata[key] == value
      }
  }

  /// Keeps what the library recorded about a member, such as an unsafe recovery.
  fileprivate mutating func keepRecords(of known: Member) {
    for (key, value) in known.metadata where key.hasPrefix(Self.recordPrefix) {
      self.metadata[key] = value
    }
  }
}
