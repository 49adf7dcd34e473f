import Raft
import RaftConcurrency

/// Lets the status say that a timer is late, although it has not failed, and why.
///
/// The leader's ``TimerTask`` notes its next timer in each round. The status compares that with the clock, so it
/// also finds a timer whose task is itself waiting.
final class TimerDelay: Sendable {
  /// A timer is late once it has been due under this leader for so long.
  static let limit: Duration = .seconds(10)

  private struct State {
    /// The next timer, and the instant from which it could fire.
    var next: (due: Stamp, since: Instant, clock: any NodeClock)?
    /// Since when there have been due timers without a break.
    var dueSince: Instant?
    var obstacle: String?
  }

  private let state = Guarded(State())

  /// Why the last attempt to fire timers has come to nothing; `nil` if that is not known.
  var obstacle: String? {
    get { self.state.withLock { $0.obstacle } }
    set { self.state.withLock { $0.obstacle = newValue } }
  }

  /// The next timer, if it is late.
  var lateTimer: Stamp? {
    guard let next = self.state.withLock({ $0.next }) else { return nil }
    return next.since + Self.limit <= next.clock.now() ? next.due : nil
  }

  /// Notes the next timer; `nil` if there is none, or if this replica no longer leads.
  ///
  /// - Parameter time: The cluster's time.
  func noteNext(_ due: Stamp?, at time: Timestamp, on clock: any NodeClock) {
    let now: Instant = clock.now()
    self.state.withLock { state in
      guard let due else {
        state = State()
        return
      }
      guard due.time <= time else {
        // The task looks again within a minute.
        state = State(next: (due, now + min(due.time - time, .seconds(3600)), clock))
        return
      }
      // Its time may precede this leadership, or the write that has set it.
      let dueSince: Instant = state.dueSince ?? now
      state.dueSince = dueSince
      state.next = (due, dueSince + max(.zero, (now - dueSince) - (time - due.time)), clock)
    }
  }
}
