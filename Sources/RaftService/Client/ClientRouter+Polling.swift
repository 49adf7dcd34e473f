import Raft
import RaftCluster
import RaftConcurrency

extension ClientRouter {
  /// Subscriptions that have caught up are at one position, and so share a request.
  struct Poll: Hashable {
    let position: EventPosition
    /// One of a few durations, and no longer than the limits of these subscriptions.
    let limit: Duration

    init(after position: EventPosition, within limit: Duration?) {
      var own = Duration.seconds(64)
      while own > max(limit ?? own, .milliseconds(1)) { own /= 2 }
      (self.position, self.limit) = (position, own)
    }
  }

  /// Returns the bytes of the next events; none if there are none yet, or the task is cancelled.
  ///
  /// - Parameters:
  ///   - limit: After how long without a working server it throws.
  ///   - closing: Ends this subscription, but not the request that others share.
  func poll(after position: EventPosition, within limit: Duration?, until closing: Promise<Void>?)
    async throws(ClusterError) -> [UInt8]
  {
    var poll = Poll(after: position, within: limit)
    let deadline = limit.map { self.clock.deadline(in: $0) }
    var failure = ClusterError(.unavailable, "timeout: no server responds")
    while deadline?.isOver != true {
      let call = self.polls.join(poll, on: self.clock) { [poll] in
        do throws(ClusterError) {
          return .success(
            try await self.perform(.read(.events(after: position)), within: poll.limit))
        } catch {
          return .failure(error)
        }
      }
      @Sendable func wait() async -> Result<[UInt8], ClusterError>? {
        guard let deadline else { return await call.value() }
        return await call.value(within: deadline.remaining, on: self.clock)
      }
      let result: Result<[UInt8], ClusterError>? =
        if let closing { await closing.race(wait) ?? nil } else { await wait() }
      guard !Task.isCancelled else { return [] }
      guard closing?.current == nil else { throw .clientClosed }
      do { if let result { return try result.get() } } catch {
        guard error.isTransient, !self.shared.isClosed else { throw error }
        // A server that works must respond within the rest of the time.
        (failure, poll) = (error, Poll(after: position, within: deadline?.remaining))
      }
    }
    throw failure
  }
}
