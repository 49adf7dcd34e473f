import RaftEngine

/// While a leader hands over to a target it appends nothing, so that the target can have it all.
struct NoAppendsDuringTransfer {
  /// The state of a node that is compared before and after a step.
  struct Observation {
    let vote: Vote
    let target: NodeID?
    let last: LogID?
  }

  /// A node has made a step.
  func stepped(_ node: NodeID, from before: Observation, to after: Observation) throws(Finding) {
    guard let target = before.target, after.target == target, after.vote == before.vote,
      after.last != before.last
    else { return }
    throw Finding(
      .quietTransfers,
      """
      node \(node) hands over to \(target) and adds to its log, which ended at \
      \(before.last.map(String.init(describing:)) ?? "nothing")
      """)
  }
}

extension NoAppendsDuringTransfer.Observation {
  init(_ engine: Engine) {
    self.init(vote: engine.vote, target: engine.transferTarget, last: engine.log.last)
  }
}
