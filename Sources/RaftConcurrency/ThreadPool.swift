/// A few threads for blocking calls, which take their jobs from one queue.
///
/// So a job waits only while all threads are busy. A thread starts when it is first needed, and all
/// end with the last reference to this object; waiting jobs are still run.
package final class ThreadPool: TaskExecutor {
  private struct State {
    var idle: [WorkerThread]
    var threadCount = 1
    var threadsMax: Int
    /// The waiting jobs: the next one is the last of `early`, or else the first of `late`.
    var early: [WorkerThread.Job] = []
    var late: [WorkerThread.Job] = []

    var hasJobs: Bool { !self.early.isEmpty || !self.late.isEmpty }
  }

  private let name: String
  private let idleMax: Int
  private let state: Guarded<State>

  /// Starts the first thread; if the system denies a further one, the others do its jobs.
  ///
  /// - Parameter idleMax: How many threads stay while they have no job.
  /// - Throws: ``ThreadCreationError`` if the system provides no thread.
  package init(named name: String, threadsMax: Int, idleMax: Int = .max)
    throws(ThreadCreationError)
  {
    (self.name, self.idleMax) = (name, idleMax)
    self.state = Guarded(State(idle: [try WorkerThread(named: name)], threadsMax: threadsMax))
  }

  /// Adds a job; jobs begin in their order.
  package func submit(_ job: @escaping WorkerThread.Job) {
    // A thread that works for no test may take the job.
    let job = TestThread.time?.holding(for: job) ?? job
    let thread = self.state.withLock { state -> WorkerThread? in
      state.late.append(job)
      if let thread = state.idle.popLast() { return thread }
      guard state.threadCount < min(state.threadsMax, 128),
        let thread = try? WorkerThread(named: self.name)
      else { return nil }
      state.threadCount += 1
      return thread
    }
    guard let thread else { return }
    _ = thread.submit { while let job = self.nextJob(for: thread) { job() } }
  }

  /// Allows more threads, up to 128, or fewer again; a job that takes long can thus replace its own.
  package func changeLimit(by count: Int) {
    let needsThread: Bool = self.state.withLock { state in
      state.threadsMax += count
      return count > 0 ? state.hasJobs : state.threadCount > state.threadsMax
    }
    // This starts a thread for the jobs that wait, or ends one.
    if needsThread { self.submit {} }
  }

  /// Whether jobs wait, and all threads are busy.
  package var isSaturated: Bool { self.state.withLock { $0.hasJobs && $0.idle.isEmpty } }

  /// Ends the threads that have no job, but for one.
  package func endSpareThreads() {
    self.state.withLock { state in
      while state.threadCount > 1, state.idle.popLast() != nil { state.threadCount -= 1 }
    }
  }

  package func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    self.keepingAlive { self.submit { job.runSynchronously(on: self.asUnownedTaskExecutor()) } }
  }

  /// Takes a job, or else notes that the thread is idle, or ends.
  private func nextJob(for thread: WorkerThread) -> WorkerThread.Job? {
    self.state.withLock { state in
      guard state.threadCount - state.idle.count <= state.threadsMax else {
        state.threadCount -= 1
        return nil
      }
      if state.early.isEmpty {
        state.late.reverse()
        (state.early, state.late) = (state.late, state.early)
      }
      if state.early.isEmpty {
        state.idle.append(thread)
        while state.threadCount > state.threadsMax || state.idle.count > self.idleMax,
          state.idle.popLast() != nil
        {
          state.threadCount -= 1
        }
      }
      return state.early.popLast()
    }
  }
}
