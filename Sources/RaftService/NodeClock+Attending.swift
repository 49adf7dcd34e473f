import Raft
import RaftConcurrency

extension NodeClock {
  /// Runs a call that may need time, so that a test's clock moves while the test waits for it.
  func attending<Value: Sendable, Failure: Error>(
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
    try await onExecutor(self.taskExecutor ?? globalConcurrentExecutor, work)
  }
}
