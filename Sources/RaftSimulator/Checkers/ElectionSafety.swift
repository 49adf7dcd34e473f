import RaftEngine

/// Checks that each leadership belongs to one process of one node, and that a term has one leader
/// where the cluster's rule demands it (§3.2, Figure 3.2).
struct ElectionSafety: Hashable {
  private struct Elected: Hashable {
    let leader: LeaderID
    let run: Int
  }

  let rule: LeadershipRule
  /// Sorted by leadership.
  private var elected: [Elected] = []

  init(rule: LeadershipRule) {
    self.rule = rule
  }

  mutating func elected(_ leader: LeaderID, node: NodeID, run: Int) throws(Finding) {
    guard leader.node == node else {
      throw Finding(.electionSafety, "node \(node) leads under \(leader), another node's vote")
    }
    var index = self.elected.count
    while index > 0, self.elected[index - 1].leader > leader { index -= 1 }
    if index > 0 {
      let known = self.elected[index - 1]
      guard known.leader != leader else {
        throw Finding(
          .electionSafety,
          "node \(node) leads under \(leader) in incarnations \(known.run) and \(run)")
      }
      try self.check(leader, known.leader)
    }
    if index < self.elected.count { try self.check(leader, self.elected[index].leader) }
    self.elected.insert(Elected(leader: leader, run: run), at: index)
  }

  /// Who leads was chosen: a quorum's durable votes are for it, or have gone on since (§3.4).
  ///
  /// - Parameter vote: The vote on a voter's disk; `nil` of a voter that lost a disk, and perhaps
  ///   the vote with it.
  func chosen(
    _ leader: LeaderID, by membership: Membership, vote: (NodeID) -> Vote?
  ) throws(Finding) {
    let isChosen = membership.isQuorum { self.mayHaveChosen(leader, vote($0)) }
    guard !isChosen else { return }
    throw Finding(.electionSafety, "\(leader) leads without the votes of a quorum of \(membership)")
  }

  /// Unnamed voters may have lost their disks, so a majority of named ones chose the leader; or one
  /// of them, while a new cluster has fewer.
  func vouched(for leader: LeaderID, by membership: Membership, vote: (NodeID) -> Vote?)
    throws(Finding)
  {
    let voters = membership.configurations[0]
    let named = voters.filter { membership.incarnation(of: $0) != nil }
    let needed = 2 * named.count > voters.count ? voters.count / 2 + 1 : min(named.count, 1)
    guard named.count(where: { self.mayHaveChosen(leader, vote($0)) }) < needed else { return }
    throw Finding(.electionSafety, "\(leader) leads by the votes of unnamed incarnations")
  }

  private func mayHaveChosen(_ leader: LeaderID, _ vote: Vote?) -> Bool {
    guard let vote else { return true }
    return vote.leader == leader || vote.term > leader.term
      || self.rule == .manyPerTerm && vote.leader > leader
  }

  private func check(_ one: LeaderID, _ other: LeaderID) throws(Finding) {
    guard self.rule == .manyPerTerm || one.term != other.term else {
      throw Finding(.electionSafety, "\(one) and \(other) lead in one term")
    }
  }
}
