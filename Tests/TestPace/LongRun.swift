internal import RaftConcurrency
internal import RaftPlatform
public import Testing

/// Suites that calculate for seconds run on threads of their own, which give way to all others.
///
/// Swift's own pool has a thread a core. Tests that keep those busy hold up all others of the
/// process that wait for a clock, a socket or another task.
public struct LongRun: SuiteTrait, TestScoping {
  private static let threads = CalculatingThreads()

  /// Runs the suite on the threads.
  public func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @concurrent @Sendable () async throws -> Void
  ) async throws {
    try await withTaskExecutorPreference(Self.threads) { try await function() }
  }

  private final class CalculatingThreads: TaskExecutor {
    private let threads: [WorkerThread]
    private let jobs = Guarded<[UnownedJob]>([])

    init() {
      do {
        self.threads = try (0..<2).map { _ in try WorkerThread(named: "long runs") }
      } catch {
        fatalError("\(error)")
      }
      for thread in self.threads { _ = thread.submit { raft_lower_priority() } }
    }

    func enqueue(_ job: consuming ExecutorJob) {
      let job = UnownedJob(job)
      self.jobs.withLock { $0.append(job) }
      // The thread that is free first takes it; the other finds nothing.
      TestThread.detached { for thread in self.threads { _ = thread.submit(self.runNext) } }
    }

    @Sendable private func runNext() {
      let job = self.jobs.withLock { $0.isEmpty ? nil : $0.removeFirst() }
      job?.runSynchronously(on: self.asUnownedTaskExecutor())
    }
  }
}

extension Trait where Self == LongRun {
  /// The suite calculates for seconds.
  public static var longRun: Self { .init() }
}
