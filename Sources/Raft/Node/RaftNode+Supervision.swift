import RaftConcurrency

/// The policies that the surrounding server sets for a node.
package struct Supervision: Sendable {
  /// Whether the node, as a leader, resends lost entries to peers that were rolled back.
  let refillsRolledBackPeers: Bool
  /// Checks the stored membership at the start, and returns whether the node is held.
  ///
  /// A held node sends no requests, until a message of its cluster or ``RaftNode/release()`` shows
  /// that the others reach it. If the function throws, the node does not run.
  let holds: @Sendable (Membership, Incarnation) throws(StorageError) -> Bool

  package init(
    refillsRolledBackPeers: Bool,
    holds: @escaping @Sendable (Membership, Incarnation) throws(StorageError) -> Bool
  ) {
    (self.refillsRolledBackPeers, self.holds) = (refillsRolledBackPeers, holds)
  }
}

extension RaftNode {
  /// Sets the decisions of the server; call it before the node runs.
  package func supervise(_ supervision: Supervision) {
    self.core.supervision.withLock { $0 = supervision }
  }

  /// Stops the node at once, as if its disk had failed.
  package func halt(_ error: StorageError) { self.core.requestStop(.storage(error)) }

  /// Lets a held node take part in its cluster.
  package func release() { self.core.send(ReleaseRequest()) }
}

private struct ReleaseRequest: Request {
  func begin(in driver: inout EngineDriver) { driver.engine.isHeld = false }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {}
}

extension Member {
  /// The key of the cluster's name in the metadata of its members.
  package static let clusterNameKey = "raft.cluster-name"
}
