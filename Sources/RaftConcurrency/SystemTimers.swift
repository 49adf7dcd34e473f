package import RaftCollections
import RaftPlatform

/// Runs the library's timers on one dedicated thread of the process.
///
/// The timers of Swift's runtime fire in the global pool, whatever executor the sleeping task
/// prefers, so they stall while the application occupies that pool. This thread keeps its own queue
/// of timers, sleeps until the first is due, and runs its job. Jobs must be short, since each one
/// delays all others.
package final class SystemTimers: Sendable {
  typealias Job = @Sendable () -> Void

  private struct State {
    var queue = TimerQueue<Job>()
    /// When the thread next checks the queue; only a timer that is due earlier has to wake it.
    var wakeTime: Int64 = .max
  }

  /// The timers of the process; `nil` if their thread could not be created.
  static let shared = try? SystemTimers()
  /// The longest wait of the thread while a timer is pending, in nanoseconds.
  ///
  /// The system's waits do not count time during which the computer is suspended, so a long one
  /// could end much too late.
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

  /// Runs a short job after this much real time.
  ///
  /// - Returns: The key for cancelling it; `nil` if there is no timer thread, and the job never
  ///   runs.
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

  /// The thread's loop: runs the due jobs, and waits until the next one is due or an earlier is
  /// added.
  private func serve() {
    while true {
      while let due = self.state.withLock({ $0.queue.next(through: Self.now) }) { due.event() }
      let wakeTime: Int64 = self.state.withLock { state in
        let now: Int64 = Self.now
        // Most timers are cancelled soon. The thread keeps the wake time of a cancelled one, since
        // otherwise every new timer would have to wake it.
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
