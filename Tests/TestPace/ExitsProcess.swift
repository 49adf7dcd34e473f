internal import RaftConcurrency
public import Testing

/// Runs each job of an exit test on a new thread.
///
/// The testing library blocks a thread while it reads a child's output, and polls at full load for
/// as long as a child has exited that no test waits for yet. On a shared thread, one slow child would
/// delay the other tests' waits and so waste a core.
public struct ExitsProcess: TestTrait, TestScoping {
  /// The executor that starts the threads.
  public static let executor: any TaskExecutor = ThreadPerJob()

  /// Runs the test on the executor.
  public func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @concurrent @Sendable () async throws -> Void
  ) async throws {
    try await withTaskExecutorPreference(Self.executor) { try await function() }
  }

  private final class ThreadPerJob: TaskExecutor {
    func enqueue(_ job: consuming ExecutorJob) {
      let job = UnownedJob(job)
      guard let thread = try? WorkerThread(named: "exit test") else { fatalError("no thread") }
      _ = thread.submit { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
  }
}

extension Trait where Self == ExitsProcess {
  /// The test expects a process to exit.
  public static var exitsProcess: Self { .init() }
}
