internal import RaftConcurrency

/// A loop runs tasks that prefer it on its thread, between socket events.
///
/// So a task that waits for a socket and then resumes another task of the loop needs no change of
/// threads. Tasks must not block or compute for long, since all sockets of the loop wait. After the
/// loop has ended, its tasks continue on other threads of the library.
extension EventLoop: TaskExecutor {
  /// Adds a job of a task; called by Swift's runtime.
  public func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    if self.isCurrent {
      self.core.add(job)
      return
    }
    self.keepingAlive {
      if case .stopped = self.post(job) { TaskThreads.library.enqueue(ExecutorJob(job)) }
    }
  }
}

extension EventLoop: TimingExecutor {
  package func submit(_ job: @escaping @Sendable () -> Void) -> Bool { self.post(job) == .accepted }

  package func run(after nanoseconds: Int64, _ job: @escaping @Sendable () -> Void) {
    LoopConfined(self, to: self).run { _ = $0.schedule(after: .nanoseconds(nanoseconds), job) }
  }

  package func sleep(nanoseconds: Int64) async {
    let sleeper = LoopConfined(Sleeper(on: self), to: self)
    let limit = Duration.nanoseconds(nanoseconds)
    let isServed = await withTaskCancellationHandler {
      await withUnsafeContinuation { (continuation: UnsafeContinuation<Bool, Never>) in
        let posting = sleeper.run { $0.sleep(for: limit, continuation) }
        if case .stopped = posting { continuation.resume(returning: false) }
      }
    } onCancel: {
      sleeper.run { $0.wake() }
    }
    if !isServed { await SystemTimers.sleep(for: limit) }
  }
}

/// Waits for a timer, the task's cancellation, or the end of the loop.
private final class Sleeper: LoopShutdownObserver {
  private let loop: EventLoop
  private var continuation: UnsafeContinuation<Bool, Never>?
  private var timer: TimerID?
  private var isAwake = false

  init(on loop: EventLoop) {
    self.loop = loop
  }

  /// Resumes the continuation after `limit`; at once with `false` if the loop has ended.
  func sleep(for limit: Duration, _ continuation: UnsafeContinuation<Bool, Never>) {
    // The task may have been cancelled before the wait began.
    guard !self.isAwake else { return continuation.resume(returning: true) }
    guard (try? self.loop.adopt(self)) != nil else { return continuation.resume(returning: false) }
    self.continuation = continuation
    self.timer = self.loop.schedule(after: limit) {
      self.timer = nil
      self.wake()
    }
  }

  func wake() {
    self.isAwake = true
    guard let continuation = self.continuation else { return }
    self.continuation = nil
    if let timer = self.timer { self.loop.cancel(timer) }
    self.loop.release(self)
    continuation.resume(returning: true)
  }

  func loopIsStopping() { self.wake() }
}
