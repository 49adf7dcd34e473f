/// Runs the work on this executor from its beginning; with `nil`, where the task is.
///
/// A preference alone may move a task only when it first suspends. Work of an actor stays on that actor.
package func onExecutor<Value: Sendable, Failure: Error>(
  _ executor: (any TaskExecutor)?, _ work: () async throws(Failure) -> Value
) async throws(Failure) -> Value {
  guard let executor else { return try await work() }
  return try await withTaskExecutorPreference(executor) { () throws(Failure) in
    await Task.yield()
    return try await work()
  }
}
