import RaftConcurrency

/// The policies that the surrounding server sets for a node.
package struct Supervision: Sendable {
  /// Whether the node, as a leader, resends lost entries to peers that were rolled back.
  let refillsRolledBackPeers: Bool
  /// Checks the stored membership at the start, and returns why the node is held, if it is.
  ///
  /// A held node sends no requests, until a message of its cluster or its server shows
  /// that the others reach it. If the function throws, the node does not run.
  let holds: @Sendable (Membership, Incarnation) throws(StorageError) -> String?

  package init(
    refillsRolledBackPeers: Bool,
    holds: @escaping @Sendable (Membership, Incarnation) throws(StorageError) -> String?
  ) {
    (self.refillsRolledBackPeers, self.holds) = (refillsRolledBackPeers, holds)
  }
}

extension RaftNode {
  /// Sets the decisions of the server; call it before the node runs.
  package func supervise(_ supervision: Supervision) {
    self.core.setup.withLock { $0.supervision = supervision }
  }

  /// Stops the node at once, as if its disk had failed.
  package func halt(_ error: StorageError) { self.core.requestStop(.storage(error)) }
}

extension Member {
  /// The key of the cluster's name in the metadata of its members.
  package static let clusterNameKey = "raft.cluster-name"
}
