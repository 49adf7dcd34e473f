import RaftConcurrency
import RaftPlatform

/// SIGTERM and SIGINT, by which service managers and terminals ask a process to end.
enum TerminationSignal {
  private struct State {
    var isWatched = false
    var arrived: Int32?
    var waiting: [UInt64: CheckedContinuation<Int32?, Never>] = [:]
    var next: UInt64 = 0
  }

  private static let state = Guarded(State())

  /// Waits for a signal; `nil` if the task is cancelled before.
  ///
  /// After the first call the signals do not end the process, until one has arrived: then the next one
  /// does, and so does one for which nobody waits. A signal that the process ignores, as under
  /// `nohup`, stays ignored.
  static func next() async -> Int32? {
    let number = Self.state.withLock { state in
      state.next += 1
      return state.next
    }
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let response = Self.state.withLock { state -> Int32?? in
          if let arrived = state.arrived { return .some(arrived) }
          if Task.isCancelled { return .some(nil) }
          state.waiting[number] = continuation
          return nil
        }
        if let response {
          continuation.resume(returning: response)
        } else {
          Self.watch()
        }
      }
    } onCancel: {
      Self.state.withLock { $0.waiting.removeValue(forKey: number) }?.resume(returning: nil)
    }
  }

  /// Handles the signals from now on.
  ///
  /// A handler may do very little, so it writes the signal's number into a pipe that a thread reads.
  private static func watch() {
    let isFirst = Self.state.withLock { state in
      defer { state.isWatched = true }
      return !state.isWatched
    }
    guard isFirst else { return }
    var ends: [Int32] = [-1, -1]
    guard pipe(&ends) == 0, let thread = try? WorkerThread(named: "raft-signals") else { return }
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    signalPipe = ends[1]
    let reading = ends[0]
    _ = thread.submit {
      // Keeps the thread.
      _ = thread
      var number: UInt8 = 0
      while read(reading, &number, 1) != 1 {}
      Self.deliver(Int32(number))
    }
    for number in [SIGTERM, SIGINT] where !raft_ignores_signal(number) {
      signal(number, handleSignal)
    }
  }

  private static func deliver(_ number: Int32) {
    for number in [SIGTERM, SIGINT] where !raft_ignores_signal(number) { signal(number, SIG_DFL) }
    let waiting = Self.state.withLock { state in
      state.arrived = number
      defer { state.waiting = [:] }
      return state.waiting.values
    }
    guard !waiting.isEmpty else {
      kill(getpid(), number)
      return
    }
    for continuation in waiting { continuation.resume(returning: number) }
  }
}

/// The end of the pipe that the handler writes to; set before there is a handler.
nonisolated(unsafe) private var signalPipe: Int32 = -1

private func handleSignal(_ number: Int32) {
  let before = errno
  var byte = UInt8(truncatingIfNeeded: number)
  _ = write(signalPipe, &byte, 1)
  errno = before
}
