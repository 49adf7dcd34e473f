import Raft
import RaftCluster
import RaftConcurrency
import Synchronization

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
  /// - Parameter limit: After how long without a working server it throws.
  func poll(after position: EventPosition, within limit: Duration?) async throws(ClusterError)
    -> [UInt8]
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
      let result =
        if let deadline { await call.value(within: deadline.remaining, on: self.clock) } else {
          await call.value()
        }
      guard !Task.isCancelled else { return [] }
      do { if let result { return try result.get() } } catch {
        guard error.isTransient, !self.isClosed.load(ordering: .acquiring) else { throw error }
        // A server that works must respond within the rest of the time.
        (failure, poll) = (error, Poll(after: position, within: deadline?.remaining))
      }
    }
    throw failure
  }
}
