package import RaftPlatform

/// A value that several threads share, and a condition on which threads can wait.
///
/// Uses the system's mutex, which is cheap and which the thread sanitizer understands.
package final class Monitor<Value>: @unchecked Sendable {
  @usableFromInline let mutex: UnsafeMutablePointer<pthread_mutex_t>
  @usableFromInline let condition: UnsafeMutablePointer<pthread_cond_t>
  @usableFromInline let value: UnsafeMutablePointer<Value>

  /// Creates a monitor of this value.
  package init(_ value: sending Value) {
    self.mutex = .allocate(capacity: 1)
    self.mutex.initialize(to: pthread_mutex_t())
    self.condition = .allocate(capacity: 1)
    self.condition.initialize(to: pthread_cond_t())
    self.value = .allocate(capacity: 1)
    self.value.initialize(to: value)
    let failure = pthread_mutex_init(self.mutex, nil) | raft_prepare_condition(self.condition)
    precondition(failure == 0, "cannot create a mutex: errno \(failure)")
  }

  deinit {
    pthread_cond_destroy(self.condition)
    pthread_mutex_destroy(self.mutex)
    self.value.deinitialize(count: 1)
    self.condition.deallocate()
    self.mutex.deallocate()
    self.value.deallocate()
  }

  /// Runs the body with exclusive access to the value.
  ///
  /// The body must not block, unless all threads that use the value may block.
  @inlinable
  package func withLock<Result, Failure: Error>(
    _ body: (inout Value) throws(Failure) -> Result
  ) throws(Failure) -> Result {
    pthread_mutex_lock(self.mutex)
    defer { pthread_mutex_unlock(self.mutex) }
    return try body(&self.value.pointee)
  }

  /// Like ``withLock(_:)``, for a lock whose holder may wait for tasks.
  package func withLongLock<Result, Failure: Error>(
    _ body: (inout Value) throws(Failure) -> Result
  ) throws(Failure) -> Result {
    if pthread_mutex_trylock(self.mutex) != 0 {
      TestThread.time?.willBlock()
      pthread_mutex_lock(self.mutex)
    }
    defer { pthread_mutex_unlock(self.mutex) }
    return try body(&self.value.pointee)
  }

  /// Wakes all waiting threads.
  package func wake() {
    pthread_cond_broadcast(self.condition)
  }

  /// Wakes one waiting thread.
  package func wakeOne() {
    pthread_cond_signal(self.condition)
  }

  /// Calls the body at once and after each wake, until it returns a result; `nil` after
  /// `nanoseconds`.
  package func wait<Result>(
    atMost nanoseconds: Int64? = nil, for body: (inout Value) -> Result?
  ) -> Result? {
    let deadline = nanoseconds.map { raft_monotonic_time() &+ UInt64(max($0, 0)) }
    pthread_mutex_lock(self.mutex)
    defer { pthread_mutex_unlock(self.mutex) }
    while true {
      if let result = body(&self.value.pointee) { return result }
      guard let deadline else {
        pthread_cond_wait(self.condition, self.mutex)
        continue
      }
      if raft_wait_until(self.condition, self.mutex, deadline) == ETIMEDOUT {
        return body(&self.value.pointee)
      }
    }
  }
}
