import RaftConcurrency

/// Runs the handler of one attempt on ``HandlerThreads``, and measures the time that the handler has had.
///
/// When other handlers block all threads, this one waits: before it begins, and again after each `await`. If that
/// counted towards its timeout, an effect could be given up although its handler was never called. So the time of an
/// attempt stands still while it has work for a thread, and no thread.
/// An actor runs on the executor of its first caller, so the time of a second caller goes on meanwhile.
final class AttemptExecutor: TaskExecutor {
  private struct State {
    var waitingCount: Int = 0
    var runningCount: Int = 0
    /// The time that the attempt has had until ``changedAt``.
    var used: Duration = .zero
    /// `nil` until the handler is called.
    var changedAt: ContinuousClock.Instant?

    /// Counts the time until now; call it before the counts of jobs change.
    mutating func advance() {
      guard let changedAt else { return }
      let now: ContinuousClock.Instant = .now
      if self.waitingCount == 0 || self.runningCount > 0 { self.used += now - changedAt }
      self.changedAt = now
    }
  }

  private let threads: HandlerThreads
  private let state = Guarded(State())

  init(on threads: HandlerThreads) { self.threads = threads }

  /// Starts the time of the attempt; call it when nothing can keep the handler from being called any more.
  func begin() { self.state.withLock { $0.changedAt = .now } }

  /// The time since ``begin()``, without that in which it has only waited for a thread.
  var usedTime: Duration {
    self.state.withLock { state in
      state.advance()
      return state.used
    }
  }

  func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    self.count(waiting: 1, running: 0)
    self.keepingAlive { self.threads.submit(job, of: self) }
  }

  /// Runs a job that has got a thread.
  func run(_ job: UnownedJob) {
    self.count(waiting: -1, running: 1)
    job.runSynchronously(on: self.asUnownedTaskExecutor())
    self.count(waiting: 0, running: -1)
  }

  private func count(waiting: Int, running: Int) {
    self.state.withLock { state in
      state.advance()
      state.waitingCount += waiting
      state.runningCount += running
      assert(state.waitingCount >= 0 && state.runningCount >= 0, "a job was not enqueued")
    }
  }
}
