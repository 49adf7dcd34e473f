package import RaftCollections
import RaftPlatform

/// The timers of the library, on one thread of the process.
///
/// Those of Swift's runtime fire in the global pool, whatever executor the sleeping task prefers, so they
/// stand still while the application occupies that pool.
package final class SystemTimers: Sendable {
  typealias Job = @Sendable () -> Void

  private struct State {
    var queue = TimerQueue<Job>()
    /// When the thread looks at the queue again; only an earlier timer must wake it.
    var wakeTime: Int64 = .max
  }

  /// `nil` if the system provides no thread.
  static let shared = try? SystemTimers()
  /// The system's waits leave out the time that the computer is suspended, so none is longer than this.
  private static let waitMax: Int64 = 250_000_000
  private static var now: Int64 { Int64(bitPattern: raft_boot_time()) }

  private let state = Monitor(State())

  private init() throws(ThreadCreationError) {
    try withSignalsBlocked { () throws(ThreadCreationError) in
      try SystemThread.start(named: "raft-timers") { self.serve() }
    }.detach()
  }

  /// Waits for this much real time, or until the task is cancelled.
  package static func sleep(for duration: Duration) async {
    guard duration > .zero else { return }
    let duration = min(duration, .seconds(1 << 31))
    guard let shared else {
      try? await ContinuousClock().sleep(for: duration, tolerance: .zero)
      return
    }
    let timer = Guarded<TimerKey?>(nil)
    @Sendable func fireEarly() {
      guard let key = timer.withLock({ $0 }) else { return }
      shared.remove(key)?()
    }
    await withTaskCancellationHandler {
      await withUnsafeContinuation { (sleeper: UnsafeContinuation<Void, Never>) in
        let key = shared.add(after: duration) { sleeper.resume() }
        timer.withLock { $0 = key }
        if Task.isCancelled { fireEarly() }
      }
    } onCancel: {
      fireEarly()
    }
  }

  /// Runs a short job after this much real time; `nil` if the system provides no thread.
  @discardableResult
  package static func run(after duration: Duration, _ job: @escaping @Sendable () -> Void)
    -> TimerKey?
  {
    Self.shared?.add(after: duration, job)
  }

  /// Drops a job, unless it has begun.
  package static func cancel(_ timer: TimerKey) { Self.shared?.remove(timer) }

  /// The number of timers that have not fired.
  var count: Int { self.state.withLock { $0.queue.count } }

  func add(after duration: Duration, _ job: @escaping Job) -> TimerKey {
    let (seconds, attoseconds) = duration.components
    let time = Self.now + seconds * 1_000_000_000 + attoseconds / 1_000_000_000
    let (key, isEarly): (TimerKey, Bool) = self.state.withLock { state in
      defer { state.wakeTime = min(state.wakeTime, time) }
      return (state.queue.add(job, at: time), time < state.wakeTime)
    }
    if isEarly { self.state.wake() }
    return key
  }

  /// Removes and returns a job; `nil` if it has begun.
  @discardableResult
  func remove(_ timer: TimerKey) -> Job? { self.state.withLock { $0.queue.remove(timer) } }

  private func serve() {
    while true {
      while let due = self.state.withLock({ $0.queue.next(through: Self.now) }) { due.event() }
      let wakeTime: Int64 = self.state.withLock { state in
        let now: Int64 = Self.now
        // Most timers are removed at once. Their time still counts, or each of them would wake the thread.
        let planned: Int64 = state.wakeTime > now ? state.wakeTime : .max
        let next: Int64 = min(state.queue.nextTime ?? .max, planned)
        state.wakeTime = next == .max ? next : min(next, now + Self.waitMax)
        return state.wakeTime
      }
      _ = self.state.wait(atMost: wakeTime == .max ? nil : wakeTime - Self.now) {
        $0.wakeTime < wakeTime ? true : nil
      }
    }
  }
}
