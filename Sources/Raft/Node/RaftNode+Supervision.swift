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
  /// Whether the stored membership may be out of date, so that the node starts *unconfirmed*.
  ///
  /// It then neither votes nor campaigns, until a leader reaches it or its server confirms it.
  package var needsConfirmation: (@Sendable (LoggedMembership, Incarnation) -> Bool)?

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

  /// Lets an unconfirmed node take part in elections.
  package func confirmMembership() { self.updateEngine { $0.isUnconfirmed = false } }

  /// Tells the node of a committed membership that its log may lack.
  package func note(laterMembership committed: LogID) {
    self.updateEngine { $0.note(laterMembership: committed) }
  }

  private func updateEngine(_ change: @escaping @Sendable (inout Engine) -> Void) {
    self.core.send(
      DriverRequest { driver in
        change(&driver.engine)
        driver.step(.elapsed)
      })
  }

  /// Stops the node at once, as if its disk had failed.
  package func halt(_ error: StorageError) { self.core.requestStop(.storage(error)) }
}

extension Member {
  /// The key of the cluster's name in the metadata of its members.
  package static let clusterNameKey = "raft.cluster-name"
}
