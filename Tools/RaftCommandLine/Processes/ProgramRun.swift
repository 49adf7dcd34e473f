package import RaftConcurrency
import RaftPlatform

/// A run of a program with subcommands: performs one subcommand, handles signals, and exits with a
/// status.
package struct ProgramRun: Sendable {
  /// What the first signal does.
  package enum Interruption: Sendable {
    /// It asks the work to stop; the next signal ends the process.
    case stopsInOrder
    /// It ends the process.
    case endsAtOnce
  }

  private let program: String
  private let stop = Promise<ExitCode>()

  /// Creates a run of the program of this name; ends the process if an argument is not UTF-8.
  ///
  /// `CommandLine.arguments` replaces invalid bytes, which would name another key or file.
  package init(_ program: String) {
    Self.requireTextArguments(of: program)
    self.program = program
  }

  // Not part of the initializer: an exit through `self` there crashes in release builds of Swift
  // 6.3.1.
  @inline(never)
  private static func requireTextArguments(of program: String) {
    for index in (0..<Int(CommandLine.argc)).dropFirst() {
      guard let word = CommandLine.unsafeArgv[index], String(validatingCString: word) == nil
      else { continue }
      let error = UsageError("argument \(index) is not valid UTF-8")
      Output.writeError("\(program): \(error.text(of: program))\n")
      exit(error.code.rawValue)
    }
  }

  /// Writes a line to standard error, after the program's name, with control characters as escapes.
  package func printError(_ line: String) {
    Output.writeError("\(self.program): \(line.withoutTerminalControls)\n")
  }

  /// Ends the process because of an invalid command line.
  package func reject(_ error: UsageError) -> Never {
    self.printError(error.text(of: self.program))
    exit(error.code.rawValue)
  }

  /// Runs the work in a task while this thread, the main one, waits for signals; then ends the
  /// process.
  ///
  /// A signal that was ignored when the process began stays ignored: `nohup` and a shell's
  /// background jobs depend on it.
  ///
  /// - Parameters:
  ///   - parent: A process; when it ends, the system ends this one too.
  ///   - interruption: What the first signal does.
  ///   - work: Gets a promise that is kept when the work shall stop.
  package func perform(
    parent: Int32? = nil, _ interruption: Interruption,
    _ work: @escaping @Sendable (Promise<ExitCode>) async throws(Failure) -> Report
  ) -> Never {
    var signals = sigset_t()
    sigemptyset(&signals)
    for number in [SIGINT, SIGTERM, SIGHUP] where !raft_ignores_signal(number) {
      sigaddset(&signals, number)
    }
    pthread_sigmask(SIG_BLOCK, &signals, nil)
    signal(SIGPIPE, SIG_IGN)
    raft_raise_descriptor_limit()
    do throws(Failure) {
      if let parent { try endWithParent(parent) }
    } catch {
      self.printError(error.message)
      exit(error.code.rawValue)
    }
    Task { @concurrent in
      exit(await self.code(of: work).rawValue)
    }
    while true {
      var number: Int32 = 0
      guard sigwait(&signals, &number) == 0 else { continue }
      let code = number == SIGINT ? ExitCode.interrupted : .terminated
      guard case .stopsInOrder = interruption, self.stop.current == nil else {
        exit(code.rawValue)
      }
      self.stop.fulfill(code)
    }
  }

  private func code(
    of work: @Sendable (Promise<ExitCode>) async throws(Failure) -> Report
  ) async -> ExitCode {
    do throws(Failure) {
      let report = try await work(self.stop)
      Output.write(report.output)
      if let note = report.note { self.printError(note) }
      return report.code
    } catch {
      self.printError(error.message)
      return error.code
    }
  }
}
