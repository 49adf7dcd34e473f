import Raft

extension Action {
  /// What a replica needs in order to read it.
  var feature: PeerVersions.Feature {
    switch self {
    case .schedule, .cancel, .publish, .perform: .actions
    case .recur, .cancelEffect: .effectOptions
    case .request(_, let options): options.keepsGivenUp ? .effectOutcomes : .effectOptions
    case .cancelKeepingCompletion, .completing: .effectOutcomes
    }
  }

  /// Whether it creates a timer or a side effect, whose ID comes from the ``Cause/source``.
  var getsID: Bool {
    switch self {
    case .schedule, .recur, .perform, .request: true
    case .cancel, .publish, .cancelEffect, .cancelKeepingCompletion, .completing: false
    }
  }

  /// The ID of the timer that it sets or removes; the completion of a side effect with a name is such a timer.
  var timerID: String? {
    switch self {
    case .schedule(_, _, let id): id
    case .cancel(let id): id
    case .request(_, let options): options.name.map(Self.timerID(ofEffect:))
    case .cancelEffect(let name), .cancelKeepingCompletion(let name): Self.timerID(ofEffect: name)
    case .publish, .perform, .recur, .completing: nil
    }
  }

  /// The recurring timer that it sets, unless a pending one already has that rhythm.
  var recurrence: Recurrence? {
    guard case .recur(_, let first, let interval, let inPhase, let id) = self else { return nil }
    return Recurrence(
      id: id, interval: interval, phase: inPhase ? first.nanoseconds % interval : nil)
  }

  static func timerID(ofEffect name: String) -> String { "\0" + name }

  /// How much of the backlog it takes.
  var effectLoad: Int {
    switch self {
    case .perform(let bytes): ApplicationState.load(of: bytes, nil)
    case .request(let bytes, let options): ApplicationState.load(of: bytes, options)
    case .schedule, .cancel, .publish, .recur, .cancelEffect, .cancelKeepingCompletion, .completing:
      0
    }
  }
}

/// The rhythm that an action asks of the recurring timer with an ID.
struct Recurrence: Hashable, Sendable {
  let id: String
  let interval: UInt64
  /// `nil` if any will do.
  let phase: UInt64?

  /// Whether a pending timer with this ID loses its time.
  ///
  /// Otherwise it may fire meanwhile, since an application that sets it with each write would starve it.
  func replaces(_ timer: ApplicationState.Timer, at due: Stamp) -> Bool {
    timer.interval != self.interval
      || self.phase.map { $0 != due.time.nanoseconds % self.interval } == true
  }
}
