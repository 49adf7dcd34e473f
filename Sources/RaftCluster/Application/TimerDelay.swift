import Raft
import RaftConcurrency

/// Detects that a timer is late although it has not failed, so that the status can say why.
///
/// The leader's ``TimerTask`` records its next timer in each round. The status compares that record
/// with the clock, so it finds a late timer even while the task itself is stuck.
final class TimerDelay: Sendable {
  /// How long a timer must have been due under this leader to count as late.
  static let limit: Duration = .seconds(10)

  private struct State {
    /// The next timer, and the instant from which this leader could have fired it.
    var next: (due: Stamp, since: Instant, clock: any NodeClock)?
    /// Since when there has always been at least one due timer.
    var dueSince: Instant?
    var obstacle: String?
  }

  private let state = Guarded(State())

  /// Why the last attempt to fire timers failed; `nil` if no reason is known.
  var obstacle: String? {
    get { self.state.withLock { $0.obstacle } }
    set { self.state.withLock { $0.obstacle = newValue } }
  }

  /// The next timer, if it is late.
  var lateTimer: Stamp? {
    guard let next = self.state.withLock({ $0.next }) else { return nil }
    return next.since + Self.limit <= next.clock.now() ? next.due : nil
  }

  /// Records the timer that should fire next.
  ///
  /// - Parameters:
  ///   - due: The timer; `nil` if there is none, or if this replica no longer leads.
  ///   - time: The cluster's current time.
  func noteNext(_ due: Stamp?, at time: Timestamp, on clock: any NodeClock) {
    let now: Instant = clock.now()
    self.state.withLock { state in
      guard let due else {
        state = State()
        return
      }
      guard due.time <= time else {
        // The wait can be capped, because the task records the timer again within a minute.
        state = State(next: (due, now + min(due.time - time, .seconds(3600)), clock))
        return
      }
      // The due time may precede this leadership, or the write that set the timer. So count the
      // delay from `dueSince` at the earliest.
      let dueSince: Instant = state.dueSince ?? now
      state.dueSince = dueSince
      state.next = (due, dueSince + max(.zero, (now - dueSince) - (time - due.time)), clock)
    }
  }
}
