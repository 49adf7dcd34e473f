import RaftConcurrency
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

  /// Held while a pipe is created and inherited, so that no other child inherits it.
  private static let spawning = Guarded(())

  /// Starts a program.
  ///
  /// - Throws: ``Failure`` if the system cannot start the process.
  package init(
    _ program: String, _ arguments: [String], _ bond: Isolation
  ) throws(Failure) {
    // Some parents let their children ignore this signal; then the exit status of a child is lost.
    signal(SIGCHLD, SIG_DFL)
    (self.pid, self.output) = try Self.spawning.withLock { _ throws(Failure) in
      var ends: [Int32] = [-1, -1]
      guard pipe(&ends) == 0 else {
        throw Failure(.failed, "no pipe can be created for \(program): \(systemMessage(errno))")
      }
      for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
      defer { close(ends[1]) }
      do throws(Failure) {
        return (try Self.spawn(program, arguments, output: ends[1], bond), ends[0])
      } catch {
        close(ends[0])
        throw error
      }
    }
  }

  private static func spawn(
    _ program: String, _ arguments: [String], output: Int32, _ bond: Isolation
  ) throws(Failure) -> pid_t {
    var words: [UnsafeMutablePointer<CChar>?] = ([program] + arguments).map { strdup($0) }
    words.append(nil)
    defer { for word in words { free(word) } }
    var pid: pid_t = 0
    let environment = OptionVariables.childEnvironment
    let code =
      switch bond {
      case .shared: raft_spawn(&pid, words, environment, output, nil)
      case .apart(let errors): raft_spawn(&pid, words, environment, output, errors)
      }
    guard code == 0 else {
      throw Failure(.failed, "\(program) cannot be started: \(systemMessage(code))")
    }
    return pid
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
    var info = siginfo_t()
    while waitid(P_PID, id_t(self.pid), &info, WEXITED | WNOWAIT) != 0, errno == EINTR {}
  }

  /// Waits for the end, and lets the system reuse the process id; to be called once.
  package func reap() -> Termination {
    var status: Int32 = 0
    while waitpid(self.pid, &status, 0) < 0, errno == EINTR {}
    let signal = status & 0x7F
    return signal == 0 ? .exited((status >> 8) & 0xFF) : .killed(signal: signal)
  }
}
