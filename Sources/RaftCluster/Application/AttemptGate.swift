import Raft
import RaftConcurrency

/// Lets the running attempts of side effects end before their server gives up its leadership on purpose.
///
/// A change of the leader cancels attempts, and the next leader repeats them. So whoever wants a change asks here
/// again and again, until it may go ahead. Each request closes the gate for a few seconds, in which the leader begins
/// fewer attempts or none; see ``Drain``. That bridges the delays of a caller on a slow machine. A caller that
/// loses interest opens the gate early.
///
/// The invariant: while the gate is closed, no attempt begins once none is running.
final class AttemptGate: Sendable {
  /// Why the gate is closed.
  enum Demand {
    /// The leadership should move when that harms no side effect.
    case housekeeping
    /// The leadership is about to move.
    case urgent
  }

  /// What the attempts of the leader are doing.
  enum Activity {
    case none, running
    /// Some are running, but other side effects must wait for them no longer.
    case overdue
    /// All have ended, but the log lacks some of their outcomes.
    case reporting
  }

  private struct State {
    var activity: Activity = .none
    /// When the activity last changed; `nil` before the first attempt.
    var changedAt: Instant?
    var urgentUntil: Instant?
    var housekeepingUntil: Instant?
    /// Until then housekeeping does not close the gate, since it has just been let through.
    var restUntil: Instant?
  }

  private let clock: any NodeClock
  /// How long a request closes the gate: until the next one, or until the leadership has begun to move.
  private let lease: Duration
  private let state = Guarded(State())

  init(clock: any NodeClock, electionTimeout: Duration) {
    self.clock = clock
    self.lease = .seconds(2) + electionTimeout * 2
  }

  /// Whether no attempt is running or waits for its report.
  var isIdle: Bool { self.state.withLock { $0.activity == .none } }

  /// Reports that the log does not take, as on full disks, must not keep the leader; they go to its successor.
  private func allowsChange(_ state: State, at now: Instant) -> Bool {
    switch state.activity {
    case .none, .overdue: true
    case .running: false
    case .reporting: state.changedAt.map { $0 + self.lease <= now } ?? false
    }
  }

  /// Keeps all attempts from beginning, and returns whether the leadership may move.
  func close() -> Bool {
    let now: Instant = self.clock.now()
    return self.state.withLock { state in
      state.urgentUntil = now + self.lease
      return self.allowsChange(state, at: now)
    }
  }

  /// Works towards a gap between attempts, and returns whether the leadership may move.
  ///
  /// A change that keeps failing would keep the gate closed for ever, so it stays open for a while after each try.
  func closeForHousekeeping() -> Bool {
    let now: Instant = self.clock.now()
    return self.state.withLock { state in
      // A leader that has never made an attempt need not wait for that.
      if let restUntil = state.restUntil, now < restUntil { return state.changedAt == nil }
      state.housekeepingUntil = now + self.lease
      guard self.allowsChange(state, at: now) else { return false }
      state.restUntil = now + self.lease * 4
      return true
    }
  }

  /// Opens the gate early, since the change has failed or is no longer wanted.
  func reopen(after demand: Demand) {
    self.state.withLock { state in
      switch demand {
      case .housekeeping: state.housekeepingUntil = nil
      case .urgent: state.urgentUntil = nil
      }
    }
  }

  /// Lets the leader begin attempts.
  ///
  /// - Parameter body: Gets the reason if the gate is closed, and returns what the attempts do afterwards.
  func pass(_ body: (Demand?) -> Activity) {
    let now: Instant = self.clock.now()
    self.state.withLock { state in
      let isUrgent: Bool = state.urgentUntil.map { now < $0 } ?? false
      let isWanted: Bool = state.housekeepingUntil.map { now < $0 } ?? false
      let activity: Activity = body(isUrgent ? .urgent : isWanted ? .housekeeping : nil)
      if activity != state.activity { state.changedAt = now }
      state.activity = activity
    }
  }

  /// Forgets a leadership that has ended.
  func reset() { self.state.withLock { $0 = State() } }
}
