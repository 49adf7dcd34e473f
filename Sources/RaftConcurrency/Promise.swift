/// A value that is set once, and for which tasks can wait.
package final class Promise<Value: Sendable>: Sendable {
  private struct State {
    var value: Value?
    var waiters: [Int: CheckedContinuation<Value?, Never>] = [:]
    var nextWaiter = 0
  }

  private let state = Guarded(State())

  /// Creates a promise without a value.
  package init() {}

  /// Sets the value and resumes the waiting tasks; only the first call has an effect.
  package func fulfill(_ value: Value) {
    let waiters = self.state.withLock { state -> [CheckedContinuation<Value?, Never>] in
      guard state.value == nil else { return [] }
      state.value = value
      defer { state.waiters = [:] }
      // In their order, so that simulated runs are deterministic.
      return state.waiters.sorted { $0.key < $1.key }.map { $0.value }
    }
    for waiter in waiters { waiter.resume(returning: value) }
  }

  /// The value; `nil` if it is not set yet.
  package var current: Value? { self.state.withLock { $0.value } }

  /// Waits for the value; `nil` if the task is cancelled before.
  package func value() async -> Value? {
    let number = self.nextWaiter()
    return await withTaskCancellationHandler {
      await self.wait(as: number, isCancellable: true)
    } onCancel: {
      let waiter = self.state.withLock { $0.waiters.removeValue(forKey: number) }
      waiter?.resume(returning: nil)
    }
  }

  /// Waits for the value; cancellation does not end the wait.
  package func wait() async -> Value {
    guard let value = await self.wait(as: self.nextWaiter(), isCancellable: false) else {
      preconditionFailure("only cancellation ends a wait without a value")
    }
    return value
  }

  /// Waits for the value; `nil` after the limit, or if the task is cancelled.
  ///
  /// In a test with virtual time, the limit is in that time unless it is for the work of a thread.
  package func value(within limit: Duration, isForThread: Bool = false) async -> Value? {
    // The clock traps on durations of centuries.
    let limit = min(max(limit, .zero), .seconds(1 << 31))
    let time = isForThread ? nil : TestThread.time
    _ = await self.race {
      if let time { return await time.pause(for: limit) }
      try? await ContinuousClock().sleep(for: limit)
    }
    return self.current
  }

  /// Runs the operation and returns its result; `nil` if the value is set first, which cancels the
  /// operation.
  package func race<Result: Sendable>(
    _ operation: @escaping @Sendable () async -> Result
  ) async -> Result? {
    await withTaskGroup(of: Result?.self) { group in
      group.addTask { await operation() }
      group.addTask {
        _ = await self.value()
        return nil
      }
      let first = await group.next() ?? nil
      group.cancelAll()
      return first
    }
  }

  private func nextWaiter() -> Int {
    self.state.withLock { state in
      state.nextWaiter += 1
      return state.nextWaiter
    }
  }

  private func wait(as number: Int, isCancellable: Bool) async -> Value? {
    let time = TestThread.beginWait()
    defer { time?.endWait() }
    return await withCheckedContinuation { continuation in
      let value = self.state.withLock { state -> Value?? in
        if let value = state.value { return .some(value) }
        // The task may have been cancelled before the wait began.
        if isCancellable, Task.isCancelled { return .some(nil) }
        state.waiters[number] = continuation
        return nil
      }
      if let value { continuation.resume(returning: value) }
    }
  }
}
