package import Raft

/// When a cluster removes a member that no longer responds, or replaces a voter that cannot work.
///
/// A server that was removed this way joins again by itself if it returns.
public struct DeadVoterPolicy: Hashable, Sendable {
  /// How long a member must be silent or unfit, under one leader; longer than any restart that you plan.
  ///
  /// It is at least twice `Configuration.electionTimeoutMax`.
  public var timeout: Duration
  /// How many voters the cluster keeps; at least 3.
  public var minimumVoters: Int
  /// Whether a permanent learner that works takes the place of a voter that is dead or unfit.
  ///
  /// An unfit voter responds, but has paused, has a full or stalled disk, or takes no entries. It
  /// becomes a permanent learner.
  public var promotesLearners: Bool

  /// Creates a policy.
  public init(after timeout: Duration, minimumVoters: Int = 3, promotesLearners: Bool = false) {
    (self.timeout, self.minimumVoters) = (timeout, minimumVoters)
    self.promotesLearners = promotesLearners
  }

  /// The learners that may take a voter's place in a membership that is not joint, the best first.
  ///
  /// A spare that works always adds to the redundancy, however many other voters have failed.
  func spares(for failed: NodeID, in membership: Membership) -> [Member] {
    // A newcomer that never voted must not use up a spare.
    guard self.promotesLearners, membership.shallVote(failed),
      membership.isVoter(failed) || membership.voters.count < self.minimumVoters
    else { return [] }
    let (rest, zone) = (membership.voters.filter { $0 != failed }, membership.member(failed)?.zone)
    func rank(_ spare: Member) -> (Int, Int, Int, NodeID) {
      let neighbors = rest.count { spare.zone != nil && membership.member($0)?.zone == spare.zone }
      let isCrowded = membership.hasZoneMajority(rest + [spare.id])
      return (isCrowded ? 1 : 0, spare.zone == zone ? 0 : 1, neighbors, spare.id)
    }
    return membership.members.filter {
      membership.isPermanentLearner($0.id) && $0.role == .replica
        && (!membership.hasZoneMajority(rest + [$0.id])
          || membership.hasZoneMajority(rest + [failed]))
    }
    .sorted { rank($0) < rank($1) }
  }

  /// Why a dead member that no spare replaces must stay in a membership that is not joint.
  ///
  /// - Parameter working: The members that are current, and have just failed to reach it.
  func objection(toRemoving dead: NodeID, in membership: Membership, working: [NodeID]) -> String? {
    let rest = membership.voters.filter { $0 != dead }
    let voters = rest + (membership.shallVote(dead) ? [dead] : [])
    // The other side of a partition looks like several dead servers.
    guard
      rest.allSatisfy(working.contains)
        || Redundancy(of: voters, where: working.contains).works(margin: 1)
    else {
      let silent = voters.filter { !working.contains($0) }.sorted()
      return "the voters \(silent) do not work, which may be a partition"
    }
    guard membership.shallVote(dead),
      membership.isVoter(dead) || membership.voters.count < self.minimumVoters
    else { return nil }
    guard rest.count >= self.minimumVoters else {
      return "the cluster keeps at least \(self.minimumVoters) voters: add a server"
    }
    return membership.hasZoneMajority(rest) && !membership.hasZoneMajority(voters)
      ? "one zone would have most of the other voters" : nil
  }
}

extension Membership {
  fileprivate func hasZoneMajority(_ ids: [NodeID]) -> Bool {
    ids.map { self.member($0)?.zone }.hasZoneMajority
  }
}

/// What a member says about its ability to do a voter's work.
package struct Fitness: Hashable, Sendable, Codable {
  var cluster: ClusterID?
  /// `nil` if it knows of none.
  var problem: String?
}

extension Fitness {
  /// `nil` if the question is meant for another node.
  ///
  /// - Parameter problem: One that lies outside the node.
  package init?(of node: RaftNode<some StateMachine>, askedAs id: NodeID, problem: String? = nil) {
    guard id == node.id else { return nil }
    let own = node.problems.withholding([.readiness, .leading])?.description
    self.init(cluster: node.metrics.cluster, problem: (own ?? problem).map { "\($0.prefix(300))" })
  }
}

/// Measures for how long each member has not responded to this leader, or has responded but been unfit.
///
/// Only time in which the leader ran and had a majority counts, so that its own pause or isolation
/// is not taken for the death of others.
struct FailureTimer {
  private var leadership: LeaderID?
  private var notedAt = Instant.distantFuture
  private var silences: [NodeID: (acknowledgedAt: Timestamp?, length: Duration)] = [:]
  /// The reason is `nil` unless the member was unfit at the last call.
  private var unfitness: [NodeID: (matched: LogID?, length: Duration, reason: String?)] = [:]

  /// Adds the time since the last call, or `step` if that is less.
  ///
  /// - Parameter fitness: What members have just said; without that, their time as unfit stands still.
  mutating func note(
    _ metrics: Metrics, fitness: [NodeID: Fitness] = [:], at now: Instant, step: Duration
  ) {
    let former = exchange(&self, with: Self())
    (self.leadership, self.notedAt) = (metrics.hasQuorumContact ? metrics.leadership : nil, now)
    guard self.leadership == former.leadership, self.leadership != nil, former.notedAt <= now,
      let membership = metrics.effectiveMembership.membership
    else { return }
    let elapsed = min(now - former.notedAt, step)
    for peer in metrics.replication where membership.isMember(peer.id) {
      let (silence, known) = (former.silences[peer.id], former.unfitness[peer.id])
      let length = silence.map {
        $0.acknowledgedAt == peer.acknowledgedAt ? $0.length + elapsed : .zero
      }
      self.silences[peer.id] = (peer.acknowledgedAt, length ?? .zero)
      guard membership.shallVote(peer.id) else { continue }
      guard let fitness = fitness[peer.id] else {
        self.unfitness[peer.id] = known.map { ($0.matched, $0.length, nil) }
        continue
      }
      // One that catches up is not unfit, however long that takes.
      let isStuck =
        !metrics.isCurrent(peer) && peer.matched == known?.matched
        && (peer.phase != .sendingSnapshot || peer.trouble != nil)
      let reason =
        fitness.problem ?? (peer.isPaused ? "it has paused" : isStuck ? "it takes no entries" : nil)
      let total = known.flatMap { reason == nil ? nil : $0.length + elapsed }
      self.unfitness[peer.id] = (peer.matched, total ?? .zero, reason)
    }
  }

  func members(silentFor limit: Duration) -> [NodeID] {
    self.silences.filter { $0.value.length >= limit }.keys.sorted()
  }

  /// The voters that are still unfit, with the reasons.
  func voters(unfitFor limit: Duration) -> [NodeID: String] {
    self.unfitness.compactMapValues { $0.length >= limit ? $0.reason : nil }
  }

  mutating func resetSilence(of id: NodeID) { self.silences[id] = nil }
}
