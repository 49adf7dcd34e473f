import Raft
import RaftCollections
import RaftConcurrency

/// Lets the groups that a host leads fire their timers a few at a time.
///
/// The timers of many groups are often due together. The groups share threads and open databases, so a write would
/// wait behind one batch of each. A group therefore needs a *turn* before it appends a batch, and takes writes while
/// it waits for that.
///
/// Some turns are always free. Since a turn includes a commit, quick timers need more: the end of one turn begins
/// two, for as long as the commands of all turns are expected to take no longer than ``TimerPace/timeMax``.
///
/// Turns begin in the order of their requests, and each ends after two seconds at most. So no group can keep the
/// timers of others from firing.
final class TimerTurns: Sendable {
  private struct State {
    var lastNumber: UInt64 = 0
    var waiting = SortedMap<UInt64, ApplicationService>()
    /// When each turn has begun.
    var running: [UInt64: Instant] = [:]
    /// How long the commands of a turn have taken lately.
    var meanTime: Duration = .zero
    var isWatched: Bool = false
  }

  /// A longer turn stops counting at the next check; checks are as far apart.
  private static let turnTimeMax: Duration = .seconds(1)

  /// So many turns run however slow they are; that leaves most threads and slots of databases to callers.
  private let freeCount: Int = min(max(TaskThreads.work.width, 4), 16)
  private let clock = SystemClock()
  private let state = Guarded(State())

  /// Returns the number of a new turn; if that has to wait, the ``TimerTask`` is woken when it begins.
  func request(for application: ApplicationService) -> UInt64 {
    self.change { state in
      state.lastNumber += 1
      if state.waiting.isEmpty, state.running.count < self.freeCount {
        state.running[state.lastNumber] = self.clock.now()
      } else {
        state.waiting[state.lastNumber] = application
      }
      return (state.lastNumber, limit: self.freeCount)
    }
  }

  func hasBegun(_ turn: UInt64) -> Bool { self.state.withLock { $0.waiting[turn] == nil } }

  /// Ends a turn, or gives up the wait for it.
  ///
  /// - Parameter time: How long its commands have taken; `nil` if none has run.
  func end(_ turn: UInt64, after time: Duration?) {
    self.change { state in
      state.waiting[turn] = nil
      state.running[turn] = nil
      guard let time else { return ((), limit: self.freeCount) }
      state.meanTime = (state.meanTime * 7 + time) / 8
      let fitCount = Int(TimerPace.timeMax / max(state.meanTime, .microseconds(1)))
      return ((), limit: max(self.freeCount, min(state.running.count + 2, fitCount)))
    }
  }

  private func endLongTurns() {
    let now: Instant = self.clock.now()
    self.change { state in
      state.isWatched = false
      state.running = state.running.filter { now - $0.value < Self.turnTimeMax }
      return ((), limit: self.freeCount)
    }
  }

  /// Changes the state, and then begins waiting turns until as many run as the body allows.
  private func change<Value: Sendable>(_ body: (inout State) -> (Value, limit: Int)) -> Value {
    var begun: [ApplicationService] = []
    var needsWatch: Bool = false
    let value: Value = self.state.withLock { state in
      let (value, limit) = body(&state)
      while state.running.count < limit, let next = state.waiting.first {
        state.waiting[next.key] = nil
        state.running[next.key] = self.clock.now()
        begun.append(next.value)
      }
      needsWatch = !state.waiting.isEmpty && !exchange(&state.isWatched, with: true)
      return value
    }
    for application in begun { application.wake(.timerTask) }
    if needsWatch {
      Task.detached(executorPreference: self.clock.taskExecutor) {
        await self.clock.sleep(for: Self.turnTimeMax)
        self.endLongTurns()
      }
    }
    return value
  }
}
