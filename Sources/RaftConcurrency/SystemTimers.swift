import RaftCollections
import RaftPlatform

/// The timers of the library, on one thread of the process.
///
/// Those of Swift's runtime fire in the global pool, whatever executor the sleeping task prefers, so they
/// stand still while the application occupies that pool.
package final class SystemTimers: Sendable {
  private typealias Job = @Sendable () -> Void

  private static let shared = try? SystemTimers()
  /// The system's waits leave out the time that the computer is suspended, so none is longer than this.
  private static let waitMax: Int64 = 250_000_000
  private static var now: Int64 { Int64(bitPattern: raft_boot_time()) }

  private let timers = Monitor(TimerQueue<Job>())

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
      shared.timers.withLock { $0.remove(key) }?()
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

  /// Runs a short job after this much real time, unless the system provides no thread.
  static func run(after duration: Duration, _ job: @escaping @Sendable () -> Void) {
    _ = Self.shared?.add(after: duration, job)
  }

  private func add(after duration: Duration, _ job: @escaping Job) -> TimerKey {
    let (seconds, attoseconds) = duration.components
    let time = Self.now + seconds * 1_000_000_000 + attoseconds / 1_000_000_000
    let (key, isFirst) = self.timers.withLock { ($0.add(job, at: time), $0.nextTime == time) }
    if isFirst { self.timers.wake() }
    return key
  }

  private func serve() {
    while true {
      while let due = self.timers.withLock({ $0.next(through: Self.now) }) { due.event() }
      let next = self.timers.withLock { $0.nextTime }
      _ = self.timers.wait(atMost: next.map { min($0 - Self.now, Self.waitMax) }) {
        $0.nextTime ?? .max < next ?? .max ? true : nil
      }
    }
  }
}
