import Synchronization

extension RaftNode {
  /// Sets the group that the node's messages name.
  package func setGroup(_ group: UInt64) { self.core.group.store(group, ordering: .relaxed) }

  /// Notifies the node that a connection from this peer ended although this side did not close it;
  /// for transports.
  ///
  /// The system closes the connections of a process that ends, so a follower can replace its leader
  /// without waiting for the election timeout. Call this after the node got every message of the
  /// connection: a later message of the leader cancels the hint. If the peer is alive, the hint
  /// costs only a few pre-votes, which the other voters reject.
  public func connectionEnded(with peer: NodeID) {
    self.core.post(.input(.connectionEnded(with: peer)))
  }
}
