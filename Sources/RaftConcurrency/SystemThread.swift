internal import RaftPlatform

/// A thread of the operating system, outside of the cooperative pool.
package struct SystemThread: Sendable {
  private let handle: raft_thread

  /// Starts a thread that runs `body` once; `join` or `detach` it once.
  ///
  /// - Throws: ``ThreadCreationError`` if the system provides no thread.
  package static func start(
    named name: String, _ body: @escaping @Sendable () -> Void
  ) throws(ThreadCreationError) -> SystemThread {
    let work = Unmanaged.passRetained(Work(name: name, body: body))
    var handle = raft_thread()
    let failure = raft_start_thread(
      &handle,
      { argument in
        guard let argument else { return nil }
        let work = Unmanaged<Work>.fromOpaque(argument).takeRetainedValue()
        raft_name_thread(work.name)
        work.body()
        return nil
      }, work.toOpaque())
    guard failure == 0 else {
      work.release()
      throw ThreadCreationError(errno: failure)
    }
    return SystemThread(handle: handle)
  }

  /// Waits for the end of the thread.
  package func join() {
    let failure = raft_join_thread(self.handle)
    precondition(failure == 0, "a thread was joined twice or joins itself: \(failure)")
  }

  /// Lets the thread end by itself.
  package func detach() {
    raft_detach_thread(self.handle)
  }

  private final class Work: Sendable {
    let name: String
    let body: @Sendable () -> Void

    init(name: String, body: @escaping @Sendable () -> Void) {
      self.name = name
      self.body = body
    }
  }
}

/// The error if the system provides no thread.
package struct ThreadCreationError: Error, CustomStringConvertible {
  /// The system's error number.
  package let errno: Int32

  /// The cause, and what to do about it.
  package var description: String {
    "cannot create another thread (errno \(self.errno)): raise the limit of threads"
  }
}
