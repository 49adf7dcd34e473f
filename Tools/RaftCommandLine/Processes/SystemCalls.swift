import RaftConcurrency
import RaftPlatform

/// The system's message for an error number.
package func systemMessage(_ code: Int32) -> String {
  String(cString: strerror(code))
}

/// Runs the body on a thread of its own, which gets none of the process's signals.
///
/// For blocking system calls, since the cooperative pool has only one thread per core.
package func startThread(_ body: @escaping @Sendable () -> Void) throws(Failure) {
  do throws(ThreadCreationError) {
    try withSignalsBlocked { () throws(ThreadCreationError) in
      try SystemThread.start(named: "raft-blocking", body)
    }.detach()
  } catch {
    throw Failure(.failed, "no thread can be started: \(systemMessage(error.errno))")
  }
}

/// Lets the system kill this process when its parent ends; call it on the main thread, since the
/// setting belongs to the calling thread.
///
/// - Throws: ``Failure`` if the parent has another id, for instance because the real one has ended.
package func endWithParent(_ parent: Int32) throws(Failure) {
  guard raft_end_with_parent() == 0 else {
    throw Failure(.failed, "this process cannot be made to end with process \(parent)")
  }
  guard getppid() == parent else {
    throw Failure(.failed, "process \(parent), which --parent names, did not start this one")
  }
}

/// Ends the process with a message unless the system is Linux.
///
/// - Parameters:
///   - subject: What needs Linux, beginning with the program's name.
///   - reason: Why it does.
package func requireLinux(for subject: String, because reason: String) {
  guard !isLinux else { return }
  Output.writeError("\(subject) runs only on Linux: \(reason)\n")
  exit(ExitCode.unusable.rawValue)
}
