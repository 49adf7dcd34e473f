package import Raft
import RaftConcurrency

/// Limits the share of time that some work takes, such as the evaluations of an observer.
///
/// Each cost moves a time ``due`` ahead by a multiple of that cost, and the work pauses until then. Idle time
/// counts for a quarter of a second at most, so occasional work does not pause, and none can save up a burst.
package struct TimeShare: Sendable {
  private static let credit: Duration = .milliseconds(250)

  private let timePerCost: Int
  /// When the work may go on.
  package private(set) var due = Instant(nanoseconds: .min)

  /// Creates a share of one part in so many of the time.
  package init(onePartIn timePerCost: Int) { self.timePerCost = timePerCost }

  /// Counts the time that the work has taken.
  package mutating func spend(_ cost: Duration, at now: Instant) {
    self.due = max(self.due, now + (.zero - Self.credit)) + cost * self.timePerCost
  }

  fileprivate mutating func shorten(by time: Duration) { self.due = self.due + (.zero - time) }
}

/// A tenth of the time, which any number of tasks share.
///
/// A share for each task would let a thousand of them take the whole processor from the writers. Here each
/// task reports what it has spent, and pauses until that and all earlier reports are paid for. So the tasks
/// take turns, and the more there are, the longer each one pauses.
///
/// A task that ends its pause early gives its turn back. So a new pause depends on the tasks that pause now,
/// and not on how many have come and gone.
package final class SharedTime: Sendable {
  /// The time in which one report is paid for.
  package struct Turn: Sendable {
    fileprivate let duration: Duration
    /// When the task may go on.
    package let end: Instant
  }

  private static let timePerCost: Int = 10

  private let share = Guarded(TimeShare(onePartIn: SharedTime.timePerCost))

  package init() {}

  /// Counts the time that a task has taken.
  package func spend(_ cost: Duration, at now: Instant) -> Turn {
    self.share.withLock { share in
      share.spend(cost, at: now)
      return Turn(duration: cost * Self.timePerCost, end: share.due)
    }
  }

  /// Gives back what is left of a turn, whose task no longer pauses; call it at most once for each.
  package func leave(_ turn: Turn, at now: Instant) {
    guard turn.end > now else { return }
    self.share.withLock { $0.shorten(by: min(turn.duration, turn.end - now)) }
  }
}
