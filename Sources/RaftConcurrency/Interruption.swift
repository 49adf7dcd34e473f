/// Lets another task cancel one child of a task group.
///
/// Only a group's own task may cancel the group, and that task may be waiting for a thread of the global pool.
package final class Interruption: Sendable {
  private struct State: @unchecked Sendable {
    var task: UnsafeCurrentTask?
    var hasHappened = false
  }

  private let state = Guarded(State())
  private let cancelling = Guarded(())

  package init() {}

  /// Whether ``interrupt()`` was called.
  package var hasHappened: Bool { self.state.withLock { $0.hasHappened } }

  /// Runs the body in the calling task, which an earlier or a later ``interrupt()`` cancels.
  package func run<Value, Failure: Error>(_ body: () async throws(Failure) -> Value)
    async throws(Failure) -> Value
  {
    withUnsafeCurrentTask { task in
      let entered = State(task: task)
      let isLate = self.state.withLock { state in
        if !state.hasHappened { state = entered }
        return state.hasHappened
      }
      if isLate { task?.cancel() }
    }
    // This also waits for a cancellation that is under way, so the task outlives its handle.
    defer { self.cancelling.withLock { _ in self.state.withLock { $0.task = nil } } }
    return try await body()
  }

  /// Cancels the task that runs the body.
  package func interrupt() {
    self.cancelling.withLock { _ in
      self.state.withLock { state in
        state.hasHappened = true
        return state
      }.task?.cancel()
    }
  }
}
