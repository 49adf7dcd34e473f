import RaftConcurrency

/// Runs the handler of one attempt on ``HandlerThreads``, and measures the time for its timeout.
///
/// When other handlers block all threads, this handler has to wait, both before it starts and after
/// each `await`. If that wait counted towards the timeout, an effect could be given up although its
/// handler was never called. So the attempt's clock stops while it has a job that waits for a
/// thread, and none that runs.
///
/// One wait is not detected: an actor runs on the executor of its first caller, so the clock of a
/// second caller keeps running meanwhile.
final class AttemptExecutor: TaskExecutor {
  private struct State {
    /// The number of jobs that wait for a thread.
    var waitingCount: Int = 0
    /// The number of jobs that are running on a thread.
    var runningCount: Int = 0
    /// The time that the attempt had used at ``changedAt``.
    var used: Duration = .zero
    /// When ``used`` was last updated; `nil` until the handler is called.
    var changedAt: ContinuousClock.Instant?

    /// Brings ``used`` up to date; call it before either count of jobs changes.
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

  /// Starts the attempt's clock; call it immediately before calling the handler.
  func begin() { self.state.withLock { $0.changedAt = .now } }

  /// The time since ``begin()``, excluding the time in which the attempt only waited for a thread.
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

  /// Runs a job on the current thread, which ``HandlerThreads`` has assigned to it.
  func run(_ job: UnownedJob) {
    self.count(waiting: -1, running: 1)
    job.runSynchronously(on: self.asUnownedTaskExecutor())
    self.count(waiting: 0, running: -1)
  }

  /// Updates the clock, and then adds the given amounts to the counts of jobs.
  private func count(waiting: Int, running: Int) {
    self.state.withLock { state in
      state.advance()
      state.waitingCount += waiting
      state.runningCount += running
      assert(state.waitingCount >= 0 && state.runningCount >= 0, "a job was not enqueued")
    }
  }
}
