import RaftCollections
import RaftPlatform

/// An executor of the whole process that does not depend on Swift's global pool.
///
/// Like that pool, it starts up to one thread for each core. But it adds another whenever all have been busy
/// with the same jobs for a while, so a job that blocks or computes delays the others only briefly.
package final class TaskThreads: TaskExecutor {
  private struct State {
    var jobs = Deque<UnownedJob>()
    var threadCount = 0
    /// The threads that wait for a job, or are about to take their first.
    var idleCount = 0
    var takenCount = 0
    var isWatched = false
  }

  /// For the library's own tasks, which keep its deadlines.
  package static let library = TaskThreads(named: "raft-task")
  /// For work that the cluster waits for, but that may take long: machines, queries and loggers.
  package static let work = TaskThreads(named: "raft-work")

  private static let stallMax = Duration.milliseconds(20)
  /// The most threads beyond one for each core, so that jobs which block cannot add them forever.
  private static let extraThreadsMax = 64

  private let name: String
  /// How many threads it starts without a stall.
  package let width: Int
  private let state = Monitor(State())

  package init(named name: String, width: Int = sysconf(Int32(_SC_NPROCESSORS_ONLN))) {
    (self.name, self.width) = (name, max(width, 1))
  }

  package func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    let isUnserved = self.state.withLock { state in
      state.jobs.append(job)
      if state.jobs.count > state.idleCount {
        if state.threadCount < self.width { self.addThread(&state) } else { self.watch(&state) }
      }
      return state.threadCount == 0 && state.jobs.popFirst() != nil
    }
    if isUnserved {
      globalConcurrentExecutor.enqueue(ExecutorJob(job))
    } else {
      self.state.wakeOne()
    }
  }

  private func addThread(_ state: inout State) {
    let thread = withSignalsBlocked { try? SystemThread.start(named: self.name) { self.serve() } }
    guard let thread else { return }
    thread.detach()
    state.threadCount += 1
    state.idleCount += 1
  }

  /// Adds threads for as long as jobs wait and none is taken.
  private func watch(_ state: inout State) {
    guard !exchange(&state.isWatched, with: true) else { return }
    SystemTimers.run(after: Self.stallMax) { [takenCount = state.takenCount] in
      self.state.withLock { state in
        state.isWatched = false
        guard state.jobs.count > state.idleCount else { return }
        if state.takenCount == takenCount, state.idleCount == 0,
          state.threadCount < self.width + Self.extraThreadsMax
        {
          self.addThread(&state)
        }
        self.watch(&state)
      }
    }
  }

  private func serve() {
    // An asynchronous machine can resume here in the middle of an entry.
    raft_prepare_for_overflow()
    var isIdle = true
    while case let job?? = self.state.wait(for: { self.nextJob(&$0, isIdle: &isIdle) }) {
      job.runSynchronously(on: self.asUnownedTaskExecutor())
    }
  }

  /// Takes a job; `nil` if the thread is to wait for one, and `.some(nil)` if it is not needed any more.
  private func nextJob(_ state: inout State, isIdle: inout Bool) -> UnownedJob?? {
    if exchange(&isIdle, with: false) { state.idleCount -= 1 }
    if let job = state.jobs.popFirst() {
      state.takenCount &+= 1
      return job
    }
    guard state.idleCount < self.width else {
      state.threadCount -= 1
      return .some(nil)
    }
    (isIdle, state.idleCount) = (true, state.idleCount + 1)
    return nil
  }
}
