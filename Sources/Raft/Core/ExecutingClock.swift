/// A clock of tests that also runs all tasks of its nodes, and so can tell when they have nothing to do.
package protocol ExecutingClock: NodeClock {
  var executor: any TaskExecutor { get }
}

extension NodeClock {
  /// The executor that each unstructured task of a node or server prefers, unless it needs a certain one.
  package var taskExecutor: (any TaskExecutor)? {
    self is SystemClock ? nil : (self as? any ExecutingClock)?.executor
  }
}
