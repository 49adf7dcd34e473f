/// A replica whose machine has another state than others after the same entry.
///
/// Replicas apply the same commands in the same order, so consensus is not the cause. Either the
/// machine depends on more than its commands, or servers run different versions of it, or memory or
/// a snapshot is corrupt.
///
/// The leader of a server or group logs digests of its state. A replica that contradicts one goes out of service
/// until it has fetched the state of another. The leader of bare nodes compares the digests of its peers, and only
/// reports a difference.
///
/// ``Metrics/divergences`` lists what a node knows now; ``NodeEvent/Change/stateDiverged(_:)``
/// reports it when it is found.
public struct StateDivergence: Hashable, Sendable {
  /// Whether it is known which replica has the wrong state.
  @nonexhaustive
  public enum Verdict: Hashable, Sendable {
    /// These nodes are most of the compared replicas and agree with each other, so ``node`` is
    /// wrong.
    case outvoted(by: [NodeID])
    /// The node differs from this leader, and no majority shows which of the two is right.
    case undecided(leader: NodeID)
    /// The node contradicts the digest that this leader has logged; `isReplay` says whether the node was applying
    /// earlier entries from its log store.
    case logged(by: NodeID, isReplay: Bool)
  }

  /// The replica that differs.
  public let node: NodeID
  /// The first compared entry after which it differed; the cause is before it.
  public let index: LogIndex
  /// The digest of its state.
  public let digest: UInt64
  /// The digest of the others.
  public let expected: UInt64
  /// Whether it is known that this node is the wrong one.
  public let verdict: Verdict
}

extension StateDivergence: CustomStringConvertible {
  /// What is wrong, and what to do.
  public var description: String {
    let evidence =
      "(digest \(hexadecimal(self.digest)) instead of \(hexadecimal(self.expected)))"
    switch self.verdict {
    case .outvoted(let others):
      return """
        the state of node \(self.node) differs after entry \(self.index) from that of \
        \(others.map { "node \($0)" }.joined(separator: ", ")) \(evidence): remove the member and \
        add it again with an empty directory, and look for what its machine depends on
        """
    case .logged(let leader, let isReplay):
      let causes: [String] = [
        "a build has changed what an operation does, or which fields are encoded, without a new version",
        "an operation is not deterministic, as with UUID(), Date() or the order of a Set",
      ]
      return """
        the state of node \(self.node) differs after entry \(self.index) from the one that node \
        \(leader) has logged \(evidence): probably \(causes[isReplay ? 0 : 1]), or else \
        \(causes[isReplay ? 1 : 0])
        """
    case .undecided(let leader):
      return """
        the states of nodes \(leader) and \(self.node) differ after entry \(self.index) \
        \(evidence), and no majority tells which is right: compare their data before one is removed
        """
    }
  }
}
