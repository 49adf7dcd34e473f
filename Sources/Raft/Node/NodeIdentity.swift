import RaftConcurrency

/// What a node's stores said about it when it started.
package struct NodeIdentity: Sendable {
  package let incarnation: Incarnation
  /// Whether this incarnation has been a member, as opposed to one that has only begun to join.
  package let wasMember: Bool

  init(of id: NodeID, _ recovery: Recovery) {
    self.incarnation = recovery.incarnation
    let members = recovery.memberships.map { $0.membership?.member(id) }
    // A removed node may have a snapshot that is newer than its removal.
    self.wasMember =
      members.contains { $0?.incarnation == recovery.incarnation }
      || recovery.snapshot != nil && members.allSatisfy { $0 == nil }
  }
}

extension RaftNode {
  /// `nil` until the node has read its stores.
  package var identity: NodeIdentity? { self.core.identity.withLock { $0 } }
}
