public import RaftPlatform

/// A value that several threads share, protected by a mutex.
///
/// This is the package's only plain lock. It uses the system's mutex: it is cheaper than
/// `Synchronization.Mutex`, and the thread sanitizer understands it, while it reports races in
/// correct programs with the other one. Mutex and value share one allocation, which all copies refer
/// to, so access needs no exclusivity check. Keep critical sections short: no recursion and no waiting.
///
/// **The state must not be a closure, or a tuple or optional with one.** Generic code calls closures by
/// another convention than concrete code does, and Swift converts between the two by wrapping the closure
/// in a new one. It wraps the state once to lend it as `inout`, and once more to write it back, even if the
/// body only reads. Each access thus adds two allocations and two stack frames to every later call, until
/// one overflows the stack. The same holds for `Monitor`, `Mutex` and any other generic type that lends
/// its content.
///
/// Use `GuardedClosure` instead, or make the closure a property of a struct, which is never converted.
/// `TidyTests` checks that wherever the type is written out, and for the common ways to have it inferred.
/// An array or dictionary of closures is lent unconverted too, but an element grows in the same way each
/// time that it is taken out and put back.
///
/// The type is public, though no product contains this module: the compiler inlines an inlinable
/// method into other modules only if it is public, and an unspecialized call of the lock costs
/// several times as much.
public struct Guarded<State>: @unchecked Sendable {
  private final class Storage: ManagedBuffer<pthread_mutex_t, State> {
    deinit {
      self.withUnsafeMutablePointerToElements { state in
        pthread_mutex_destroy(Guarded.mutex(before: state))
        state.deinitialize(count: 1)
      }
    }
  }

  @usableFromInline let storage: AnyObject
  @usableFromInline let state: UnsafeMutablePointer<State>

  @inlinable var mutex: UnsafeMutablePointer<pthread_mutex_t> { Self.mutex(before: self.state) }

  /// The mutex directly precedes the state, in the room of the buffer's header and its padding.
  ///
  /// A stored pointer would cost each group of a host 400 bytes.
  @inlinable
  static func mutex(before state: UnsafeMutablePointer<State>) -> UnsafeMutablePointer<
    pthread_mutex_t
  > {
    UnsafeMutableRawPointer(state).assumingMemoryBound(to: pthread_mutex_t.self) - 1
  }

  /// Creates a lock around this value.
  public init(_ state: sending State) {
    let storage = Storage.create(minimumCapacity: 1) { _ in pthread_mutex_t() }
    self.storage = storage
    self.state = storage.withUnsafeMutablePointerToElements { $0 }
    self.state.initialize(to: state)
    let failure = raft_prepare_mutex(self.mutex)
    precondition(failure == 0, "cannot create a mutex: errno \(failure)")
  }

  /// Runs the body with exclusive access to the value.
  @inlinable
  public func withLock<Result, Failure: Error>(
    _ body: (inout State) throws(Failure) -> Result
  ) throws(Failure) -> Result {
    pthread_mutex_lock(self.mutex)
    defer {
      pthread_mutex_unlock(self.mutex)
      // The public functions for this are calls here, with a retain and a release.
      _fixLifetime(self.storage)
    }
    return try body(&self.state.pointee)
  }

  /// Runs the body with exclusive access to the value, and passes it `value` without a copy.
  @inlinable
  public func withLock<Value, Result>(
    giving value: consuming Value, _ body: (inout State, consuming Value) -> Result
  ) -> Result {
    pthread_mutex_lock(self.mutex)
    defer {
      pthread_mutex_unlock(self.mutex)
      _fixLifetime(self.storage)
    }
    return body(&self.state.pointee, value)
  }
}
