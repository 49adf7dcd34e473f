import RaftConcurrency
import RaftPlatform

/// A thread that serves many sockets; in each turn it handles ready sockets, timers and posted
/// jobs.
///
/// Everything confined to the loop (connections, listeners, timers) is called on its thread and
/// must not block. Other threads use `post` and `run`. A loop runs from `start` until `shutdown`,
/// which must be called, since the running thread keeps the loop alive.
public final class EventLoop: Sendable {
  /// A function to be called on the loop's thread.
  public typealias Job = @Sendable () -> Void

  /// Whether a loop accepted a job.
  public enum Posting: Sendable {
    /// The job will run, even if the loop is shut down meanwhile.
    case accepted
    /// The loop has ended; the job will never run.
    case stopped
  }

  private struct Inbox {
    var jobs: [Job] = []
    /// Jobs of tasks that prefer this loop, from other threads.
    var taskJobs: [UnownedJob] = []
    var isSleeping = false
    var isStopRequested = false
    var isClosed = false
    var hasEnded = false
    var waiters: [CheckedContinuation<Void, Never>] = []
    var thread: SystemThread?
  }

  /// The name of the loop and of its thread.
  public let name: String
  private let inbox = Guarded(Inbox())
  // Only accessed through `core`, which checks the thread; any thread may wake its queue.
  private nonisolated(unsafe) let uncheckedCore: LoopCore

  private init(name: String) throws(SocketError) {
    self.uncheckedCore = try LoopCore()
    self.name = name
  }

  /// Starts a loop on a new thread.
  ///
  /// - Throws: `SocketError.outOfDescriptors` or `.system` if the system lacks resources.
  public static func start(named name: String = "raft-loop") throws(SocketError) -> EventLoop {
    let loop = try EventLoop(name: name)
    let thread = try SystemThread.serving(named: name) { loop.turn() }
    loop.inbox.withLock { $0.thread = thread }
    return loop
  }

  /// Whether the calling thread is this loop's thread.
  public var isCurrent: Bool {
    raft_thread_mark() == Unmanaged.passUnretained(self).toOpaque()
  }

  /// Stops the process unless it is called on this loop's thread.
  public func preconditionCurrent() {
    precondition(self.isCurrent, "work of loop \(self.name) was called on another thread")
  }

  var core: LoopCore {
    self.preconditionCurrent()
    return self.uncheckedCore
  }

  // MARK: For any thread

  /// Adds a job; jobs run in the order of the calls, and never within `post`.
  @discardableResult
  public func post(_ job: @escaping Job) -> Posting {
    self.add { $0.jobs.append(job) }
  }

  /// Adds a job of a task, from another thread.
  func post(_ job: UnownedJob) -> Posting {
    self.add { $0.taskJobs.append(job) }
  }

  /// Adds something to the inbox, and wakes the loop if it sleeps.
  private func add(_ body: (inout Inbox) -> Void) -> Posting {
    enum Step { case ended, wake, leave }
    let step = self.inbox.withLock { inbox -> Step in
      guard !inbox.isClosed else { return .ended }
      body(&inbox)
      guard inbox.isSleeping else { return .leave }
      inbox.isSleeping = false
      // The loop's own thread looks at the inbox before it waits again.
      return self.isCurrent ? .leave : .wake
    }
    switch step {
    case .ended: return .stopped
    case .wake: self.wake()
    case .leave: break
    }
    return .accepted
  }

  /// Runs `body` on the loop's thread and returns its result.
  ///
  /// - Throws: `SocketError.loopStopped` if the loop has ended; `body` has then not run.
  public func run<Value: Sendable>(
    _ body: @escaping @Sendable () -> Value
  ) async throws(SocketError) -> Value {
    let result: Result<Value, SocketError> = await withCheckedContinuation { continuation in
      let posting = self.post { continuation.resume(returning: .success(body())) }
      if case .stopped = posting { continuation.resume(returning: .failure(.loopStopped)) }
    }
    return try result.get()
  }

