import RaftConcurrency
import RaftPlatform

/// One run of an external program, such as the command that uploads a backup.
///
/// Starting a process, reading its output and waiting for it all block, so each run has its own
/// thread. That thread always reaps the process, even if nobody waits for the run any more.
///
/// The process leads its own process group, which is killed when the process ends or the run is
/// cancelled. The group is signalled only before the process is reaped, because afterwards the
/// system may reuse its ID.
final class CommandRun: Sendable {
  enum Outcome: Sendable {
    case exited(status: Int32, ErrorTail)
    case killed(signal: Int32, ErrorTail)
    /// The process could not be started, with the system's error number.
    case notStarted(code: Int32)
    /// Something else has reaped the process, as the system does if SIGCHLD is ignored.
    case statusLost
  }

  private enum State {
    case starting
    case cancelledWhileStarting
    case running(pid_t)
    case ended
  }

  /// How soon the end of a process is noticed if one of its children keeps the pipe open.
  private static let pollMilliseconds: Int32 = 50
  /// The capacity of a pipe, so that one read takes everything that an ended process has left in
  /// it.
  private static let readSize: Int = 64 << 10

  private let state: Guarded<State> = Guarded(.starting)

  private init() {}

  /// Runs a program to its end.
  ///
  /// - Parameters:
  ///   - words: The program and its arguments.
  ///   - input: Its standard input, which must fit into a pipe.
  ///   - errors: The buffer that collects its standard error.
  ///   - whenGone: Called once, when no process is left. After a cancellation, that may be after
  ///     this function has returned.
  /// - Returns: How the program ended.
  /// - Throws: `CancellationError`, without waiting for the killed process.
  static func run(
    _ words: [String], input: String = "", errors: ErrorTail,
    whenGone: @escaping @Sendable () -> Void
  ) async throws -> Outcome {
    let run: CommandRun = CommandRun()
    let done: Promise<Outcome> = Promise()
    // Hold a test's virtual clock, which would otherwise jump to the caller's timeout.
    let time: (any TestTime)? = TestThread.time
    time?.hold()
    defer { time?.release() }
    do throws(ThreadCreationError) {
      try withSignalsBlocked { () throws(ThreadCreationError) in
        try SystemThread.start(named: "raft-command") {
          let outcome: Outcome = run.perform(words, input: input, errors: errors)
          whenGone()
          done.fulfill(outcome)
        }
      }.detach()
    } catch {
      whenGone()
      return .notStarted(code: error.errno)
    }
    guard let outcome: Outcome = await done.value() else {
      run.cancel()
      throw CancellationError()
    }
    return outcome
  }

  /// Kills the process group now, or as soon as the process has started.
  private func cancel() {
    self.state.withLock { state in
      switch state {
      case .starting: state = .cancelledWhileStarting
      case .running(let process): kill(-process, SIGKILL)
      case .cancelledWhileStarting, .ended: break
      }
    }
  }

  // MARK: The thread

  /// Starts the process, collects its standard error, and reaps it.
  private func perform(_ words: [String], input: String, errors: ErrorTail) -> Outcome {
    var inputEnds: [Int32] = [-1, -1]
    guard raft_open_pipe(&inputEnds) == 0 else { return .notStarted(code: errno) }
    defer { close(inputEnds[0]) }
    let isWritten: Bool = write(inputEnds[1], input, input.utf8.count) == input.utf8.count
    close(inputEnds[1])
    guard isWritten else { return .notStarted(code: EPIPE) }
    var ends: [Int32] = [-1, -1]
    guard raft_open_pipe(&ends) == 0 else { return .notStarted(code: errno) }
    defer { close(ends[0]) }
    let process: pid_t
    do throws(SpawnError) {
      defer { close(ends[1]) }
      process = try spawnProcess(
        words, environment: environ, input: input.isEmpty ? nil : inputEnds[0], output: nil,
        errors: ends[1])
    } catch {
      return .notStarted(code: error.code)
    }
    self.state.withLock { state in
      if case .cancelledWhileStarting = state { kill(-process, SIGKILL) }
      state = .running(process)
    }
    var errors: ErrorTail = errors
    Self.collect(from: ends[0], into: &errors, untilEndOf: process)
    let isReapable: Bool = raft_await_end(process, true) == 1
    self.state.withLock { $0 = .ended }
    guard isReapable else { return .statusLost }
    kill(-process, SIGKILL)
    let end: raft_process_end = raft_reap(process)
    if end.signal != 0 { return .killed(signal: end.signal, errors) }
    return end.status < 0 ? .statusLost : .exited(status: end.status, errors)
  }

  /// Reads until the pipe is closed or the process has ended.
  private static func collect(
    from pipe: Int32, into errors: inout ErrorTail, untilEndOf process: pid_t
  ) {
    var buffer: [UInt8] = Array(repeating: 0, count: Self.readSize)
    var hasEnded: Bool = false
    while !hasEnded {
      // Check for the end before reading, so that the last read comes after the last write.
      hasEnded = raft_await_end(process, false) != 0
      var request: pollfd = pollfd(fd: pipe, events: Int16(POLLIN), revents: 0)
      guard poll(&request, 1, hasEnded ? 0 : Self.pollMilliseconds) > 0 else { continue }
      let count: Int = read(pipe, &buffer, Self.readSize)
      if count > 0 {
        errors.append(buffer[..<count])
      } else if count == 0 || errno != EINTR {
        return
      }
    }
  }
}
