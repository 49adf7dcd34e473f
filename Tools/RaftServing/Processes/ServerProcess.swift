package import RaftCommandLine
import RaftConcurrency
import RaftPlatform
package import RaftSockets

/// A server in a child process that demos, benchmarks and fault tests start, kill and restart.
package final class ServerProcess<ID: Equatable & Sendable>: Sendable {
  /// Returns the program and the arguments that run the server at a location.
  package typealias Launcher = @Sendable (ServerLocation) throws(Failure) -> [String]

  private struct State {
    var location: ServerLocation
    var child: ChildProcess?
    var isEndExpected = false
    var earlierFailures: [String] = []

    var failures: [String] {
      guard let ending = self.child?.ended else { return self.earlierFailures }
      if case .killed(let signal) = ending, signal != SIGKILL {
        return self.earlierFailures + ["crashed: \(ending)"]
      }
      return self.earlierFailures + (self.isEndExpected ? [] : ["ended by itself: \(ending)"])
    }
  }

  /// The node ID.
  package let id: ID
  private let log: String
  private let command: Launcher
  private let state: Guarded<State>

  /// Creates a server that is not started yet; its standard error is appended to the file `log`.
  package init(
    _ id: ID, at location: ServerLocation, log: String? = nil, command: @escaping Launcher
  ) {
    self.id = id
    self.log = log ?? "\(location.data).log"
    self.command = command
    self.state = Guarded(State(location: location))
  }

  /// The address for clients.
  package var api: SocketAddress { self.state.withLock { $0.location.api } }
  /// The address for peers.
  package var raft: SocketAddress { self.state.withLock { $0.location.raft } }
  /// The data directory; a change applies from the next start.
  package var data: String {
    get { self.state.withLock { $0.location.data } }
    set { self.state.withLock { $0.location.data = newValue } }
  }

  /// The latest process; `nil` before the first start.
  package var child: ChildProcess? { self.state.withLock { $0.child } }
  /// The process ID as text, or how the process ended.
  package var status: String {
    self.child.map { $0.ended?.description ?? "process \($0.pid)" } ?? "not started"
  }
  /// Whether the process exists, even if it is suspended.
  package var isRunning: Bool { self.child.map { $0.ended == nil } ?? false }
  /// Whether the process was killed, stopped or allowed to end since its start.
  package var isEndExpected: Bool { self.state.withLock { $0.isEndExpected } }
  /// All crashes and unexpected exits, including those before a restart.
  package var failures: [String] {
    self.state.withLock { $0.failures }.map { "server \(self.id) \($0)" }
  }

  // MARK: Starting

  /// Starts the process without waiting for a ready line.
  @discardableResult
  package func launch(with options: [String] = []) async throws(Failure) -> ChildProcess {
    let words = try self.command(self.state.withLock { $0.location }) + options
    let child = try await ChildProcess.start(words[0], Array(words[1...]), standardError: self.log)
    self.state.withLock {
      $0 = State(location: $0.location, child: child, earlierFailures: $0.failures)
    }
    return child
  }

  /// Starts or restarts the server, and waits for its ready line; the options apply only once.
  package func start(with options: [String] = []) async throws(Failure) {
    let child = try await self.launch(with: options)
    if await child.line(within: .seconds(30)) != nil || self.isEndExpected { return }
    if Task.isCancelled { throw Failure(.interrupted, "interrupted") }
    // A process that has closed its output is about to end by itself.
    if await child.end(within: .seconds(1)) == nil { await self.kill() }
    throw Failure(.failed, "a server does not start: \(self.logTail)")
  }

  /// Starts the server on new ports, and retries if another process takes one of them first.
  package func startOnFreePorts(with options: [String] = []) async throws(Failure) {
    let failures = self.state.withLock { $0.failures }
    for attempt in 1... {
      let location = try ServerLocation(data: self.data)
      self.state.withLock { $0 = State(location: location, earlierFailures: failures) }
      do {
        return try await self.start(with: options)
      } catch {
        await self.kill()
        let isUnusable = self.child?.ended == .exited(ExitCode.unusable.rawValue)
        guard isUnusable, attempt < 10 else { throw error }
      }
    }
  }

  // MARK: Stopping

  /// From now until the next start, an exit is no failure.
  package func expectEnd() {
    self.state.withLock { if $0.child?.ended == nil { $0.isEndExpected = true } }
  }

  /// Kills the process, and waits until it is gone.
  package func kill() async {
    self.expectEnd()
    guard let child else { return }
    child.signal(SIGKILL)
    // In a task of its own, so that a cancelled caller leaves no process behind.
    _ = await Task { await child.end(within: .seconds(30)) }.value
  }

  /// Sends SIGTERM, and waits for exit status 0.
  package func stop(within timeout: Duration = .seconds(15)) async throws(Failure) {
    self.expectEnd()
    self.child?.signal(SIGTERM)
    try await self.waitForExit(within: timeout)
  }

  /// Waits for exit status 0.
  package func waitForExit(within timeout: Duration) async throws(Failure) {
    guard let ending = await self.child?.end(within: timeout) else {
      if Task.isCancelled { throw Failure(.interrupted, "interrupted") }
      throw Failure(.failed, "server \(self.id) did not stop within \(timeout.forPeople)")
    }
    guard ending == .exited(0) else {
      throw Failure(.failed, "server \(self.id) did not stop cleanly: \(ending)")
    }
  }

  // MARK: The log

  /// The standard error of all its processes.
  package var logLines: [Substring] {
    String(decoding: FileContent.bytes(of: self.log) ?? [], as: UTF8.self).split(separator: "\n")
  }

  /// The state of the process and the end of its log, for error messages.
  package var logTail: String {
    let lines = self.logLines.suffix(12).map { "  \($0)\n" }.joined()
    return "server \(self.id) (\(self.status)) wrote:\n\(lines.isEmpty ? "  (nothing)\n" : lines)"
  }
}
