import RaftConcurrency
import RaftService

/// Calls at a fixed rate, however long the responses take, and notes what becomes of each call.
struct OfferedLoad: Sendable {
  /// What has become of the calls of one run.
  struct Tally: Sendable {
    var successCount: Int = 0
    /// The successes that have ended in the last third of the load.
    var lateSuccessCount: Int = 0
    var rejectionCount: Int = 0
    /// The calls that have failed in another way than as `overloaded`.
    var failureCount: Int = 0
    var successTimes = LatencyHistogram()
    var rejectionTimes = LatencyHistogram()

    var endCount: Int { self.successCount + self.rejectionCount + self.failureCount }
  }

  let clock: any NodeClock
  let call: @Sendable () async throws -> Void

  /// Returns the most calls per second that succeed.
  ///
  /// Callers that wait for their responses can leave a server idle in between, so a short overload follows them.
  func capacity(callerCount: Int) async throws -> Double {
    var start: Instant = self.clock.now()
    let count: Int = try await withThrowingTaskGroup(of: Int.self) { [start] callers in
      for _ in 0..<callerCount {
        callers.addTask {
          var count: Int = 0
          while self.clock.now() < start + .seconds(2) {
            try await self.call()
            count += 1
          }
          return count
        }
      }
      return try await callers.reduce(0, +)
    }
    let waiting: Double = Double(count) / ((self.clock.now() - start) / .seconds(1))
    start = self.clock.now()
    let tally: Tally = await self.offer(rate: 2.5 * waiting, for: .seconds(4)).tally
    return max(waiting, Double(tally.successCount) / ((self.clock.now() - start) / .seconds(1)))
  }

  /// Offers the load, and returns its tally and how long after its end a further call has succeeded.
  ///
  /// Each call has a task of its own, since a task group takes quadratic time for so many.
  func offer(rate: Double, for duration: Duration) async -> (tally: Tally, recovery: Duration) {
    let tally = Guarded(Tally())
    let start: Instant = self.clock.now()
    let lastThird: Range<Instant> = start + duration * 2 / 3..<start + duration
    var count: Int = 0
    while case let now = self.clock.now(), now < lastThird.upperBound, !Task.isCancelled {
      while Double(count) <= rate * ((now - start) / .seconds(1)) {
        Task.detached { await self.measure(into: tally, countingLateIn: lastThird) }
        count += 1
      }
      await self.clock.sleep(for: .milliseconds(2))
    }
    while (try? await self.call()) == nil, !Task.isCancelled {
      await self.clock.sleep(for: .milliseconds(50))
    }
    let recovery: Duration = self.clock.now() - lastThird.upperBound
    while tally.withLock({ $0.endCount }) < count, !Task.isCancelled {
      await self.clock.sleep(for: .milliseconds(10))
    }
    return (tally.withLock { $0 }, recovery)
  }

  private func measure(into tally: Guarded<Tally>, countingLateIn late: Range<Instant>) async {
    let start: Instant = self.clock.now()
    var failure: (any Error)?
    do { try await self.call() } catch { failure = error }
    let end: Instant = self.clock.now()
    let nanoseconds = UInt64((end - start) / .nanoseconds(1))
    tally.withLock { tally in
      if failure == nil {
        tally.successCount += 1
        tally.lateSuccessCount += late.contains(end) ? 1 : 0
        tally.successTimes.add(nanoseconds)
      } else if (failure as? ClusterError)?.kind == .overloaded {
        tally.rejectionCount += 1
        tally.rejectionTimes.add(nanoseconds)
      } else {
        tally.failureCount += 1
      }
    }
  }
}
