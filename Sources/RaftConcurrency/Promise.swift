import RaftCollections

/// A value that is set once, and for which tasks can wait.
package final class Promise<Value: Sendable>: Sendable {
  private let waiters = Waiters()
  /// Written once, before the waiters are released.
  @exclusivity(unchecked) private nonisolated(unsafe) var stored: Value?

  /// Creates a promise without a value.
  package init() {}

  /// Sets the value and resumes the waiting tasks; only the first call has an effect.
  package func fulfill(_ value: Value) {
    self.waiters.release { self.stored = value }
  }

  /// The value; `nil` if it is not set yet.
  package var current: Value? { self.waiters.areReleased ? self.stored : nil }

  /// Waits for the value; `nil` if the task is cancelled before.
  package func value() async -> Value? {
    await self.waiters.wait() ? self.stored : nil
  }

  /// Waits for the value; cancellation does not end the wait.
  package func wait() async -> Value {
    guard await self.waiters.wait(as: self.waiters.nextNumber(), isCancellable: false),
      let value = self.stored
    else {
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
    if TestThread.time == nil, let timers = SystemTimers.shared {
      await self.waiters.wait(atMost: limit, on: timers)
      return self.current
    }
    let time = isForThread ? nil : TestThread.time
    _ = await self.race {
      if let time { return await time.pause(for: limit) }
      await SystemTimers.sleep(for: limit)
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
}

/// The tasks that wait for a promise; it is not generic, so that its code is specialized.
private struct Waiters: Sendable {
  /// It has no continuation once it is cancelled.
  private typealias Waiter = (number: Int, continuation: UnsafeContinuation<Bool, Never>?)

  private struct State {
    var isReleased = false
    /// In the order of their numbers, so that simulated runs are deterministic.
    var waiting: [Waiter] = []
    var cancelledCount = 0
    var lastNumber = 0

    func index(for number: Int) -> Int {
      self.waiting.indices.partitioningIndex { self.waiting[$0].number >= number }
    }

    mutating func cancel(_ number: Int) -> UnsafeContinuation<Bool, Never>? {
      let index = self.index(for: number)
      guard index < self.waiting.count, self.waiting[index].number == number else { return nil }
      let continuation = self.waiting[index].continuation.take()
      self.cancelledCount += 1
      if 2 * self.cancelledCount > self.waiting.count {
        self.waiting.removeAll { $0.continuation == nil }
        self.cancelledCount = 0
      }
      return continuation
    }
  }

  private let state = Guarded(State())

  var areReleased: Bool { self.state.withLock { $0.isReleased } }

  /// Runs the body and resumes all tasks, unless that has happened before.
  func release(after body: () -> Void) {
    let waiting = self.state.withLock { state -> [Waiter] in
      guard !exchange(&state.isReleased, with: true) else { return [] }
      body()
      return exchange(&state.waiting, with: [])
    }
    for waiter in waiting { waiter.continuation?.resume(returning: true) }
  }

  func nextNumber() -> Int {
    self.state.withLock { state in
      state.lastNumber += 1
      return state.lastNumber
    }
  }

  /// Waits for the release; `false` if the task is cancelled before.
  func wait() async -> Bool {
    let number = self.nextNumber()
    return await withTaskCancellationHandler {
      await self.wait(as: number, isCancellable: true)
    } onCancel: {
      self.cancel(number)
    }
  }

  /// Waits for the release, a cancellation or a timer, which costs a fraction of a race between two tasks.
  func wait(atMost limit: Duration, on timers: SystemTimers) async {
    let number = self.nextNumber()
    var timer: TimerKey?
    await withTaskCancellationHandler {
      _ = await self.wait(as: number, isCancellable: true) {
        timer = timers.add(after: limit) { self.cancel(number) }
      }
    } onCancel: {
      self.cancel(number)
    }
    if let timer { timers.remove(timer) }
  }

  private func cancel(_ number: Int) {
    self.state.withLock { $0.cancel(number) }?.resume(returning: false)
  }

  /// - Parameter didBegin: Called once the task is among the waiters, and before it can continue.
  func wait(as number: Int, isCancellable: Bool, didBegin: () -> Void = {}) async -> Bool {
    let time = TestThread.beginWait()
    defer { time?.endWait() }
    return await withUnsafeContinuation { continuation in
      let isReleased = self.state.withLock { state -> Bool? in
        if state.isReleased { return true }
        // The task may have been cancelled before the wait began.
        if isCancellable, Task.isCancelled { return false }
        state.waiting.insert((number, continuation), at: state.index(for: number))
        return nil
      }
      if let isReleased { continuation.resume(returning: isReleased) } else { didBegin() }
    }
  }
}
