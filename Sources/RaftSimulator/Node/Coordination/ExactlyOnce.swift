import Raft
import RaftCoordination
import RaftSessions

/// Commands of sessions take effect once.
///
/// **Invariant:** a command of a session takes effect once at most, and once if its client was
/// acknowledged. A retry gets the same response as the first attempt.
///
/// Another machine gets each command at its first success, without the session and never again. All
/// must always agree with it. At the end, effects are counted against what the clients asked for and
/// received.
struct ExactlyOnce {
  typealias Command = Coordination.Command
  typealias Response = Coordination.Response

  /// The outcome that a client saw for a command.
  enum Outcome {
    case responded(Response)
    case unknown
    case notWritten
  }

  private struct Position: Hashable {
    let session: SessionID
    let serial: UInt64
  }

  private var expected: any CoordinationMachine
  private var responses: [Position: Response] = [:]
  /// The responses of the commands of sessions that took effect.
  private var results: [Command: [Response]] = [:]
  private var calls: [(command: Command, outcome: Outcome)] = []

  /// Begins with a machine in its first state.
  init(_ machine: any CoordinationMachine) {
    self.expected = machine
  }

  /// An entry was applied; returns the effect that it had.
  mutating func applied(
    _ command: SessionCommand<Command>, _ response: SessionResponse<Response>,
    in context: ApplyContext, leaving state: Coordination
  ) throws(Finding) -> CoordinationOutcome? {
    var outcome: CoordinationOutcome?
    switch (command, response) {
    case (.plain(let command), .done(let response)):
      outcome = CoordinationOutcome(command: command, response: response, context: context)
    case (.once(let command, let position), .done(let response)):
      let position = Position(session: position.session, serial: position.serial)
      if let first = self.responses[position] {
        guard response == first else {
          throw Self.broken(
            command,
            "is retried and gets \(ValueFormatter.of(response)), not as the first time: "
              + ValueFormatter.of(first))
        }
      } else {
        self.responses[position] = response
        self.results[command, default: []].append(response)
        outcome = CoordinationOutcome(command: command, response: response, context: context)
      }
    case (.open, .opened), (.close, .closed), (.open, .refused), (.once, .refused): break
    default: throw Self.broken(command, "gets the response \(ValueFormatter.of(response))")
    }
    if let outcome {
      let alone = try? self.expected.apply(.plain(outcome.command), in: context)
      guard case .done(outcome.response) = alone else {
        throw Self.broken(
          outcome.command,
          "gets \(ValueFormatter.of(outcome.response)), but without a session "
            + ValueFormatter.of(alone as Any))
      }
    }
    let expected = self.expected.machine
    guard state.revision == expected.revision, state.claimCount == expected.claimCount else {
      throw Self.broken(command, outcome == nil ? "takes effect again" : "has no effect")
    }
    return outcome
  }

  /// A client has a response, or has given up.
  mutating func recordOutcome(_ outcome: Outcome, of command: Command) {
    self.calls.append((command, outcome))
  }

  /// Compares with the state that the cluster ends with, and with what the clients received.
  func ended(with state: Coordination) throws(Finding) {
    guard Self.bytes(of: state) == Self.bytes(of: self.expected.machine) else {
      throw Finding(.exactlyOnce, "the state is not that of all commands, each applied once")
    }
    var left = self.results
    for case (let command, .responded(let response)) in self.calls {
      guard let position = left[command]?.firstIndex(of: response) else {
        throw Self.broken(
          command, "got the response \(ValueFormatter.of(response)), and had no such effect")
      }
      left[command]?.remove(at: position)
    }
    for case (let command, .unknown) in self.calls { _ = left[command]?.popLast() }
    for (command, _) in self.calls where left[command]?.isEmpty == false {
      throw Self.broken(command, "took effect more often than it was asked for")
    }
  }

  private static func broken(_ command: Any, _ what: String) -> Finding {
    Finding(.exactlyOnce, "\(ValueFormatter.brief(command)) \(what)")
  }

  private static func bytes(of state: Coordination) -> [UInt8] {
    var writer = PayloadWriter()
    writer.encode(state)
    return writer.bytes
  }
}
