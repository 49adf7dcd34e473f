package import RaftService

/// A leader that a server follows, but that did not respond to an observer, as behind a forwarded port.
package struct UnreachedLeader: CustomStringConvertible {
  package let id: NodeID
  package let follower: NodeID

  package var description: String {
    "node \(self.follower) follows leader \(self.id), which was not reached from here"
  }
}

extension [ServerStatus] {
  /// The leader that the newest of these servers names, if it is not among them.
  package var unreachedLeader: UnreachedLeader? {
    let term = self.map(\.term).max()
    for status in self where status.term == term {
      // A host is ready while any of its groups works.
      guard status.hasLeaderContact ?? (status.readiness.passes && status.health?.isHost == false),
        let id = status.leader, !self.contains(where: { $0.id == id })
      else { continue }
      return UnreachedLeader(id: id, follower: status.id)
    }
    return nil
  }
}
