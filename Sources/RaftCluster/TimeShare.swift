package import Raft
import RaftConcurrency

/// A rate limiter that keeps some work, such as an observer's evaluations, to a fraction of the
/// time.
///
/// Each reported cost moves ``due`` forward by a multiple of that cost, and the work pauses until
/// then. Idle time earns a credit of at most a quarter of a second. So occasional work never
/// pauses, but no work can save up for a long burst.
package struct TimeShare: Sendable {
  /// The most idle time that can be saved up.
  private static let credit: Duration = .milliseconds(250)

  private let timePerCost: Int
  /// When the work may continue.
  package private(set) var due = Instant(nanoseconds: .min)

  /// Creates a limiter that allows the work `1 / timePerCost` of the time.
  package init(onePartIn timePerCost: Int) { self.timePerCost = timePerCost }

  /// Charges the time that the work has taken.
  package mutating func spend(_ cost: Duration, at now: Instant) {
    self.due = max(self.due, now + (.zero - Self.credit)) + cost * self.timePerCost
  }

  /// Refunds a part of the pause by moving ``due`` back.
  fileprivate mutating func shorten(by time: Duration) { self.due = self.due + (.zero - time) }
}

/// A rate limiter that keeps any number of tasks together to a tenth of the time.
///
/// With a separate share for each task, a thousand tasks could take the whole processor from the
/// writers. Here each task reports its cost, and pauses until that cost and all earlier ones are
/// paid for. So the tasks take turns, and the more there are, the longer each one pauses.
///
/// A task that ends its pause early returns the rest of its turn. So a new pause depends on the
/// tasks that are pausing now, and not on how many have come and gone.
package final class SharedTime: Sendable {
  /// The period that pays for one reported cost.
  package struct Turn: Sendable {
    fileprivate let duration: Duration
    /// When the task may continue.
    package let end: Instant
  }

  private static let timePerCost: Int = 10

  private let share = Guarded(TimeShare(onePartIn: SharedTime.timePerCost))

  package init() {}

  /// Charges the time that a task has taken, and returns the turn whose end it must wait for.
  package func spend(_ cost: Duration, at now: Instant) -> Turn {
    self.share.withLock { share in
      share.spend(cost, at: now)
      return Turn(duration: cost * Self.timePerCost, end: share.due)
    }
  }

  /// Refunds the rest of a turn whose task has stopped pausing; call it at most once per turn.
  package func leave(_ turn: Turn, at now: Instant) {
    guard turn.end > now else { return }
    self.share.withLock { $0.shorten(by: min(turn.duration, turn.end - now)) }
  }
}
