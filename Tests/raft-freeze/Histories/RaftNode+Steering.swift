import Raft

extension RaftNode {
  /// Waits until one of these nodes leads, and returns it.
  static func leader(among nodes: [RaftNode]) async throws -> RaftNode {
    var leader: RaftNode = nodes[0]
    try await poll(for: "a leader") {
      leader = nodes.first { $0.metrics.state == .leader } ?? leader
      return leader.metrics.state == .leader
    }
    return leader
  }

  /// Lets each node put all that was acknowledged into a snapshot, and purge it from its log.
  ///
  /// - Returns: A check for the end of the history, which throws if a later snapshot has taken the place
  ///   of entries that must stay in the log.
  static func compact(_ nodes: [RaftNode]) async throws -> () throws -> Void {
    guard let last = try await self.leader(among: nodes).metrics.lastLogID?.index else {
      throw HistoryError(description: "the leader's log is empty")
    }
    for node in nodes {
      try await poll(for: "a node to catch up") { node.metrics.applied?.index ?? 0 >= last }
      node.triggers.buildSnapshot()
      try await poll(for: "a snapshot and a purge") { node.metrics.purged?.index ?? 0 >= last }
    }
    let snapshots: [LogID?] = nodes.map(\.metrics.snapshot)
    return {
      guard nodes.map(\.metrics.snapshot) == snapshots else { throw HistoryError.laterSnapshot }
    }
  }
}
