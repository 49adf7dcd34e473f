public import RaftCluster

extension RaftServer where Machine: RaftApplication {
  /// Retries the side effects that are given up, as from a dead-letter queue; call it on any
  /// server.
  ///
  /// Each effect is retried once, oldest first, even if it is given up again during the call. The
  /// call does not wait for the last attempts to end. It leaves a quarter of the backlog, and of
  /// each queue's capacity, free for new effects. With many effects, it therefore proceeds at the
  /// pace of the handler.
  ///
  /// - Parameters:
  ///   - queue: Selects the effects of the queue with exactly this name; `nil` for all.
  ///   - name: Selects the effects with exactly this name; `nil` for all.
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

  /// Removes the side effects that are given up; call it on any server.
  ///
  /// Their completions are not applied again. An effect that someone else retries at the same time
  /// may still be removed, as by ``removeEffect(_:within:)``. Its completion never sees that as a
  /// success.
  ///
  /// - Parameters:
  ///   - queue: Selects the effects of the queue with exactly this name; `nil` for all.
  ///   - name: Selects the effects with exactly this name; `nil` for all.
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
