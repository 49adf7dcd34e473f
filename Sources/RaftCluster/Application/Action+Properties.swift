import Raft

extension Action {
  /// The feature that a replica must support in order to decode this action.
  var feature: PeerVersions.Feature {
    switch self {
    case .schedule, .cancel, .publish, .perform: .actions
    case .recur, .cancelEffect: .effectOptions
    case .request(_, let options): options.keepsGivenUp ? .effectOutcomes : .effectOptions
    case .cancelKeepingCompletion, .completing: .effectOutcomes
    }
  }

  /// Whether the action creates a timer or a side effect, whose ID derives from ``Cause/source``.
  var getsID: Bool {
    switch self {
    case .schedule, .recur, .perform, .request: true
    case .cancel, .publish, .cancelEffect, .cancelKeepingCompletion, .completing: false
    }
  }

  /// The ID of the timer that the action replaces or removes unconditionally, if any.
  ///
  /// The completion of a named side effect counts as such a timer. For a recurring timer, see
  /// ``recurrence``.
  var timerID: String? {
    switch self {
    case .schedule(_, _, let id): id
    case .cancel(let id): id
    case .request(_, let options): options.name.map(Self.timerID(ofEffect:))
    case .cancelEffect(let name), .cancelKeepingCompletion(let name): Self.timerID(ofEffect: name)
    case .publish, .perform, .recur, .completing: nil
    }
  }

  /// The schedule of the recurring timer that the action sets; `nil` for other actions.
  var recurrence: Recurrence? {
    guard case .recur(_, let first, let interval, let inPhase, let id) = self else { return nil }
    return Recurrence(
      id: id, interval: interval, phase: inPhase ? first.nanoseconds % interval : nil)
  }

  /// Returns the ID of the timer that completes the side effect with this name.
  ///
  /// The leading NUL character keeps it apart from the IDs that applications choose.
  static func timerID(ofEffect name: String) -> String { "\0" + name }

  /// The queue of the side effect that the action asks for, if it has one.
  var queue: String? { if case .request(_, let options) = self { options.queue } else { nil } }

  /// How much the action adds to the backlog of side effects; see ``ApplicationState/loadUnit``.
  var effectLoad: Int {
    switch self {
    case .perform(let bytes): ApplicationState.load(of: bytes, nil)
    case .request(let bytes, let options): ApplicationState.load(of: bytes, options)
    case .schedule, .cancel, .publish, .recur, .cancelEffect, .cancelKeepingCompletion, .completing:
      0
    }
  }
}

/// The schedule that an action requests for the recurring timer with a given ID.
struct Recurrence: Hashable, Sendable {
  let id: String
  /// The interval in nanoseconds.
  let interval: UInt64
  /// The required due time modulo the interval, in nanoseconds; `nil` if any phase is acceptable.
  let phase: UInt64?

  /// Returns whether the pending timer with this ID has a different schedule, and must be replaced.
  ///
  /// A timer with a matching schedule keeps its due time, and may fire while the action is
  /// unconfirmed. Otherwise an application that sets the timer with every write would keep it from
  /// ever firing.
  func replaces(_ timer: ApplicationState.Timer, at due: Stamp) -> Bool {
    timer.interval != self.interval
      || self.phase.map { $0 != due.time.nanoseconds % self.interval } == true
  }
}
