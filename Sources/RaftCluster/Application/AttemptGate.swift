import Raft
import RaftConcurrency

/// Lets running attempts of side effects finish before a planned leadership transfer.
///
/// A change of the leader cancels the running attempts, and the next leader repeats them. To avoid
/// that, whoever wants to move the leadership polls this gate until it returns `true`. Each poll
/// closes the gate for a few seconds, which covers the time until the next poll even on a slow
/// computer. While the gate is closed, the leader starts fewer attempts or none; see ``Drain``. A
/// caller that no longer wants the transfer reopens the gate.
///
/// Invariant: while the gate is closed, no attempt starts once none is running.
final class AttemptGate: Sendable {
  /// Why the gate is closed.
  enum Demand {
    /// The library would like to move the leadership, but can wait for a gap between attempts.
    case housekeeping
    /// The leadership is about to move at an operator's request, so no attempt may start.
    case urgent
  }

  /// What the attempts of the leader are doing.
  enum Activity {
    /// No attempt is in progress (`none`), or at least one handler is (`running`).
    case none, running
    /// Attempts are running, but have held up other side effects for too long; see ``Drain``.
    case overdue
    /// All attempts have ended, but some of their reports are not applied yet.
    case reporting
  }

  private struct State {
    var activity: Activity = .none
    /// When the activity last changed; `nil` before the first attempt.
    var changedAt: Instant?
    /// When the last urgent request expires.
    var urgentUntil: Instant?
    /// When the last housekeeping request expires.
    var housekeepingUntil: Instant?
    /// The end of the cool-down after a housekeeping transfer was allowed.
    ///
    /// Until then, housekeeping cannot close the gate again.
    var restUntil: Instant?
  }

  private let clock: any NodeClock
  /// How long one request keeps the gate closed.
  ///
  /// It must last until the next request, or until the transfer has begun.
  private let lease: Duration
  private let state = Guarded(State())

  init(clock: any NodeClock, electionTimeout: Duration) {
    self.clock = clock
    self.lease = .seconds(2) + electionTimeout * 2
  }

  /// Whether no attempt is running or waiting for its report to be applied.
  var isIdle: Bool { self.state.withLock { $0.activity == .none } }

  /// Returns whether the leadership may move now.
  ///
  /// Pending reports delay that for at most one lease, since the log may not accept them, as when
  /// the disks are full. They are then sent to the next leader.
  private func allowsChange(_ state: State, at now: Instant) -> Bool {
    switch state.activity {
    case .none, .overdue: true
    case .running: false
    case .reporting: state.changedAt.map { $0 + self.lease <= now } ?? false
    }
  }

  /// Keeps all new attempts from starting, and returns whether the leadership may move now.
  func close() -> Bool {
    let now: Instant = self.clock.now()
    return self.state.withLock { state in
      state.urgentUntil = now + self.lease
      return self.allowsChange(state, at: now)
    }
  }

  /// Asks for a gap between attempts, and returns whether the leadership may move now.
  ///
  /// A transfer that keeps failing would keep the gate closed forever. So each `true` starts a
  /// cool-down, during which further calls do not close the gate.
  func closeForHousekeeping() -> Bool {
    let now: Instant = self.clock.now()
    return self.state.withLock { state in
      // A leader that has never made an attempt has nothing to protect, and ignores the cool-down.
      if let restUntil = state.restUntil, now < restUntil { return state.changedAt == nil }
      state.housekeepingUntil = now + self.lease
      guard self.allowsChange(state, at: now) else { return false }
      state.restUntil = now + self.lease * 4
      return true
    }
  }

  /// Withdraws a request before it expires, because the transfer failed or is no longer wanted.
  func reopen(after demand: Demand) {
    self.state.withLock { state in
      switch demand {
      case .housekeeping: state.housekeepingUntil = nil
      case .urgent: state.urgentUntil = nil
      }
    }
  }

  /// Lets the leader start attempts under the gate's lock, and records the resulting activity.
  ///
  /// - Parameter body: Receives the reason why the gate is closed, or `nil` if it is open. It
  ///   returns the activity after it has started its attempts.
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

  /// Returns to the initial state; it is called when the leader stops performing side effects.
  func reset() { self.state.withLock { $0 = State() } }
}
