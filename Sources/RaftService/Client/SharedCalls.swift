import RaftConcurrency

/// Lets tasks that would make equal calls at the same time wait for the result of one.
final class SharedCalls<Key: Hashable & Sendable, Value: Sendable>: Sendable {
  private let running = Guarded<[Key: Promise<Value?>]>([:])

  /// Makes the call, or waits for the running one; `nil` if that wait ends without a result.
  ///
  /// If the task that makes the call is cancelled, one of the others makes it again.
  func value(
    for key: Key, wait: (Promise<Value?>) async -> Value??, call: () async -> Value
  ) async -> Value? {
    let own = Promise<Value?>()
    while let other = self.running.withLock({ running in
      defer { running[key] = running[key] ?? own }
      return running[key]
    }) {
      guard let outcome = await wait(other) else { return nil }
      if let outcome { return outcome }
    }
    let value = await call()
    self.running.withLock { $0[key] = nil }
    own.fulfill(Task.isCancelled ? nil : value)
    return value
  }
}
