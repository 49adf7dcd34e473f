/// Whether a term can have several leaders; fixed when a cluster is bootstrapped.
///
/// With ``manyPerTerm`` all votes are ordered, so two candidates of a term cannot block each other:
/// the one with the higher node ID can still win. With ``onePerTerm``, the paper's rule, a node
/// votes for one candidate of a term and rejects the others.
public enum LeadershipRule: UInt8, Hashable, Sendable, CaseIterable {
  /// A term can have several leaders, one after the other, in the order of their node IDs.
  case manyPerTerm = 0
  /// A term has at most one leader (Raft paper §5.2).
  case onePerTerm = 1

  /// Whether a node that holds the vote `old` may adopt `new`.
  ///
  /// For some pairs of votes, neither may follow the other.
  public func allows(_ new: Vote, after old: Vote) -> Bool {
    if new.leader == old.leader {
      return new.isCommitted || !old.isCommitted
    }
    if new.leader.term != old.leader.term {
      return new.leader.term > old.leader.term
    }
    switch self {
    case .manyPerTerm:
      return new.leader.node > old.leader.node
    case .onePerTerm:
      // A quorum elected `new`; nodes that voted for another candidate of the term follow it.
      return new.isCommitted && !old.isCommitted
    }
  }
}
