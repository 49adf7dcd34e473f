package import Raft

/// A leader's next step to move its group to the servers that the registry assigns to it.
///
/// New replicas are learners until they have caught up; one joint change then replaces the voters.
package enum MoveStep: Hashable {
  case change(MembershipChange)
  case addLearners([Member])
  case replaceVoters([NodeID])
  /// A learner is catching up, or a change is under way.
  case wait
  /// The successors of all lost replicas vote, and the rest of the move waits.
  case rebuilt
  case done

  /// Whether a peer can vote or lead: it is current by time, and lacks so few entries that the
  /// writes which wait for it do not wait long.
  package static func isCurrent(_ peer: Metrics.Replication, in metrics: Metrics) -> Bool {
    metrics.isCurrent(peer) && peer.matched.nextIndex + 100 >= metrics.lastLogID.nextIndex
  }

  /// Chooses the step by the leader's metrics; the members have the assigned incarnations.
  ///
  /// - Parameter lost: The servers whose replicas were lost. Their successors vote as soon as they
  ///   can, since the rest of a move may wait for an absent server.
  package init(towards wanted: [Member], _ metrics: Metrics, present: [NodeID], lost: [NodeID]) {
    guard metrics.state == .leader, metrics.committedMembership == metrics.effectiveMembership,
      let membership = metrics.effectiveMembership.membership, !membership.isJoint
    else {
      self = .wait
      return
    }
    let ids = wanted.map(\.id).sorted()
    let replaced = wanted.filter { !membership.acceptsIncarnation($0.incarnation, as: $0.id) }.map(
      \.id)
    let surplus = membership.learners.filter { !ids.contains($0) }
    let missing = wanted.filter { !membership.isMember($0.id) }
    if !replaced.isEmpty || !surplus.isEmpty {
      self = .change(.batch([.removeVoters(replaced), .removeMembers(replaced + surplus)]))
    } else if case let reachable = missing.filter({ present.contains($0.id) }), !reachable.isEmpty {
      self = .addLearners(reachable)
    } else if membership.voters == ids {
      self = .done
    } else {
      let current = metrics.replication.filter { Self.isCurrent($0, in: metrics) }
      let ready = ids.filter { id in id == metrics.id || current.contains { $0.id == id } }
      let rebuilt = membership.learners.filter { lost.contains($0) && ready.contains($0) }
      // Without a working majority of the new voters, the joint membership would stop the group.
      if missing.isEmpty, membership.learners.allSatisfy(ready.contains),
        Redundancy(of: ids, where: ready.contains).works()
      {
        self = .replaceVoters(ids)
      } else if !rebuilt.isEmpty {
        self = .replaceVoters(membership.voters + rebuilt)
      } else {
        let successors = lost.filter(ids.contains)
        self = !successors.isEmpty && successors.allSatisfy(membership.isVoter) ? .rebuilt : .wait
      }
    }
  }
}

/// Chooses the leaderships that a server gives away, so that all lead about equally many groups.
///
/// A server gives away only what it has above the mean, so several can do so at once. Preferred
/// servers take leaderships from the others, and compare their counts only with each other.
package struct LeaderBalance {
  /// The leaderships of the other servers that take more.
  private var others: [NodeID: Int]
  private var own: Int
  private let mean: Double
  /// A smaller difference is not worth the transfers.
  private let tolerance: Int
  private let isLeaving: Bool
  /// The other servers that are preferred if and only if this one is.
  private let equals: Set<NodeID>
  /// The preferred servers that take this server's leaderships.
  private let due: [NodeID]

  /// Creates the balance of one round.
  ///
  /// - Parameters:
  ///   - isLeaving: Whether this server gives all of its leaderships away.
  ///   - evensOut: Whether the counts alone are a reason for transfers.
  ///   - unequal: The servers that are preferred if this one is not, and the other way round.
  ///   - due: Those of them that take this server's leaderships now.
  package init(
    own: Int, others: [NodeID: Int], isLeaving: Bool, evensOut: Bool, unequal: [NodeID] = [],
    due: [NodeID] = []
  ) {
    (self.own, self.others, self.isLeaving, self.due) = (own, others, isLeaving, due)
    let equals = others.filter { isLeaving || !unequal.contains($0.key) }
    self.equals = Set(equals.keys)
    self.mean = isLeaving ? 0 : Double(equals.values.reduce(own, +)) / Double(equals.count + 1)
    self.tolerance = isLeaving ? .min / 2 : !evensOut ? .max : 1 + Int(self.mean) / 100
  }

  /// Whether no transfer would improve the counts.
  package var isEven: Bool {
    Double(self.own) <= self.mean
      || self.others.allSatisfy { !self.equals.contains($0) || self.own - $1 <= self.tolerance }
  }

  /// Whether neither the counts nor a preference call for a transfer.
  package var isSettled: Bool { self.isEven && (self.due.isEmpty || self.own <= 0) }

  /// The server that shall take over the group with these metrics, if any.
  ///
  /// A server that reaches more of the group's members comes first, whatever the counts. For the
  /// counts alone, a leadership goes only to a server that reaches them all.
  package mutating func successor(
    in metrics: Metrics, over links: LinkMonitor, except others: [NodeID] = []
  ) -> NodeID? {
    guard metrics.hasQuorumContact, metrics.transferTarget == nil,
      let membership = metrics.effectiveMembership.membership, !membership.isJoint
    else { return nil }
    let members = membership.members.map(\.id)
    // Writes wait during a transfer, so the successor must have nearly all entries.
    let candidates = metrics.replication.filter {
      membership.isVoter($0.id) && MoveStep.isCurrent($0, in: metrics) && !others.contains($0.id)
    }
    let missed = links.brokenCount(from: metrics.id, to: members)
    let counted = candidates.compactMap { peer -> (Int, Int, Int, NodeID)? in
      guard let count = self.others[peer.id] else { return nil }
      let doubts = links.doubtfulCount(from: peer.id, to: members)
      let isBetter = doubts < missed && links.isKnown(peer.id)
      let isDue = self.due.contains(peer.id)
      let isEvener =
        self.equals.contains(peer.id) && !self.isEven && self.own - count > self.tolerance
      guard self.isLeaving || isBetter || (isDue || isEvener) && doubts == 0 else { return nil }
      return (doubts, isDue ? 0 : 1, count, peer.id)
    }
    guard let (_, _, count, id) = counted.min(by: <) else { return nil }
    (self.own, self.others[id]) = (self.own - 1, count + 1)
    return id
  }
}
