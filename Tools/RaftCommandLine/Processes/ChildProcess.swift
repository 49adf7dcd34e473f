import RaftConcurrency
package import RaftPlatform

/// A program that this process started.
///
/// A thread of its own starts it, reads its standard output and waits for its end. The thread must
/// live that long: a child that asks to be killed with its parent is killed when the *thread* that
/// started it ends.
package final class ChildProcess: Sendable {
  /// How a process ended.
  package typealias Termination = PipedProcess.Termination

  private struct State {
    var isReaped = false
    var output: [UInt8] = []
  }

  /// How many bytes of the standard output are kept.
  private static let outputMax = 1 << 20

  /// The process id.
  package var pid: pid_t { self.process.pid }
  private let process: PipedProcess
  private let state = Guarded(State())
  private let firstLine = Promise<String>()
  private let ending = Promise<Termination>()

  private init(_ process: PipedProcess) {
    self.process = process
  }

  /// Starts a program with an empty standard input; its standard error is appended to a file.
  package static func start(
    _ program: String, _ arguments: [String], standardError: String
  ) async throws(Failure) -> ChildProcess {
    let started = Promise<Result<ChildProcess, Failure>>()
    try startThread {
      do throws(Failure) {
        let process = try PipedProcess(
          program, arguments, .apart(standardError: standardError))
        let child = ChildProcess(process)
        started.fulfill(.success(child))
        child.watch()
      } catch {
        started.fulfill(.failure(error))
      }
    }
    // The thread always returns a result; if the caller is cancelled, it must still get the child.
    let result = await Task { await started.value() }.value
    guard let result else { throw Failure(.failed, "\(program) was not started") }
    return try result.get()
  }

  /// Sends a signal, unless the process has ended.
  package func signal(_ number: Int32) {
    self.state.withLock { state in
      // An ended process keeps its id until it is reaped.
      if !state.isReaped { kill(self.pid, number) }
    }
  }

  /// The first line that the process wrote to its standard output; `nil` if it ended without one or
  /// takes longer than the limit.
  package func line(within limit: Duration) async -> String? {
    let line = await self.firstLine.value(within: limit)
    return line?.isEmpty == false ? line : nil
  }

  /// How the process ended; `nil` if it is still running after the limit.
  package func end(within limit: Duration) async -> Termination? {
    await self.ending.value(within: limit)
  }

  /// How the process ended; `nil` while it runs.
  package var ended: Termination? { self.ending.current }

  /// The standard output so far, up to 1 MiB.
  package var output: String { self.state.withLock { String(decoding: $0.output, as: UTF8.self) } }

  // MARK: The thread

  private func watch() {
    let output = self.process.output
    var buffer = [UInt8](repeating: 0, count: 4096)
    while case let count = read(output, &buffer, buffer.count), count != 0 {
      if count < 0 {
        guard errno == EINTR else { break }
        continue
      }
      let line = self.state.withLock { state -> String? in
        state.output += buffer[..<min(count, Self.outputMax - state.output.count)]
        let line = state.output.prefix { $0 != UInt8(ascii: "\n") }
        return line.count < state.output.count ? String(decoding: line, as: UTF8.self) : nil
      }
      if let line { self.firstLine.fulfill(line) }
    }
    close(output)
    self.firstLine.fulfill("")
    self.ending.fulfill(self.reap())
  }

  /// Waits for the end, and then lets the system reuse the process id.
  private func reap() -> Termination {
    self.process.waitForEnd()
    return self.state.withLock { state in
      state.isReaped = true
      return self.process.reap()
    }
  }
}
