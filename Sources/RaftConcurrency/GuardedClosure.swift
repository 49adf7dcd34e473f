/// A closure that one thread can replace while others call it.
///
/// A closure that is itself the state of a ``Guarded`` gets slower and needs more stack after each
/// access; that type explains why. This type avoids that by never exposing its closure for
/// mutation. Callers get a copy, and only ``replace(with:)`` writes, so the cost of a call does not
/// grow.
package struct GuardedClosure<Closure: Sendable>: Sendable {
  private let closure: Guarded<Closure>

  /// Creates a holder of this closure.
  package init(_ closure: Closure) { self.closure = Guarded(closure) }

  /// A copy of the closure, to be called outside the lock.
  package var current: Closure { self.closure.withLock { $0 } }

  /// Replaces the closure, and returns the former one.
  ///
  /// A thread that already has a copy of the former closure may still call it.
  @discardableResult
  package func replace(with closure: Closure) -> Closure {
    self.closure.withLock { exchange(&$0, with: closure) }
  }
}
