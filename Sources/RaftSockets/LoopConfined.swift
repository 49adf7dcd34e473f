/// A value that may only be used on one loop's thread, in a wrapper that any thread may hold.
///
/// Any other access stops the process. The compiler does not know the thread of a callback, so each
/// access is checked at run time.
package struct LoopConfined<Value>: @unchecked Sendable {
  /// The loop whose thread may use the value.
  package let loop: EventLoop
  private let value: Value

  /// Wraps a value; the caller must not use it outside of the loop's thread any more.
  package init(_ value: Value, to loop: EventLoop) {
    self.value = value
    self.loop = loop
  }

  /// The value; read it on the loop's thread.
  package var onLoop: Value {
    self.loop.preconditionCurrent()
    return self.value
  }

  /// Passes the value to `body` on the loop's thread: at once if this is that thread, otherwise
  /// later, and never if the loop has ended.
  @discardableResult
  package func run(_ body: @escaping @Sendable (Value) -> Void) -> EventLoop.Posting {
    guard self.loop.isCurrent else { return self.loop.post { body(self.onLoop) } }
    body(self.value)
    return .accepted
  }
}

/// An object that a loop keeps alive and informs of its end.
package protocol LoopShutdownObserver: AnyObject {
  /// The loop is ending: finish with `SocketError.loopStopped`. No further event will follow.
  func loopIsStopping()
}
