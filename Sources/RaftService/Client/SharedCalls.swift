import Raft
import RaftConcurrency

/// Lets tasks that would make equal calls at the same time wait for the result of one.
final class SharedCalls<Key: Hashable & Sendable, Value: Sendable>: Sendable {
  private let running = Guarded<[Key: Promise<Value>]>([:])

  /// Returns the result of the running call, or begins one, which no caller's cancellation ends.
  func join(_ key: Key, on clock: any NodeClock, call: @escaping @Sendable () async -> Value)
    -> Promise<Value>
  {
    let own = Promise<Value>()
    let other = self.running.withLock { running in
      defer { running[key] = running[key] ?? own }
      return running[key]
    }
    if let other { return other }
    Task(executorPreference: clock.taskExecutor) {
      let value = await call()
      self.running.withLock { $0[key] = nil }
      own.fulfill(value)
    }
    return own
  }
}
