extension Engine {
  /// Whether this node leads with quorum contact, or recently received a message from a leader that
  /// has it.
  ///
  /// The time is an argument because the engine's own can be stale: a node without timers, such as
  /// a learner, takes no steps while it receives nothing.
  package mutating func hasLeaderContact(at now: Instant) -> Bool {
    if self.isLeader { return self.hasQuorumContact }
    return self.leader != nil && self.leaderExpectedUntil.map { now < $0 } ?? false
  }
}
