package import Raft
import RaftConcurrency

extension NodeClock {
  /// Runs a call that may need time, so that a test's clock moves while the test waits for it.
  package func attending<Value: Sendable, Failure: Error>(
    _ call: @Sendable () async throws(Failure) -> Value
  ) async throws(Failure) -> Value {
    guard let clock = self.executing else { return try await call() }
    return try await clock.attend { () -> Result<Value, Failure> in
      do throws(Failure) { return .success(try await call()) } catch { return .failure(error) }
    }.get()
  }

  /// Runs work that grows with the state, which must not hold up the thread that sends heartbeats.
  func inBackground<Value: Sendable, Failure: Error>(_ work: () async throws(Failure) -> Value)
    async throws(Failure) -> Value
  {
    // A task that prefers no executor is the application's, and stays in the global pool.
    let isInPool = withUnsafeCurrentTask { $0?.unownedTaskExecutor == nil }
    let executor = isInPool ? self.applicationExecutor : self.workExecutor
    if isInPool, executor == nil { return try await work() }
    return try await onExecutor(executor ?? globalConcurrentExecutor, work)
  }

  /// Runs the library's part of a call on its own threads, whatever the caller's executor or actor is.
  func asLibrary<Failure: Error>(_ work: @Sendable @concurrent () async throws(Failure) -> Void)
    async throws(Failure)
  {
    try await withTaskExecutorPreference(self.taskExecutor) { () throws(Failure) in try await work()
    }
  }

  /// Runs the application's code in the global pool, from a task of the library.
  func asApplication(_ work: @escaping @Sendable () async throws -> Void) async throws {
    guard self is SystemClock else { return try await work() }
    // A child task would have a preference, and pass it on to all of the application's.
    let task = Task(executorPreference: nil) { try await work() }
    try await withTaskCancellationHandler {
      try await task.value
    } onCancel: {
      task.cancel()
    }
  }
}
