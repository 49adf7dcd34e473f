public import RaftCluster

extension RaftServer where Machine: RaftApplication {
  /// Pauses side effects until ``resumeEffects(queue:within:)``; call it on any server.
  ///
  /// The pause is replicated, so it outlasts restarts and changes of the leader. Attempts that have
  /// begun go on to their end. Operations can still ask for effects until the backlog is full, and
  /// timers and completions go on.
  ///
  /// - Parameters:
  ///   - queue: The name of the queue to pause, which need not have effects yet; `nil` for all effects.
  ///   - limit: How long to retry.
  public func pauseEffects(queue: String? = nil, within limit: Duration = .seconds(10))
    async throws(ClusterError)
  {
    try await self.replica.application.pauseEffects(in: queue, within: limit)
  }

  /// Ends a pause of side effects, or the hold with which a restored state begins; call it on any server.
  ///
  /// - Parameters:
  ///   - queue: The name of a paused queue, whose effects still wait if all are held. With `nil`, all
  ///     pauses end, and so does the hold of effects and timers after a restore.
  ///   - limit: How long to retry.
  public func resumeEffects(queue: String? = nil, within limit: Duration = .seconds(10))
    async throws(ClusterError)
  {
    try await self.replica.application.resumeEffects(in: queue, within: limit)
  }
}
