package import Raft
import RaftCollections
import RaftCoordination
import RaftSessions

/// What one command has asked for.
package struct Cause: Hashable, Sendable {
  package let index: LogIndex
  package let time: Timestamp
  /// The time and the ``ApplicationState/Timer/origin`` of the timer whose command it is.
  package var timer: Stamp?
  /// `nil` in a confirmation that has no room for them, and has their hash instead.
  package var actions: [Action]?
  var hash: UInt64 = 0

  package init(index: LogIndex, time: Timestamp, timer: Stamp? = nil, actions: [Action]?) {
    (self.index, self.time, self.timer, self.actions) = (index, time, timer, actions)
  }

  var byteCount: Int {
    (self.actions ?? []).reduce(48) { count, action in
      switch action {
      case .schedule(let bytes, _, let id): count + 24 + bytes.count + (id?.utf8.count ?? 0)
      case .cancel(let id): count + 8 + id.utf8.count
      case .publish(let bytes), .perform(let bytes): count + 8 + bytes.count
      }
    }
  }
}

/// The leader's record of what the commands through an index have asked for.
///
/// Replicas take their timers, events and side effects from it, and not from their own run of these
/// commands. So those depend on the log alone, whatever build replays it.
package struct Confirmation: Hashable, Sendable {
  /// Makes all later commands wait for a confirmation.
  static let first = Confirmation(after: 0, through: 0, lastNumber: 0, causes: [])

  /// How far the leader's state was confirmed, and its last number then.
  package let after: LogIndex
  package let through: LogIndex
  package let lastNumber: UInt64
  package let causes: [Cause]

  package init(after: LogIndex, through: LogIndex, lastNumber: UInt64, causes: [Cause]) {
    (self.after, self.through, self.lastNumber, self.causes) = (after, through, lastNumber, causes)
  }
}

/// A command of the library about timers and side effects, which release 0.4.0 cannot read.
package indirect enum ApplicationEntry: Hashable, Sendable {
  case confirmation(Confirmation)
  /// An attempt of this side effect begins.
  case attempt(Stamp)
  /// An attempt of this side effect has begun, and its server has never reported how it ended.
  case interruption(Stamp)
  /// An operator removes this timer.
  case removal(Stamp)
  /// An operator ends the pause before the next attempt of this side effect.
  case retry(Stamp)
}

/// The actions of this replica's own run of the commands that are not confirmed yet.
struct UnconfirmedActions: Sendable {
  private(set) var causes = Deque<Cause>()
  private(set) var byteCount = 0
  private(set) var effectLoad = 0
  /// How often each ID of a timer is set or cancelled.
  private var timerIDs = SortedMap<Text, Int>()

  func replaces(_ timer: ApplicationState.Timer) -> Bool {
    timer.id.map { self.timerIDs[Text($0)] != nil } ?? false
  }

  mutating func append(_ cause: Cause) {
    self.causes.append(cause)
    self.count(cause, 1)
  }

  mutating func remove(through index: LogIndex) -> [Cause] {
    var removed: [Cause] = []
    while let first = self.causes.first, first.index <= index {
      removed.append(self.causes.removeFirst())
      self.count(first, -1)
    }
    if self.causes.isEmpty { self = Self() }
    return removed
  }

  private mutating func count(_ cause: Cause, _ sign: Int) {
    self.byteCount += sign * cause.byteCount
    for action in cause.actions ?? [] {
      switch action {
      case .schedule(_, _, let id?), .cancel(let id):
        let count = (self.timerIDs[Text(id)] ?? 0) + sign
        self.timerIDs[Text(id)] = count > 0 ? count : nil
      case .perform(let bytes): self.effectLoad += sign * ApplicationState.load(of: bytes)
      default: break
      }
    }
  }
}

extension ApplicationState {
  /// What to confirm next: causes of about a megabyte, and at most this many bytes.
  ///
  /// - Parameter last: The last applied command.
  func confirmation(through last: LogIndex, bytesMax: Int) -> Confirmation? {
    guard let confirmed else { return nil }
    var (causes, room) = ([Cause](), min(bytesMax, 1 << 20))
    for var cause in self.unconfirmed.causes {
      room -= cause.byteCount
      guard room >= 0 || causes.isEmpty else { break }
      if cause.byteCount > bytesMax {
        (cause.hash, cause.actions) = (cause.actions?.hash ?? 0, nil)
      }
      causes.append(cause)
    }
    let through = max(
      causes.last?.index ?? 0, causes.count < self.unconfirmed.causes.count ? 0 : last)
    guard through > confirmed else { return nil }
    return Confirmation(
      after: confirmed, through: through, lastNumber: self.lastNumber, causes: causes)
  }

  /// Applies what is new in a confirmation; returns the first entry for which this replica differs.
  mutating func apply(_ confirmation: Confirmation) throws(ClusterError) -> LogIndex? {
    let confirmed = self.confirmed ?? 0
    self.confirmed = max(confirmed, confirmation.through)
    let causes = confirmation.causes.filter { $0.index > confirmed }
    guard
      causes.isEmpty || confirmation.after != confirmed
        || confirmation.lastNumber == self.lastNumber
    else { throw .otherNumbers }
    var own = Dictionary(
      self.unconfirmed.remove(through: confirmation.through).map { ($0.index, $0.actions ?? []) },
      uniquingKeysWith: +)
    var differing: [LogIndex] = []
    for var cause in causes {
      let actions = own.removeValue(forKey: cause.index) ?? []
      guard cause.actions != nil || cause.hash == actions.hash else { throw .otherNumbers }
      cause.actions = cause.actions ?? actions
      if cause.actions != actions { differing.append(cause.index) }
      self.apply(cause)
    }
    return (differing + own.filter { !$0.value.isEmpty }.keys).min()
  }

  /// Throws if the leader names a timer or an effect that this replica has certainly numbered otherwise.
  func checkNumber(of stamp: Stamp) throws(ClusterError) {
    guard self.confirmed == nil else { return }
    let own = self.attempts[Stamp(time: .epoch, number: stamp.number)]
    guard stamp.number <= self.lastNumber, own ?? stamp == stamp else { throw .otherNumbers }
  }
}

extension [Action] {
  fileprivate var hash: UInt64 { self.bytes.withUnsafeBytes(Fingerprint.of) }
}

extension ClusterError {
  fileprivate static let otherNumbers = ClusterError(
    .unsupported,
    "it sets other timers or asks for other effects than the build that first applied the log, and "
      + "would repeat some; keep the former behavior under the former version")
}
