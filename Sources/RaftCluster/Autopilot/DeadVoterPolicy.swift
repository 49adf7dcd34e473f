import Raft

/// When a cluster removes or replaces a voter that no longer responds.
///
/// A server that was removed this way joins again by itself if it returns.
public struct DeadVoterPolicy: Hashable, Sendable {
  /// How long a voter must be silent, under one leader; longer than any restart that you plan.
  ///
  /// It is at least twice `Configuration.electionTimeoutMax`.
  public var timeout: Duration
  /// How many voters the cluster keeps; at least 3.
  public var minimumVoters: Int
  /// Whether a permanent learner that is current takes the dead voter's place.
  public var promotesLearners: Bool

  /// Creates a policy.
  public init(after timeout: Duration, minimumVoters: Int = 3, promotesLearners: Bool = false) {
    (self.timeout, self.minimumVoters) = (timeout, minimumVoters)
    self.promotesLearners = promotesLearners
  }

  /// What a leader does about a voter that has been silent for too long.
  enum Decision: Hashable {
    case remove
    case replace(by: NodeID)
    case keep(String)
  }

  /// Decides by a membership that is not joint.
  ///
  /// - Parameter working: The members that are current, and have just failed to reach the voter.
  func decide(on dead: NodeID, in membership: Membership, working: [NodeID]) -> Decision {
    let voters = membership.voters + (membership.isVoter(dead) ? [] : [dead])
    let silent = voters.filter { !working.contains($0) }
    // The other side of a partition looks like several dead servers.
    guard silent == [dead] || Redundancy(of: voters, where: working.contains).works(margin: 1)
    else {
      return .keep("the voters \(silent) do not work, which may be a partition")
    }
    // A newcomer that never voted must not use up a spare.
    guard membership.isVoter(dead) || membership.voters.count < self.minimumVoters else {
      return .remove
    }
    func hasZoneMajority(_ ids: [NodeID]) -> Bool {
      ids.map { membership.member($0)?.zone }.hasZoneMajority
    }
    func isSpread(_ ids: [NodeID]) -> Bool { !hasZoneMajority(ids) || hasZoneMajority(voters) }
    let (rest, zone) = (voters.filter { $0 != dead }, membership.member(dead)?.zone)
    let spares = membership.members.filter {
      self.promotesLearners && membership.isPermanentLearner($0.id) && $0.role == .replica
        && working.contains($0.id) && isSpread(rest + [$0.id])
    }
    if let spare = spares.first(where: { $0.zone == zone }) ?? spares.first {
      return .replace(by: spare.id)
    }
    guard rest.count >= self.minimumVoters else {
      return .keep("the cluster keeps at least \(self.minimumVoters) voters: add a server")
    }
    return isSpread(rest) ? .remove : .keep("one zone would have most of the other voters")
  }
}

/// Measures for how long each voter has not responded to this leader.
///
/// Only time in which the leader ran and had a majority counts, so that its own pause or isolation
/// is not taken for the death of others.
struct SilenceTimer {
  private var leadership: LeaderID?
  private var notedAt = Instant.distantFuture
  private var silences: [NodeID: (acknowledgedAt: Timestamp?, length: Duration)] = [:]

  /// Adds the time since the last call, or `step` if that is less.
  mutating func note(_ metrics: Metrics, at now: Instant, step: Duration) {
    let leadership = metrics.hasQuorumContact ? metrics.leadership : nil
    let isSame = exchange(&self.leadership, with: leadership) == leadership
    let (former, before) = (exchange(&self.silences, with: [:]), exchange(&self.notedAt, with: now))
    guard isSame, leadership != nil, before <= now else { return }
    for peer in metrics.replication
    where metrics.effectiveMembership.membership?.shallVote(peer.id) == true {
      let known = former[peer.id].flatMap { $0.acknowledgedAt == peer.acknowledgedAt ? $0 : nil }
      let length = known.map { $0.length + min(now - before, step) } ?? .zero
      self.silences[peer.id] = (peer.acknowledgedAt, length)
    }
  }

  func voters(silentFor limit: Duration) -> [NodeID] {
    self.silences.filter { $0.value.length >= limit }.keys.sorted()
  }

  mutating func reset(_ id: NodeID) { self.silences[id] = nil }
}
