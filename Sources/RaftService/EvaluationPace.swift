import Raft
import RaftCluster

/// Says how long an observer pauses between its evaluations, since writes can wait for those.
///
/// An observer has a fortieth of the time, and also pays for each evaluation from the time that all observers
/// share. It pays afterwards, so a change after a quiet period reaches all observers at once.
///
/// No evaluation begins before the previous one is paid for in both shares.
struct EvaluationPace: Sendable {
  private static let timePerCost: Int = 40
  /// A slow observer pays in parts, so that the others have their turns in between.
  private static let installmentMax: Duration = .milliseconds(5)

  private let overhead: Duration
  private let dispatch: Duration
  private let shared: SharedTime?
  private var own = TimeShare(onePartIn: Self.timePerCost)
  /// What is yet to be paid from the shared time.
  private var debt: Duration = .zero
  /// The turn of the last installment.
  private var turn: SharedTime.Turn?
  /// Whether the last evaluation has taken longer than its overhead, so that it is better run alone.
  private(set) var isSlow: Bool = false

  /// Creates the pace of an observer that has not run yet.
  ///
  /// - Parameters:
  ///   - overhead: What an evaluation costs the writers; evaluations at the same time cost that once.
  ///   - dispatch: The processor time that each evaluation takes besides what it measures.
  ///   - shared: The time of all observers; without it, the observer never pauses.
  init(overhead: Duration, dispatch: Duration, sharing shared: SharedTime?) {
    self.overhead = overhead
    self.dispatch = dispatch
    self.shared = shared
  }

  /// Counts an evaluation, which has measured this processor time.
  mutating func spend(_ cost: Duration, at now: Instant) {
    self.own.spend(cost + self.overhead, at: now)
    self.debt = cost + self.dispatch
    self.isSlow = self.shared != nil && cost > self.overhead
  }

  /// When to ask again; `nil` if the next evaluation may begin.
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

  /// Notes that the observer no longer pauses, since it may go on or has ended.
  mutating func endPause(at now: Instant) {
    if let turn = self.turn.take() { self.shared?.leave(turn, at: now) }
  }

  /// The next of the times at which all pauses end, so that the observers cause the overhead together.
  private func aligned(_ time: Instant) -> Instant {
    let period: Int64 = max((self.overhead * Self.timePerCost).nanoseconds, 1)
    return Instant(nanoseconds: (time.nanoseconds + period - 1) / period * period)
  }
}
