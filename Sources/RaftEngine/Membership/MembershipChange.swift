/// A change of the members or the voters.
///
/// The cases correspond to those of openraft's `ChangeMembers`:
///
/// | openraft | here |
/// |---|---|
/// | `AddVoterIds(ids)` | ``addVoters(_:)`` |
/// | `AddVoters(nodes)` | ``batch(_:)`` of ``addLearners(_:)`` and ``addVoters(_:)`` |
/// | `RemoveVoters(ids)` | ``removeVoters(_:)`` |
/// | `ReplaceAllVoters(ids)` | ``replaceVoters(_:)`` |
/// | `AddNodes(nodes)` | ``addLearners(_:)`` |
/// | `SetNodes(nodes)` | ``updateMembers(_:)`` |
/// | `RemoveNodes(ids)` | ``removeMembers(_:)`` |
/// | `ReplaceAllNodes(nodes)` | ``replaceMembers(_:)`` |
/// | `Batch(changes)` | ``batch(_:)`` |
///
/// A change without an effect succeeds, and costs an entry.
public indirect enum MembershipChange: Hashable, Sendable {
  /// Makes these members voters; each must be a member already.
  case addVoters([NodeID])
  /// Takes the vote from these members; other ids are ignored.
  case removeVoters([NodeID])
  /// Makes exactly these members the voters.
  case replaceVoters([NodeID])
  /// Adds learners; existing members keep their descriptions.
  case addLearners([Member])
  /// Replaces the descriptions of members, and adds those that are missing as learners; votes stay
  /// as they are.
  ///
  /// A description without an incarnation keeps the known one.
  ///
  /// A voter may move to another address with its data. Once its incarnation is known, a server
  /// without that data is rejected there.
  case updateMembers([Member])
  /// Removes members. Voters must lose their vote first, possibly earlier in the same batch.
  case removeMembers([NodeID])
  /// Makes exactly these servers the members; all voters must be among them.
  ///
  /// A description without an incarnation keeps the known one.
  case replaceMembers([Member])
  /// Several changes, in order, as one.
  case batch([MembershipChange])
}

extension Membership {
  /// The next membership on the way to the requested one.
  ///
  /// If the voters change, it is the joint membership of the old and the new set, and its
  /// ``leavingRule`` says what follows. Otherwise it is the requested membership. In both cases it
  /// has a configuration in common with this one, so quorums of the two intersect (extended joint
  /// consensus).
  ///
  /// - Throws: ``MembershipError`` if the result would not be valid.
  /// - Precondition: this membership is not joint.
  package func applying(
    _ change: MembershipChange, retainingRemoved: Bool
  ) throws(MembershipError) -> Membership {
    precondition(!self.isJoint, "a change of a joint membership: \(self)")
    let voters = self.configurations[0]
    var draft = Draft(voters: voters, members: self.members)
    draft.apply(change)
    try self.checkVoters(in: draft)
    try self.checkRoles(in: draft)
    draft.clearPromotionMarks(of: voters + draft.voters)
    let wanted = try Membership(
      configurations: [draft.voters], members: draft.members, terms: self.terms)
    guard wanted.configurations[0] != voters else { return wanted }
    // The joint membership still needs the removed voters; they are dropped at its end.
    let removed = self.members.filter { voters.contains($0.id) && wanted.member($0.id) == nil }
    let demoted = voters.filter { wanted.member($0) != nil && !wanted.isVoter($0) }
    let leavingRule: LeavingRule =
      switch (retainingRemoved, removed.isEmpty) {
      case (true, true): .retain
      case (true, false): .drop(except: demoted)
      case (false, _): .drop(except: [])
      }
    return try Membership(
      configurations: [voters, wanted.configurations[0]], members: wanted.members + removed,
      leavingRule: leavingRule, terms: self.terms)
  }

  /// Rejects a change that removes a member which stays a voter, or changes a voter's incarnation.
  private func checkVoters(in draft: Draft) throws(MembershipError) {
    for voter in self.configurations[0] {
      guard let described = draft.members.first(where: { $0.id == voter }) else {
        guard !draft.voters.contains(voter) else { throw .removedVoter(voter) }
        continue
      }
      guard let known = self.member(voter)?.incarnation else { continue }
      guard described.incarnation == known else { throw .exchangedIncarnation(voter) }
    }
  }

  /// Rejects a change of a member's role: a former witness has no payloads.
  ///
  /// A removed member can be added again in another role.
  private func checkRoles(in draft: Draft) throws(MembershipError) {
    for member in draft.members {
      guard let known = self.member(member.id) else { continue }
      guard known.role == member.role else { throw .exchangedRole(member.id) }
    }
  }

  /// The membership after this joint one: the new configuration alone.
  ///
  /// - Precondition: this membership is joint.
  package func leavingJoint() -> Membership {
    precondition(self.isJoint, "leaving a membership that is not joint: \(self)")
    let voters = self.configurations[1]
    let kept: [Member]
    switch self.leavingRule {
    case .retain:
      kept = self.members
    case .drop(let exceptions):
      let gone = self.configurations[0].filter {
        !voters.contains($0) && !exceptions.contains($0)
      }
      kept = self.members.filter { !gone.contains($0.id) }
    }
    do {
      return try Membership(configurations: [voters], members: kept, terms: self.terms)
    } catch {
      preconditionFailure("leaving \(self): \(error)")
    }
  }

  /// Members and voters while a change is applied.
  private struct Draft {
    var voters: [NodeID]
    var members: [Member]

    mutating func apply(_ change: MembershipChange) {
      switch change {
      case .addVoters(let ids):
        for id in ids where !self.voters.contains(id) { self.voters.append(id) }
      case .removeVoters(let ids):
        self.voters.removeAll { ids.contains($0) }
      case .replaceVoters(let ids):
        self.voters = []
        self.apply(.addVoters(ids))
      case .addLearners(let added):
        let known = self.members
        self.members += added.filter { member in !known.contains { $0.id == member.id } }
      case .updateMembers(let described):
        let known = self.members
        self.members.removeAll { old in described.contains { $0.id == old.id } }
        self.members += Self.keepingIncarnations(described, known: known)
      case .removeMembers(let ids):
        self.members.removeAll { ids.contains($0.id) }
      case .replaceMembers(let wanted):
        self.members = Self.keepingIncarnations(wanted, known: self.members)
      case .batch(let changes):
        for change in changes { self.apply(change) }
      }
    }

    /// Clears the promotion marks of voters, which would otherwise be promoted again after a
    /// demotion.
    mutating func clearPromotionMarks(of voters: [NodeID]) {
      for position in self.members.indices where voters.contains(self.members[position].id) {
        self.members[position].isPromotedWhenCaughtUp = false
      }
    }

    private static func keepingIncarnations(_ described: [Member], known: [Member]) -> [Member] {
      described.map { member in
        var member = member
        member.incarnation =
          member.incarnation ?? known.first { $0.id == member.id }?.incarnation
        return member
      }
    }
  }
}
