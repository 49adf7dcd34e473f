import Raft
import RaftCoordination
import RaftSessions

/// A command that took effect, where and when.
struct CoordinationOutcome {
  let command: Coordination.Command
  let response: Coordination.Response
  let context: ApplyContext
}

/// What the machines of a run did, entry by entry, and the checks of it.
final class CoordinationRecord: @unchecked Sendable {
  typealias Response = SessionResponse<Coordination.Response>

  private var responses: [LogIndex: Response] = [:]
  private var last: LogIndex?
  var once: ExactlyOnce
  var permits = HeldPermits()
  var tokens = FencingTokens()
  var changes = WatchedChanges()
  /// The state after the last entry.
  private(set) var state = Coordination()

  /// The record of machines that begin like this one.
  init(_ machine: any CoordinationMachine) {
    self.once = ExactlyOnce(machine)
  }

  /// The machines' response to an entry.
  func response(at index: LogIndex) -> Response? { self.responses[index] }

  /// A machine applied an entry; the first one that does is checked, the others must be like it.
  func applied(
    _ command: SessionCommand<Coordination.Command>, _ response: Response,
    in context: ApplyContext, leaving state: Coordination
  ) throws(Finding) {
    let index = context.logID.index
    if let last = self.last, index <= last {
      guard let known = self.responses[index], !known.isSame(as: response) else { return }
      throw Finding(
        .stateMachineSafety,
        "the response is \(ValueFormatter.of(response)), another node's was \(ValueFormatter.of(known))"
      )
    }
    self.last = index
    self.responses[index] = response
    self.state = state
    let outcome = try self.once.applied(command, response, in: context, leaving: state)
    guard let outcome else { return }
    try self.permits.applied(outcome, leaving: state)
    try self.tokens.applied(outcome, leaving: state)
    self.changes.applied(outcome)
  }

  /// The run is over, and all clients have their responses.
  func ended(with state: Coordination) throws(Finding) {
    try self.once.ended(with: state)
  }
}

extension SessionResponse where Response: Equatable {
  fileprivate func isSame(as other: Self) -> Bool {
    switch (self, other) {
    case (.done(let one), .done(let other)): one == other
    case (.opened(let one), .opened(let other)): one == other
    case (.refused(let one), .refused(let other)): one == other
    case (.closed, .closed): true
    default: false
    }
  }
}