  /// Ends the loop: closes its sockets, runs the jobs posted so far, and waits for the thread.
  ///
  /// May be called several times; each call returns when the loop has ended.
  public func shutdown() async {
    await withCheckedContinuation { continuation in
      let hasEnded = self.inbox.withLock { inbox in
        inbox.isStopRequested = true
        inbox.isSleeping = false
        if !inbox.hasEnded { inbox.waiters.append(continuation) }
        return inbox.hasEnded
      }
      if hasEnded { continuation.resume() } else { self.wake() }
    }
    // The thread resumes the waiters last, so joining takes only microseconds.
    let thread = self.inbox.withLock { inbox in
      defer { inbox.thread = nil }
      return inbox.thread
    }
    thread?.join()
  }

  private func wake() {
    raft_wake(self.uncheckedCore.queue)
  }

  // MARK: For the loop's thread

  /// Runs `job` once after `delay`, unless it is cancelled or the loop ends before.
  ///
  /// Call it on the loop's thread.
  public func schedule(after delay: Duration, _ job: @escaping () -> Void) -> TimerID {
    self.core.schedule(at: MonotonicClock.now().advanced(by: delay), job)
  }

  /// Cancels a timer; does nothing if it has run.
  ///
  /// Call it on the loop's thread.
  public func cancel(_ timer: TimerID) {
    self.core.cancel(timer)
  }

  /// Runs `job` at the end of the present turn.
  ///
  /// Call it on the loop's thread.
  package func deferToEndOfTurn(_ job: @escaping () -> Void) {
    self.core.deferToEndOfTurn(job)
  }

  /// Keeps an object alive and informs it when the loop ends.
  ///
  /// Call it on the loop's thread.
  package func adopt(_ resident: any LoopShutdownObserver) throws(SocketError) {
    try self.core.adopt(resident)
  }

  /// Releases an object passed to ``adopt(_:)``.
  ///
  /// Call it on the loop's thread.
  package func release(_ resident: any LoopShutdownObserver) {
    self.core.release(resident)
  }

  private func turn() {
    raft_set_thread_mark(Unmanaged.passUnretained(self).toOpaque())
    let core = self.core
    var jobs: [Job] = []
    while true {
      let mayRest = self.inbox.withLock { inbox in
        inbox.isSleeping =
          inbox.jobs.isEmpty && inbox.taskJobs.isEmpty && !inbox.isStopRequested
          && !core.hasTaskJobs
        return inbox.isSleeping
      }
      core.pollEvents(mayRest ? .untilNextTimer : .poll)
      core.fireTimers()
      let isStopRequested = self.takeJobs(into: &jobs, of: core)
      for job in jobs { job() }
      jobs.removeAll(keepingCapacity: true)
      core.runTasks(on: self)
      core.runDeferredJobs()
      if isStopRequested { break }
    }
    self.end(core)
  }

  private func takeJobs(into jobs: inout [Job], of core: LoopCore) -> Bool {
    self.inbox.withLock { inbox in
      inbox.isSleeping = false
      swap(&inbox.jobs, &jobs)
      core.add(&inbox.taskJobs)
      return inbox.isStopRequested
    }
  }

  /// Runs all accepted jobs; after the last ones are taken, no more are accepted.
  private func end(_ core: LoopCore) {
    core.stop()
    let jobs = self.inbox.withLock { inbox in
      inbox.isClosed = true
      core.add(&inbox.taskJobs)
      defer { inbox.jobs = [] }
      return inbox.jobs
    }
    for job in jobs { job() }
    core.runDeferredJobs()
    raft_set_thread_mark(nil)
    // From here on, tasks go to those threads directly.
    for job in core.takeTaskJobs() { TaskThreads.library.enqueue(ExecutorJob(job)) }
    let waiters = self.inbox.withLock { inbox in
      inbox.hasEnded = true
      defer { inbox.waiters = [] }
      return inbox.waiters
    }
    for waiter in waiters { waiter.resume() }
  }
}
