import RaftConcurrency

/// A clock of tests that also runs all tasks of its nodes, and so can tell when they have nothing to do.
package protocol ExecutingClock: NodeClock {
  var executor: any TaskExecutor { get }

  /// Runs a call that may need time, so that the clock moves if a test waits for it.
  func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value
}

extension ExecutingClock {
  package func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value {
    await call()
  }
}

extension NodeClock {
  /// Whether this is the ``SystemClock``; unlike a cast, it costs nothing.
  package var isSystemClock: Bool { Self.self == SystemClock.self }

  /// The executor that each unstructured task of a node or server prefers, unless it needs a certain one.
  package var taskExecutor: (any TaskExecutor)? {
    self.isSystemClock ? TaskThreads.library : self.applicationExecutor
  }

  /// The executor of machines, queries, loggers and whatever else may take long, but must go on.
  package var workExecutor: (any TaskExecutor)? {
    self.isSystemClock ? TaskThreads.work : self.applicationExecutor
  }

  /// The executor of the application's own tasks; outside of tests it is `nil`, for the global pool.
  package var applicationExecutor: (any TaskExecutor)? { self.executing?.executor }

  /// This clock, if it is that of a test.
  package var executing: (any ExecutingClock)? {
    self.isSystemClock ? nil : self as? any ExecutingClock
  }
}
