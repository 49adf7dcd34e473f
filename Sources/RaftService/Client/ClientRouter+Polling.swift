import Raft
import RaftCluster
import RaftConcurrency

extension ClientRouter {
  /// The key under which subscriptions share a long poll.
  ///
  /// Subscriptions that have caught up are all at one position, so one request serves them all.
  struct Poll: Hashable {
    let position: EventPosition
    /// The subscription's limit, rounded down to 64 s divided by a power of two, so that similar
    /// limits give equal keys.
    let limit: Duration

    init(after position: EventPosition, within limit: Duration?) {
      var own = Duration.seconds(64)
      while own > max(limit ?? own, .milliseconds(1)) { own /= 2 }
      self.position = position
      self.limit = own
    }
  }

  /// Waits for the events after `position`, and returns them encoded.
  ///
  /// The result is empty if the poll ended without new events, or if the task was cancelled.
  ///
  /// - Parameters:
  ///   - limit: How long to go without a working server before throwing, or `nil` to wait forever.
  ///   - closing: Ends this subscription when it is fulfilled. The shared request continues.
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
        // Shorten the next poll, so that a working server responds before the deadline.
        failure = error
        poll = Poll(after: position, within: deadline?.remaining)
      }
    }
    throw failure
  }
}
