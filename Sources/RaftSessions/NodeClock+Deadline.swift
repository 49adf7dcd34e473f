package import Raft
import RaftConcurrency

extension NodeClock {
  /// The result of the body; `nil` at the deadline, even if the body ignores cancellation.
  ///
  /// The body is cancelled at the deadline, or together with the caller. It has at least `grace`
  /// from the time at which it starts.
  package func result<Value: Sendable>(
    before deadline: Instant, grace: Duration = .zero,
    of body: @escaping @Sendable () async -> Value
  ) async -> Value? {
    let first = Promise<Value?>()
    // Not a task group, which would wait for the body.
    let work = Task(executorPreference: self.taskExecutor) {
      let deadline = max(deadline, self.now() + grace)
      let alarm = Task(executorPreference: self.taskExecutor) {
        // The runtime keeps a cancelled timer until it is due, so each is short.
        while !Task.isCancelled, case let now = self.now(), now < deadline {
          await self.sleep(until: min(deadline, now + .milliseconds(500)))
        }
        first.fulfill(nil)
      }
      first.fulfill(await body())
      alarm.cancel()
    }
    defer { work.cancel() }
    return await withTaskCancellationHandler {
      await first.wait()
    } onCancel: {
      work.cancel()
    }
  }
}
