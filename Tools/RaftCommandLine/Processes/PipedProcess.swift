package import RaftPlatform

/// A process that this one started, with a pipe for its standard output.
package struct PipedProcess: Sendable {
  /// How a process ended.
  package enum Termination: Equatable, Sendable, CustomStringConvertible {
    case exited(Int32)
    case killed(signal: Int32)

    /// The status or the signal, in words.
    package var description: String {
      switch self {
      case .exited(let status): "exit status \(status)"
      case .killed(let signal): "signal \(signal)"
      }
    }
  }

  /// What a process shares with the one that starts it.
  package enum Isolation: Equatable, Sendable {
    /// It shares the terminal, signals and standard error: Ctrl-C reaches both.
    case shared
    /// It shares nothing: its standard input is empty, it has a process group of its own, and its
    /// standard error is appended to a file.
    case apart(standardError: String)
  }

  /// The process id.
  package let pid: pid_t
  /// The descriptor of its standard output; the caller closes it.
  package let output: Int32

  /// Starts a program.
  ///
  /// - Throws: ``Failure`` if the system cannot start the process.
  package init(
    _ program: String, _ arguments: [String], _ bond: Isolation
  ) throws(Failure) {
    // Some parents let their children ignore this signal; then the exit status of a child is lost.
    signal(SIGCHLD, SIG_DFL)
    var ends: [Int32] = [-1, -1]
    guard raft_open_pipe(&ends) == 0 else {
      throw Failure(.failed, "no pipe can be created for \(program): \(systemMessage(errno))")
    }
    defer { close(ends[1]) }
    do throws(SpawnError) {
      self.pid = try Self.start([program] + arguments, output: ends[1], bond)
      self.output = ends[0]
    } catch {
      close(ends[0])
      throw Failure(.failed, "\(program) cannot be started: \(systemMessage(error.code))")
    }
  }

  private static func start(
    _ words: [String], output: Int32, _ bond: Isolation
  ) throws(SpawnError) -> pid_t {
    let environment: [UnsafeMutablePointer<CChar>?] = OptionVariables.childEnvironment
    guard case .apart(let path) = bond else {
      return try spawnProcess(words, environment: environment, output: output, errors: nil)
    }
    let errors: Int32 = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard errors >= 0 else { throw SpawnError(code: errno) }
    defer { close(errors) }
    return try spawnProcess(words, environment: environment, output: output, errors: errors)
  }

  /// Reads all further output until the process closes it; closes the pipe.
  package func readAll() -> [UInt8] {
    var all: [UInt8] = []
    var piece = [UInt8](repeating: 0, count: 1 << 12)
    while case let count = read(self.output, &piece, piece.count), count != 0 {
      if count < 0 {
        guard errno == EINTR else { break }
        continue
      }
      all += piece[..<count]
    }
    close(self.output)
    return all
  }

  /// Waits for the end, but does not yet let the system reuse the process id.
  package func waitForEnd() {
    _ = raft_await_end(self.pid, true)
  }

  /// Waits for the end, and lets the system reuse the process id; to be called once.
  package func reap() -> Termination {
    let end: raft_process_end = raft_reap(self.pid)
    return end.signal == 0 ? .exited(end.status) : .killed(signal: end.signal)
  }
}
