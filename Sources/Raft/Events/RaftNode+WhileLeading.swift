import RaftConcurrency

extension RaftNode {
  /// Runs the body each time this node leads, once for each leadership, and cancels it when the
  /// leadership ends.
  ///
  /// Use it for work that only the leader shall do, such as assigning shards. Bodies never overlap:
  /// the body of a leadership has returned before the next one begins, also if this node leads
  /// twice in succession. Therefore the body must respond to cancellation. If it returns by itself,
  /// it is not run again under the same leadership. A very short leadership may run no body.
  ///
  /// Returns after the body, when the node has stopped or the calling task is cancelled.
  ///
  /// Another node may already lead while the body runs, because this node learns of it later.
  /// Whatever must not happen twice has to go through the log, by a request to the handle.
  ///
  /// - Parameter body: The work. Requests to its handle are rejected when the leadership has ended.
  /// - Throws: The error that the body throws by itself, which ends this function; errors of a
  ///   cancelled body are ignored.
  public func whileLeading<Failure: Error>(
    _ body: @escaping @Sendable (Leadership) async throws(Failure) -> Void
  ) async throws(Failure) {
    let leaderships = self.watch(\.leadership)
    while let found = await leaderships.first(where: { $0 != nil }), let leadership = found {
      let interruption = Interruption()
      let end = await withTaskGroup(of: LeadershipEnd<Failure>?.self) { group in
        group.addTask {
          await interruption.run {
            await Self.end(of: body, under: Leadership(node: self, leaderID: leadership))
          }
        }
        group.addTask(executorPreference: self.clock.taskExecutor) {
          _ = await leaderships.first { $0 != leadership }
          interruption.interrupt()
          return .moved
        }
        var end: LeadershipEnd<Failure>?
        while end == nil, let next = await group.next() { end = next }
        group.cancelAll()
        await group.waitForAll()
        return end
      }
      if case .failed(let error)? = end { throw error }
    }
  }

  private static func end<Failure: Error>(
    of body: @Sendable (Leadership) async throws(Failure) -> Void, under leadership: Leadership
  ) async -> LeadershipEnd<Failure>? {
    do throws(Failure) {
      try await body(leadership)
      return nil
    } catch {
      // The error of a cancelled body is only a consequence of that.
      return Task.isCancelled ? .moved : .failed(error)
    }
  }
}

/// Why the body of a leadership ended.
private enum LeadershipEnd<Failure: Error>: Sendable {
  /// The leadership ended, the node stopped, or the caller was cancelled.
  case moved
  case failed(Failure)
}
