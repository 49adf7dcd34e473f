import Raft
import RaftConcurrency

/// Limits how many of the groups that a host leads fire timers at the same time.
///
/// The timers of many groups are often due together. The groups share threads and open databases,
/// so a write would have to wait for one batch from each group. A group therefore needs a *turn*
/// before it appends a batch, and keeps accepting writes while it waits for one.
///
/// The ``TurnSchedule`` decides when each turn begins. This type adds the lock and the clock, and
/// wakes the group whose turn has begun.
final class TimerTurns: Sendable {
  private struct State {
    var schedule = TurnSchedule(coreCount: TaskThreads.work.width)
    /// The groups to wake, by the numbers of the turns that they wait for.
    var waiters: [UInt64: ApplicationService] = [:]
    /// Whether a task is scheduled to check for overdue turns.
    var isWatched: Bool = false
  }

  private let clock = SystemClock()
  private let state = Guarded(State())

  /// Requests a turn, and returns its number.
  ///
  /// If the turn does not begin at once, the group's ``TimerTask`` is woken when it does.
  ///
  /// - Parameters:
  ///   - application: The service of the group that requests the turn.
  ///   - name: The name of the command of the group's next timer.
  func request(for application: ApplicationService, named name: String) -> UInt64 {
    self.change { state in
      let turn: UInt64 = state.schedule.request(named: name, at: self.clock.now())
      if !state.schedule.hasBegun(turn) { state.waiters[turn] = application }
      return turn
    }
  }

  func hasBegun(_ turn: UInt64) -> Bool { self.state.withLock { $0.schedule.hasBegun(turn) } }

  /// Ends a turn, or withdraws the request for one that has not begun.
  ///
  /// - Parameter time: How long the turn's commands took; `nil` if none ran.
  func end(_ turn: UInt64, after time: Duration?) {
    self.change { state in
      state.waiters[turn] = nil
      state.schedule.end(turn, after: time, at: self.clock.now())
    }
  }

  /// Sleeps for the time limit of a turn, and then lets waiting turns replace overdue ones.
  private func watch() async {
    await self.clock.sleep(for: TurnSchedule.firstTimeMax)
    self.change { state in
      state.isWatched = false
      state.schedule.passOverdueTurns(at: self.clock.now())
    }
  }

  /// Changes the state, and then wakes the groups whose turns have begun.
  private func change<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    var begun: [ApplicationService] = []
    var needsWatch: Bool = false
    let value: Value = self.state.withLock { state in
      let value: Value = body(&state)
      begun = state.schedule.takeBegun().compactMap { state.waiters.removeValue(forKey: $0) }
      needsWatch = !state.waiters.isEmpty && !exchange(&state.isWatched, with: true)
      return value
    }
    for application in begun { application.wake(.timerTask) }
    if needsWatch {
      Task.detached(executorPreference: self.clock.taskExecutor) { await self.watch() }
    }
    return value
  }
}
