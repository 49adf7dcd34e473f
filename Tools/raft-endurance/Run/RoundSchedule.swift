/// Spreads the rounds of a run evenly over its time.
///
/// Some of what a cluster holds expires by time, such as archived log files and idempotency keys, so
/// its amount follows the rate of calls. A cluster that hurried to make up for a slow period would
/// look as if it leaked. The schedule therefore makes up only for a short delay, such as that of a
/// restart, and moves all later rounds by the rest.
///
/// In any period, the rounds take no less than their shares minus ``backlogMax``.
struct RoundSchedule {
  /// The longest delay that later rounds make up for.
  static let backlogMax: Duration = .seconds(5)

  /// The time for one round.
  private let share: Duration
  /// When the previous round was due to end.
  private var end: ContinuousClock.Instant

  init(rounds: Int, over duration: Duration, from start: ContinuousClock.Instant) {
    self.share = duration / rounds
    self.end = start
  }

  /// Returns the earliest end of the next round, which begins now.
  mutating func endOfRound(beginningAt now: ContinuousClock.Instant) -> ContinuousClock.Instant {
    self.end = max(self.end, now - Self.backlogMax) + self.share
    return self.end
  }
}
