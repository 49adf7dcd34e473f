public import RaftCluster

extension RaftServer where Machine: RaftApplication {
  /// Gives the side effects that are given up another attempt, as from a dead-letter queue; call it on any server.
  ///
  /// Each effect is retried once, the oldest first, even if it is given up again during the call. The call does not
  /// wait for the last attempts. But it leaves a quarter of the backlog, and of the capacity of each queue, to new
  /// effects, so with many effects it goes at the pace of the handler.
  ///
  /// - Parameters:
  ///   - queue: Only the effects of the queue whose name has these bytes; `nil` for all.
  ///   - name: Only the effects whose name has these bytes; `nil` for all.
  ///   - limit: How long the call may go without progress.
  /// - Returns: How many effects were retried.
  /// - Throws: `ClusterError`, of the kind `outcomeUnknown` if some effects may have been retried.
  @discardableResult
  public func retryGivenUpEffects(
    queue: String? = nil, name: String? = nil, within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> Int {
    try await self.replica.application.complete(
      GivenUpPass(.retry, queue: queue, name: name), within: limit)
  }

  /// Drops the side effects that are given up, without applying their completions again; call it on any server.
  ///
  /// An effect that someone else retries at the same time may be removed all the same, as by
  /// ``removeEffect(_:within:)``. Its completion never takes that for a success.
  ///
  /// - Parameters:
  ///   - queue: Only the effects of the queue whose name has these bytes; `nil` for all.
  ///   - name: Only the effects whose name has these bytes; `nil` for all.
  ///   - limit: How long the call may go without progress.
  /// - Returns: How many effects were removed.
  /// - Throws: `ClusterError`, of the kind `outcomeUnknown` if some effects may have been removed.
  @discardableResult
  public func removeGivenUpEffects(
    queue: String? = nil, name: String? = nil, within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> Int {
    try await self.replica.application.complete(
      GivenUpPass(.removal, queue: queue, name: name), within: limit)
  }
}
