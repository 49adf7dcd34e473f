/// A thread for blocking calls; it runs its jobs one after the other, in order.
///
/// Tasks suspend in ``run(orThrow:_:)`` instead of blocking their own threads. The thread ends when
/// it is stopped, or with the last reference to this object; waiting jobs are still run.
package final class WorkerThread: Sendable {
  package typealias Job = @Sendable () -> Void

  private struct Work {
    var jobs: [Job] = []
    var isStopping = false
    var ending: [Job] = []
    var hasEnded = false
  }

  private enum Turn {
    case jobs([Job])
    case end
  }

  private let work: Monitor<Work>

  /// Starts a thread; the system shows the first 15 bytes of its name.
  ///
  /// `whenIdle` runs each time the thread has had nothing to do for that long after a job.
  ///
  /// - Throws: ``ThreadCreationError`` if the system provides no thread.
  package init(
    named name: String, whenIdle: (after: Duration, job: Job)? = nil
  ) throws(ThreadCreationError) {
    let work = Monitor(Work())
    self.work = work
    let thread = try SystemThread.start(named: name) {
      Self.serve(work, whenIdle: whenIdle.map { ($0.after.nanoseconds, $0.job) })
    }
    thread.detach()
  }

  deinit {
    self.requestStop()
  }

  /// Adds a job; returns `false` if the thread is stopped.
  package func submit(_ job: @escaping Job) -> Bool {
    guard let time = TestThread.time else { return self.add(job) }
    let isAccepted = self.add(time.holding(for: job))
    if !isAccepted { time.release() }
    return isAccepted
  }

  private func add(_ job: @escaping Job) -> Bool {
    let isAccepted = self.work.withLock { work in
      if !work.isStopping { work.jobs.append(job) }
      return !work.isStopping
    }
    self.work.wake()
    return isAccepted
  }

  /// Runs the body on the thread and suspends until it returns; throws `rejection` if the thread is
  /// stopped.
  package func run<Value: Sendable, Failure: Error>(
    orThrow rejection: Failure, _ body: @escaping @Sendable () throws(Failure) -> Value
  ) async throws(Failure) -> Value {
    let result = await withCheckedContinuation { continuation in
      let isAccepted = self.submit { continuation.resume(returning: Result(catching: body)) }
      if !isAccepted { continuation.resume(returning: .failure(rejection)) }
    }
    return try result.get()
  }

  /// Finishes the waiting jobs, and returns when the thread has ended.
  package func stop() async {
    let time = TestThread.time
    time?.hold()
    defer { time?.release() }
    await withCheckedContinuation { continuation in
      let hasEnded = self.work.withLock { work in
        work.isStopping = true
        if !work.hasEnded { work.ending.append { continuation.resume() } }
        return work.hasEnded
      }
      self.work.wake()
      if hasEnded { continuation.resume() }
    }
  }

  /// Lets the thread end after its waiting jobs; does not wait for it.
  private func requestStop() {
    self.work.withLock { $0.isStopping = true }
    self.work.wake()
  }

  private static func serve(_ work: Monitor<Work>, whenIdle: (after: Int64, job: Job)?) {
    var timeout: Int64?
    while true {
      switch work.wait(atMost: timeout, for: self.nextAction) {
      case .jobs(let jobs):
        for job in jobs { job() }
        timeout = whenIdle?.after
      case nil:
        whenIdle?.job()
        timeout = nil
      case .end:
        let ending = work.withLock { work in
          work.hasEnded = true
          return work.ending
        }
        for job in ending { job() }
        return
      }
    }
  }

  private static func nextAction(_ work: inout Work) -> Turn? {
    guard work.jobs.isEmpty else {
      defer { work.jobs = [] }
      return .jobs(work.jobs)
    }
    return work.isStopping ? .end : nil
  }
}

extension Duration {
  /// The duration in nanoseconds, limited to the range of 64 bits.
  fileprivate var nanoseconds: Int64 {
    let (seconds, attoseconds) = self.components
    let (product, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
    return overflow ? .max / 2 : min(product, .max / 2) + attoseconds / 1_000_000_000
  }
}
