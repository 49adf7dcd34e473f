/// The time by which a request must end, with the clock that measures it.
package struct Deadline: Sendable {
  package let clock: any NodeClock
  package let end: Instant

  /// The time that is left, which is negative afterwards.
  package var remaining: Duration { self.end - self.clock.now() }
  package var isOver: Bool { self.clock.now() >= self.end }

  /// This deadline, or a later one if less than this time is left.
  package func allowing(_ time: Duration) -> Deadline {
    Deadline(clock: self.clock, end: max(self.end, self.clock.now() + time))
  }

  /// The deadline that is so much earlier.
  package func shortened(by time: Duration) -> Deadline {
    Deadline(clock: self.clock, end: self.end + (.zero - time))
  }

  /// Waits before another attempt; `false`, at once, if the time is over or the task is cancelled.
  package func pause(for time: Duration) async -> Bool {
    guard !self.isOver, !Task.isCancelled else { return false }
    await self.clock.sleep(for: time)
    return true
  }
}

extension NodeClock {
  package func deadline(in limit: Duration) -> Deadline {
    Deadline(clock: self, end: self.now() + limit)
  }
}

/// Delays between attempts, which double up to a limit.
package struct Backoff: Sendable {
  private let delays: ClosedRange<Duration>
  /// How many delays have been taken.
  private var count = 0

  package init(from first: Duration = .milliseconds(20), upTo limit: Duration) {
    self.delays = min(first, limit)...limit
  }

  /// The delay that follows so many earlier ones.
  package subscript(count: Int) -> Duration {
    min(self.delays.lowerBound * (1 << min(count, 30)), self.delays.upperBound)
  }

  package mutating func next() -> Duration {
    defer { self.count += 1 }
    return self[self.count]
  }

  /// Half of this delay is random, so that many clients do not retry at the same time.
  package mutating func nextWithJitter() -> Duration { self.next() * Double.random(in: 0.5...1) }

  package mutating func reset() { self.count = 0 }

  /// Waits for the next delay, but not beyond the deadline.
  package mutating func wait(until deadline: Deadline) async {
    await deadline.clock.sleep(until: min(deadline.clock.now() + self.next(), deadline.end))
  }
}
