public import RaftPlatform

/// A value that several threads share, protected by a mutex.
///
/// This is the package's only plain lock. It uses the system's mutex: it is cheaper than
/// `Synchronization.Mutex`, and the thread sanitizer understands it, while it reports races in
/// correct programs with the other one. The value is allocated separately, so access needs no
/// exclusivity check. Keep critical sections short: no recursion and no waiting.
///
/// The class is public, though no product contains this module: the compiler inlines an inlinable
/// method into other modules only if it is public, and an unspecialized call of the lock costs
/// several times as much.
public final class Guarded<State>: @unchecked Sendable {
  @usableFromInline let mutex: UnsafeMutablePointer<pthread_mutex_t>
  @usableFromInline let state: UnsafeMutablePointer<State>

  /// Creates a lock around this value.
  public init(_ state: sending State) {
    self.mutex = .allocate(capacity: 1)
    self.mutex.initialize(to: pthread_mutex_t())
    self.state = .allocate(capacity: 1)
    self.state.initialize(to: state)
    let failure = raft_prepare_mutex(self.mutex)
    precondition(failure == 0, "cannot create a mutex: errno \(failure)")
  }

  deinit {
    pthread_mutex_destroy(self.mutex)
    self.mutex.deallocate()
    self.state.deinitialize(count: 1)
    self.state.deallocate()
  }

  /// Runs the body with exclusive access to the value.
  @inlinable
  public func withLock<Result, Failure: Error>(
    _ body: (inout State) throws(Failure) -> Result
  ) throws(Failure) -> Result {
    pthread_mutex_lock(self.mutex)
    defer { pthread_mutex_unlock(self.mutex) }
    return try body(&self.state.pointee)
  }

  /// Runs the body with exclusive access to the value, and passes it `value` without a copy.
  @inlinable
  public func withLock<Value, Result>(
    giving value: consuming Value, _ body: (inout State, consuming Value) -> Result
  ) -> Result {
    pthread_mutex_lock(self.mutex)
    defer { pthread_mutex_unlock(self.mutex) }
    return body(&self.state.pointee, value)
  }
}
