import RaftConcurrency
import RaftService

/// The service outside of the cluster that gets the jobs of one journal, and remembers each call.
final class JobReceiver: Sendable {
  /// After this time an attempt is cancelled.
  static let timeout: Duration = .seconds(2)

  let history = Guarded(JobHistory())
  private let random: Guarded<SeededGenerator>
  private let isUnblocked = Monitor(false)

  init(seed: UInt64) { self.random = Guarded(SeededGenerator(seed: seed)) }

  /// Performs the jobs of a journal that has no other effects, until the task is cancelled.
  func serve(
    _ server: RaftServer<some JournalMachine>, concurrency: Int = 16,
    timeout: Duration = JobReceiver.timeout
  ) async throws {
    try await server.performEffects(
      returning: Receipt.self, concurrency: concurrency, timeout: timeout
    ) { effect, id, attempt in
      guard let job = effect.job else { return nil }
      return try await self.receive(job, as: id, attempt: attempt, on: server.node.clock)
    }
  }

  /// Does what the job says; a cancellation ends only the wait, as if the request had arrived all the same.
  func receive(_ job: Job, as id: String, attempt: Int, on clock: any NodeClock) async throws
    -> Receipt
  {
    func note(_ kind: JobHistory.Event.Kind) {
      let event = JobHistory.Event(
        kind: kind, job: job, id: id, attempt: attempt, time: clock.timestamp())
      self.history.withLock { $0.events.append(event) }
    }
    note(.called)
    switch job.receiver {
    case .instant, .limited: break
    case .blocking: _ = self.isUnblocked.wait { $0 ? true : nil }
    case .slow: await clock.sleep(for: Self.timeout * 3 / 4)
    case .working, .dead, .flaky, .busy, .gone:
      await clock.sleep(
        for: self.random.withLock { $0.time(upTo: $0.happens(oneIn: 20) ? 3000 : 200) })
    }
    if Task.isCancelled { note(.aborted) }
    if let error = job.failure(in: attempt) { throw error }
    note(.succeeded)
    return Receipt(label: job.label, attempt: attempt)
  }

  /// Frees the threads of the handlers that block, and lets further ones pass.
  func unblock() {
    self.isUnblocked.withLock { $0 = true }
    self.isUnblocked.wake()
  }

  func events(_ kind: JobHistory.Event.Kind, of job: Job) -> [JobHistory.Event] {
    self.history.withLock { $0.events.filter { $0.kind == kind && $0.job == job } }
  }
}
