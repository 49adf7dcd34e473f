extension Engine {
  /// Whether this node leads with quorum contact, or has recently heard a leader that has it.
  ///
  /// Time is an argument because a node without timers, such as a learner, takes no steps while it
  /// hears nothing.
  package mutating func hasLeaderContact(at now: Instant) -> Bool {
    if self.isLeader { return self.hasQuorumContact }
    return self.leader != nil && self.leaderExpectedUntil.map { now < $0 } ?? false
  }
}
