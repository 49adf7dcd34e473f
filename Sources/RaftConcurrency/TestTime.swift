import RaftPlatform

/// The virtual time of a test, which must know what the library waits for outside of its executor.
package protocol TestTime: AnyObject, Sendable {
  /// Keeps the time from moving, until as many calls of ``release()``.
  func hold()
  func release()

  /// Notes that the calling task begins to wait for the library without a deadline.
  ///
  /// - Returns: Whether the task must call ``endWait()``.
  func beginWait() -> Bool
  func endWait()

  /// Notes that the calling thread is about to block until other tasks have run.
  func willBlock()

  /// Waits for this much virtual time, or until the task is cancelled.
  func pause(for duration: Duration) async
}

extension TestTime {
  /// Holds the time until the returned job has run, on whichever thread.
  func holding(for job: @escaping WorkerThread.Job) -> WorkerThread.Job {
    self.hold()
    return {
      TestThread.run(for: self, job)
      self.release()
    }
  }
}

/// The test for which a thread works; outside of tests there is none.
package enum TestThread {
  private final class Binding {
    let time: any TestTime

    init(_ time: any TestTime) { self.time = time }
  }

  private static let key = {
    var key = pthread_key_t()
    precondition(pthread_key_create(&key, nil) == 0, "cannot create a thread-local variable")
    return key
  }()

  /// The time of the test for which the calling thread works.
  package static var time: (any TestTime)? {
    pthread_getspecific(Self.key).map {
      Unmanaged<Binding>.fromOpaque($0).takeUnretainedValue().time
    }
  }

  /// Runs the body as work for a test.
  package static func run(for time: any TestTime, _ body: () -> Void) {
    let binding = Unmanaged.passRetained(Binding(time))
    pthread_setspecific(Self.key, binding.toOpaque())
    body()
    pthread_setspecific(Self.key, nil)
    binding.release()
  }

  /// Runs the body as work for no test, so that a thread which several tests share inherits no time.
  package static func detached(_ body: () -> Void) {
    let binding = pthread_getspecific(Self.key)
    pthread_setspecific(Self.key, nil)
    body()
    pthread_setspecific(Self.key, binding)
  }

  /// Returns the time on which to call ``TestTime/endWait()`` after a wait, if there is one.
  package static func beginWait() -> (any TestTime)? {
    Self.time.flatMap { $0.beginWait() ? $0 : nil }
  }
}
