import RaftConcurrency

/// What a node's stores said about it when it started.
package struct NodeIdentity: Sendable {
  package let incarnation: Incarnation
  /// Whether this incarnation has been a member, as opposed to one that has only begun to join.
  package let wasMember: Bool
  /// The time of the last entry that the node found at its start, and the time of that start.
  package let downtime: (from: Timestamp, through: Timestamp)

  init(of id: NodeID, _ recovery: Recovery, at start: Timestamp) {
    self.incarnation = recovery.incarnation
    self.downtime = (recovery.engine.lastTimestamp, start)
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
