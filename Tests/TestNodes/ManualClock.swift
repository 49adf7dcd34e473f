package import Raft
import RaftConcurrency

/// A clock that only its test moves.
package final class ManualClock: NodeClock {
  /// When a sleep ends, unless its task is cancelled.
  package enum Sleep { case atOnce, whenDue, never }

  private let state: Guarded<(now: Instant, time: Timestamp)>
  private let nextAdvance = Guarded(Promise<Void>())
  private let sleep: Sleep
  private let tick: Duration

  /// Creates a clock, whose monotonic time moves by `tick` at each reading.
  package init(ending sleep: Sleep = .atOnce, at time: Timestamp = .epoch, tick: Duration = .zero) {
    (self.state, self.sleep, self.tick) = (Guarded((Instant(nanoseconds: 0), time)), sleep, tick)
  }

  /// Lets time pass, and sets the wall clock by `jump`.
  package func advance(by pause: Duration, jumping jump: Duration = .zero) {
    self.state.withLock { $0 = ($0.now + pause, $0.time + (pause + jump)) }
    self.nextAdvance.withLock { exchange(&$0, with: Promise()) }.fulfill(())
  }

  package func now() -> Instant {
    self.state.withLock { exchange(&$0.now, with: $0.now + self.tick) }
  }

  package func timestamp() -> Timestamp { self.state.withLock { $0.time } }

  package func sleep(until deadline: Instant) async {
    while !Task.isCancelled, self.sleep != .atOnce {
      let advance = self.nextAdvance.withLock { $0 }
      if self.sleep == .whenDue, self.now() >= deadline { return }
      await advance.value()
    }
  }
}
