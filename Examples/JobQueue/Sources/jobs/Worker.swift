import RaftHTTP

/// Takes jobs from the queue and does them, one after the other.
///
/// It may be killed at any time: then its lease ends, and another worker gets the job.
struct Worker: Sendable {
  let queue: QueueClient
  /// The queue takes two workers with one name for one.
  let name = String(UInt64.random(in: 0...UInt64.max), radix: 36)
  /// A worker that is silent for so long loses its job to another one.
  var lease = Duration.seconds(2)

  typealias Work = @Sendable (JobQueue.Assignment) async throws -> Void

  struct LeaseLost: Error {}

  private var milliseconds: UInt64 { UInt64(self.lease / .milliseconds(1)) }

  /// Does jobs until the task is cancelled.
  ///
  /// The work is cancelled if another worker has the job. If it throws, the job waits again.
  func run(_ work: @escaping Work) async throws {
    // The work may compute or block for as long as it likes: the lease is renewed on other threads.
    let thread = try EventLoop.start(named: "work")
    while true {
      do {
        let hasWorked = try await self.doNext(work, on: thread)
        if !hasWorked { try await ContinuousClock().sleep(for: .milliseconds(200)) }
      } catch {
        print("worker \(self.name): \(error)")
        try await ContinuousClock().sleep(for: .milliseconds(500))
      }
    }
  }

  /// Does a job; returns `false` if none waits.
  private func doNext(_ work: @escaping Work, on thread: EventLoop) async throws -> Bool {
    let response = try await self.queue.send(
      .take(worker: self.name, milliseconds: self.milliseconds))
    guard case .leased(let job) = response else { return false }
    do {
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask(executorPreference: thread) { try await work(job) }
        group.addTask { try await self.renew(job) }
        try await group.next()
        group.cancelAll()
      }
    } catch {
      _ = try await self.queue.send(.giveBack(name: job.name, token: job.token))
      throw error
    }
    _ = try await self.queue.send(.finish(name: job.name, token: job.token))
    return true
  }

  /// Renews the lease until the task is cancelled or the lease is lost.
  private func renew(_ job: JobQueue.Assignment) async throws {
    while true {
      try await ContinuousClock().sleep(for: self.lease / 3)
      let response = try await self.queue.send(
        .renew(name: job.name, token: job.token, milliseconds: self.milliseconds))
      guard response == .done else { throw LeaseLost() }
    }
  }
}
