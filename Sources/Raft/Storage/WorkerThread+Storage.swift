package import RaftConcurrency

extension WorkerThread {
  /// Starts a thread.
  package convenience init(
    name: String, whenIdle: (after: Duration, job: Job)? = nil
  ) throws(StorageError) {
    do throws(ThreadCreationError) {
      try self.init(named: name, whenIdle: whenIdle)
    } catch {
      throw StorageError(.io, error.description)
    }
  }

  /// Runs the body on the thread and suspends until it returns.
  package func run<Value: Sendable>(
    _ body: @escaping @Sendable () throws(StorageError) -> Value
  ) async throws(StorageError) -> Value {
    try await self.run(orThrow: .storeClosed, body)
  }
}
