import Raft
import RaftCluster

/// Rate-limits the evaluations of one observer, because they can delay writes.
///
/// Each evaluation is charged twice: to the observer's own share, which is a fortieth of the time,
/// and to the `SharedTime` of all observers. It is charged after it has run, so a change after a
/// quiet period reaches all observers at once.
///
/// Invariant: no evaluation begins before the previous one is paid for in both shares.
struct EvaluationPace: Sendable {
  private static let timePerCost: Int = 40
  /// The most that is charged to the shared time at once.
  ///
  /// A slow observer pays in installments, so that the others get their turns in between.
  private static let installmentMax: Duration = .milliseconds(5)

  private let overhead: Duration
  private let dispatch: Duration
  private let shared: SharedTime?
  private var own = TimeShare(onePartIn: Self.timePerCost)
  /// The cost that has not been charged to the shared time yet.
  private var debt: Duration = .zero
  /// The turn of the last installment, whose rest is refunded if the pause ends early.
  private var turn: SharedTime.Turn?
  /// Whether the last evaluation took longer than the overhead, so that the next one should run
  /// alone.
  private(set) var isSlow: Bool = false

  /// Creates the pace of an observer that has not run yet.
  ///
  /// - Parameters:
  ///   - overhead: The fixed delay that an evaluation causes for writers. Simultaneous evaluations
  ///     cause it only once.
  ///   - dispatch: The processor time that each evaluation takes in addition to its measured time.
  ///   - shared: The time of all observers; with `nil`, the observer never pauses.
  init(overhead: Duration, dispatch: Duration, sharing shared: SharedTime?) {
    self.overhead = overhead
    self.dispatch = dispatch
    self.shared = shared
  }

  /// Charges an evaluation that took this much processor time.
  mutating func spend(_ cost: Duration, at now: Instant) {
    self.own.spend(cost + self.overhead, at: now)
    self.debt = cost + self.dispatch
    self.isSlow = self.shared != nil && cost > self.overhead
  }

  /// Returns until when the observer must pause before it calls this again; `nil` if it may
  /// evaluate.
  mutating func endOfNextPause(at now: Instant) -> Instant? {
    guard let shared else { return nil }
    while self.debt > .zero {
      let installment: Duration = min(self.debt, Self.installmentMax)
      self.debt -= installment
      let turn: SharedTime.Turn = shared.spend(installment, at: now)
      self.turn = turn
      if turn.end > now { return self.aligned(turn.end) }
    }
    return self.own.due > now ? self.aligned(self.own.due) : nil
  }

  /// Notes that the observer has stopped pausing, and refunds the rest of its turn.
  mutating func endPause(at now: Instant) {
    if let turn = self.turn.take() { self.shared?.leave(turn, at: now) }
  }

  /// Rounds a time up to a common period, so that observers wake together and share the overhead.
  private func aligned(_ time: Instant) -> Instant {
    let period: Int64 = max((self.overhead * Self.timePerCost).nanoseconds, 1)
    return Instant(nanoseconds: (time.nanoseconds + period - 1) / period * period)
  }
}
