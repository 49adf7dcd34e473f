/// The result of ``RaftNode/bootstrapIfNew(with:cluster:leadershipRule:)``.
public enum Founding: Hashable, Sendable {
  /// This node bootstrapped it.
  case founded
  /// This node has a log that ends at `last`, or has voted. Nothing was changed.
  ///
  /// It belongs to a cluster, or a node that bootstraps one asked for its vote. The given members
  /// are not compared with those of that cluster.
  case notNew(last: LogID?, vote: Vote)
}

/// The usual name for ``Founding``.
public typealias BootstrapResult = Founding

extension RaftNode {
  /// Bootstraps a cluster with these members at this server's first start, and does nothing at
  /// later ones; a program calls it at every start.
  ///
  /// It waits until the node has read its stores. Let **one** of the servers call it, always the
  /// same one, or give all of them the same cluster id: two servers that bootstrap different
  /// clusters never join. Never call it on a server whose data was lost: add that one again with
  /// ``addVoter(_:within:)`` on the leader.
  ///
  /// - Parameters:
  ///   - members: The members, all of them voters.
  ///   - cluster: The cluster's identity; `nil` for a random one.
  ///   - leadershipRule: How many leaders one term may have.
  /// - Returns: `true` if this call bootstrapped the cluster, durably; `false` if the node has a
  ///   log or a vote from before.
  /// - Throws: ``BootstrapError``, but never ``BootstrapError/notAllowed(last:vote:)``.
  @discardableResult
  public func bootstrapOnce(
    with members: [Member], cluster: ClusterID? = nil,
    leadershipRule: LeadershipRule = .manyPerTerm
  ) async throws(BootstrapError) -> Bool {
    try await self.bootstrapIfNew(with: members, cluster: cluster, leadershipRule: leadershipRule)
      == .founded
  }

  /// As ``bootstrapOnce(with:cluster:leadershipRule:)``; if the node has a history, the result says
  /// which.
  @discardableResult
  public func bootstrapIfNew(
    with members: [Member], cluster: ClusterID? = nil,
    leadershipRule: LeadershipRule = .manyPerTerm
  ) async throws(BootstrapError) -> Founding {
    do {
      try await self.bootstrap(with: members, cluster: cluster, leadershipRule: leadershipRule)
      return .founded
    } catch .notAllowed(let last, let vote) {
      return .notNew(last: last, vote: vote)
    }
  }
}
