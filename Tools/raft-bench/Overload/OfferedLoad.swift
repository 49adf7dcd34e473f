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
  }

  let clock: any NodeClock
  let call: @Sendable () async throws -> Void

  /// Returns the calls per second of callers that each wait for their response.
  func capacity(of callerCount: Int) async throws -> Double {
    let start: Instant = self.clock.now()
    let count: Int = try await withThrowingTaskGroup(of: Int.self) { callers in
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
    return Double(count) / ((self.clock.now() - start) / .seconds(1))
  }

  /// Offers the load, and returns its tally and how long after its end a further call has succeeded.
  func offer(rate: Double, for duration: Duration) async -> (tally: Tally, recovery: Duration) {
    let tally = Guarded(Tally())
    let start: Instant = self.clock.now()
    let lastThird: Range<Instant> = start + duration * 2 / 3..<start + duration
    let recovery: Duration = await withDiscardingTaskGroup { calls in
      var count: Int = 0
      while case let now = self.clock.now(), now < lastThird.upperBound, !Task.isCancelled {
        while Double(count) <= rate * ((now - start) / .seconds(1)) {
          calls.addTask { await self.measure(into: tally, countingLateIn: lastThird) }
          count += 1
        }
        await self.clock.sleep(for: .milliseconds(2))
      }
      while (try? await self.call()) == nil, !Task.isCancelled {
        await self.clock.sleep(for: .milliseconds(50))
      }
      return self.clock.now() - lastThird.upperBound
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
