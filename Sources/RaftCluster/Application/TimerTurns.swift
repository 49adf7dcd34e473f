import Raft
import RaftConcurrency

/// Lets the groups that a host leads fire their timers a few at a time.
///
/// The timers of many groups are often due together. The groups share threads and open databases, so a write would
/// wait behind one batch of each. A group therefore needs a *turn* before it appends a batch, and takes writes while
/// it waits for that. The ``TurnSchedule`` decides when a turn begins; this type keeps its time, and wakes the group.
final class TimerTurns: Sendable {
  private struct State {
    var schedule = TurnSchedule(coreCount: TaskThreads.work.width)
    var waiters: [UInt64: ApplicationService] = [:]
    /// Whether a task will look for turns that are overdue.
    var isWatched: Bool = false
  }

  private let clock = SystemClock()
  private let state = Guarded(State())

  /// Returns the number of a new turn; if that has to wait, the ``TimerTask`` is woken when it begins.
  ///
  /// - Parameters:
  ///   - application: That of the group.
  ///   - name: The name of the command of its first timer.
  func request(for application: ApplicationService, named name: String) -> UInt64 {
    self.change { state in
      let turn: UInt64 = state.schedule.request(named: name, at: self.clock.now())
      if !state.schedule.hasBegun(turn) { state.waiters[turn] = application }
      return turn
    }
  }

  func hasBegun(_ turn: UInt64) -> Bool { self.state.withLock { $0.schedule.hasBegun(turn) } }

  /// Ends a turn, or gives up the wait for it.
  ///
  /// - Parameter time: How long its commands have taken; `nil` if none has run.
  func end(_ turn: UInt64, after time: Duration?) {
    self.change { state in
      state.waiters[turn] = nil
      state.schedule.end(turn, after: time, at: self.clock.now())
    }
  }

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
