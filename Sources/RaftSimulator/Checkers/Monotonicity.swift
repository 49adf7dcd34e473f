import RaftEngine

/// Checks that a node's vote, commit position and applied position never go back while it runs.
struct Monotonicity: Hashable {
  /// What a node was at when it was last looked at.
  private struct Position: Hashable {
    var vote: Vote
    var committed: LogID?
    var applied: LogID?
  }

  let rule: LeadershipRule
  private var positions: [Position]

  init(rule: LeadershipRule, nodeCount: Int) {
    self.rule = rule
    self.positions = Array(
      repeating: Position(vote: .initial, committed: nil, applied: nil), count: nodeCount)
  }

  /// A node starts: what it lost without having said it is forgotten.
  mutating func started(_ node: NodeID, vote: Vote, committed: LogID?, applied: LogID?) {
    self.positions[Int(node.rawValue) - 1] = Position(
      vote: vote, committed: committed, applied: applied)
  }

  mutating func stepped(
    _ node: NodeID, vote: Vote, committed: LogID?, applied: LogID?
  ) throws(Finding) {
    let before = self.positions[Int(node.rawValue) - 1]
    guard vote == before.vote || self.rule.allows(vote, after: before.vote) else {
      throw Finding(.monotony, "node \(node) went back from vote \(before.vote) to \(vote)")
    }
    guard committed == before.committed || committed.isAtLeast(before.committed) else {
      throw Finding(.monotony, "the commit position of node \(node) went back")
    }
    guard applied == before.applied || applied.isAtLeast(before.applied) else {
      throw Finding(.monotony, "the applied position of node \(node) went back")
    }
    self.started(node, vote: vote, committed: committed, applied: applied)
  }
}
