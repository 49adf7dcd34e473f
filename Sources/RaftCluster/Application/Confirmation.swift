package import Raft
import RaftCollections
import RaftSessions

/// What one command has asked for.
package struct Cause: Hashable, Sendable {
  package let index: LogIndex
  package let time: Timestamp
  /// The time and the ``ApplicationState/Timer/origin`` of the timer whose command it is; see ``FiredTimer/source``.
  package var timer: Stamp?
  /// `nil` if a confirmation for release 0.5.0 has no room for them, and has their hash instead.
  package var actions: [Action]?
  var hash: UInt64 = 0

  package init(index: LogIndex, time: Timestamp, timer: Stamp? = nil, actions: [Action]?) {
    self.index = index
    self.time = time
    self.timer = timer
    self.actions = actions
  }

  var byteCount: Int {
    (self.actions ?? []).reduce(48) { count, action in
      switch action {
      case .schedule(let bytes, _, let id): count + 24 + bytes.count + (id?.utf8.count ?? 0)
      case .recur(let bytes, _, _, _, let id): count + 32 + bytes.count + id.utf8.count
      case .request(let bytes, let options):
        count + 56 + bytes.count + (options.completion?.count ?? 0)
          + (options.name?.utf8.count ?? 0)
          + (options.queue?.utf8.count ?? 0)
      case .cancel(let id), .cancelEffect(let id), .cancelKeepingCompletion(let id):
        count + 8 + id.utf8.count
      case .completing: count + 16
      case .publish(let bytes), .perform(let bytes): count + 8 + bytes.count
      }
    }
  }

  /// What a replica needs in order to read it.
  var feature: PeerVersions.Feature { self.actions?.lazy.map(\.feature).max() ?? .actions }

  /// What the IDs of its timers and side effects are derived from; it is the same after a restore.
  var source: Stamp {
    guard let timer else { return Stamp(time: self.time, number: self.index.rawValue) }
    guard case .completing(let time) = self.actions?.first else { return timer }
    return Stamp(time: time, number: timer.number)
  }

  /// The earliest time at which a timer that it sets is due.
  ///
  /// A write cannot go ahead of the timers that were due before it, or else it could starve them.
  var earliestTimer: Timestamp? {
    let times = (self.actions ?? []).lazy.compactMap { action -> Timestamp? in
      switch action {
      case .schedule(_, let time, _), .recur(_, let time, _, _, _): time
      default: nil
      }
    }
    return times.min().map { self.timer == nil ? max($0, self.time) : $0 }
  }
}

/// The leader's record of what the commands through an index have asked for.
///
/// Replicas take their timers, events and side effects from it, and not from their own run of these
/// commands. So those depend on the log alone, whatever build replays it.
package struct Confirmation: Hashable, Sendable {
  /// Makes all later commands wait for a confirmation; a repetition changes nothing.
  static let first = Confirmation(after: 0, through: 0, lastNumber: 0, causes: [])

  /// How far the leader's state was confirmed, and its last number then.
  package let after: LogIndex
  package let through: LogIndex
  package let lastNumber: UInt64
  package let causes: [Cause]

  package init(after: LogIndex, through: LogIndex, lastNumber: UInt64, causes: [Cause]) {
    self.after = after
    self.through = through
    self.lastNumber = lastNumber
    self.causes = causes
  }

  /// This confirmation with hashes in place of the actions, for release 0.5.0, which reads no
  /// parts.
  var hashed: Confirmation {
    let causes = self.causes.map { cause in
      var cause = cause
      cause.hash = cause.actions?.hash ?? 0
      cause.actions = nil
      return cause
    }
    return Confirmation(
      after: self.after, through: self.through, lastNumber: self.lastNumber, causes: causes)
  }

  /// Its encoding, in parts of at most this size.
  func parts(ofAtMost size: Int) -> some Sequence<ConfirmationPart> {
    var writer = PayloadWriter()
    writer.write(self)
    let bytes = writer.bytes
    return stride(from: 0, to: bytes.count, by: size).lazy.map { start in
      let end = min(start + size, bytes.count)
      return ConfirmationPart(
        offset: UInt64(start), isLast: end == bytes.count, bytes: Array(bytes[start..<end]))
    }
  }
}

/// A piece of an encoded ``Confirmation``, which release 0.5.0 cannot read.
package struct ConfirmationPart: Hashable, Sendable {
  /// A part with the offset 0 discards the parts before it.
  package let offset: UInt64
  package let isLast: Bool
  package let bytes: [UInt8]

  package init(offset: UInt64, isLast: Bool, bytes: [UInt8]) {
    self.offset = offset
    self.isLast = isLast
    self.bytes = bytes
  }
}

/// The bytes of the parts so far.
struct ConfirmationParts: Sendable {
  var bytes: [UInt8] = []

  /// Keeps a part, and returns the confirmation that it completes.
  mutating func add(_ part: ConfirmationPart) throws -> Confirmation? {
    if part.offset == 0 { self.bytes = [] }
    guard part.offset == self.bytes.count else { return nil }
    self.bytes += part.bytes
    guard part.isLast else { return nil }
    var reader = PayloadReader(exchange(&self.bytes, with: []))
    return try reader.readConfirmation()
  }
}

/// A command of the library about timers and side effects, which release 0.4.0 cannot read.
package indirect enum ApplicationEntry: Hashable, Sendable {
  case confirmation(Confirmation)
  case part(ConfirmationPart)
  /// An attempt of this side effect begins.
  case attempt(Stamp)
  /// An attempt of this side effect has begun, and its server has never reported how it ended.
  case interruption(Stamp)
  /// An operator removes this timer.
  case removal(Stamp)
  /// An operator ends the pause before the next attempt of this side effect.
  case retry(Stamp)
  /// An attempt of this side effect has failed; release 0.5.0 cannot read it.
  case failure(Stamp, String, EffectReport.Verdict)
  /// An attempt of this side effect has succeeded with this encoded value; release 0.6.0 cannot read it.
  case success(Stamp, [UInt8])
  /// This timer completes a cancelled side effect that had no attempt; release 0.6.0 cannot read it.
  case unattempted(Stamp)
  /// An operator pauses the side effects of a queue, or all; release 0.7.0 cannot read it, nor the next.
  case pause(queue: String?)
  /// An operator ends the pause of a queue, or all ``Holds``.
  case resume(queue: String?)

  /// Whether it puts the actions of commands into effect.
  var confirmsActions: Bool {
    switch self {
    case .confirmation(let confirmation): confirmation.causes.contains { $0.actions != [] }
    case .part(let part): part.isLast
    case .attempt, .interruption, .removal, .retry, .failure, .success, .unattempted, .pause,
      .resume:
      false
    }
  }
}

extension ApplicationState {
  /// Returns the next confirmation for the leader to log, or `nil` if none is needed.
  ///
  /// - Parameters:
  ///   - last: The index of the last applied command.
  ///   - bytesMax: The size limit for the causes. The first cause is included whatever its size.
  func confirmation(through last: LogIndex, bytesMax: Int) -> Confirmation? {
    guard let confirmed else { return nil }
    var causes: [Cause] = []
    var room = bytesMax
    for cause in self.unconfirmed.causes {
      room -= cause.byteCount
      guard room >= 0 || causes.isEmpty else { break }
      causes.append(cause)
    }
    let through = max(
      causes.last?.index ?? 0, causes.count < self.unconfirmed.causes.count ? 0 : last)
    guard through > confirmed else { return nil }
    return Confirmation(
      after: confirmed, through: through, lastNumber: self.lastNumber, causes: causes)
  }

  /// Stores a part of a large confirmation, and returns the confirmation if this part completes it.
  mutating func add(_ part: ConfirmationPart) throws -> Confirmation? {
    self.confirmed = self.confirmed ?? 0
    self.parts = self.parts ?? ConfirmationParts()
    return try self.parts?.add(part)
  }

  /// Applies the leader's actions for the commands that were not confirmed before.
  ///
  /// - Returns: A message if this replica's own run of those commands requested different actions.
  /// - Throws: If this replica has numbered its timers and side effects differently from the
  ///   leader.
  mutating func apply(_ confirmation: Confirmation) throws(ClusterError) -> String? {
    let confirmed = self.confirmed ?? 0
    self.confirmed = max(confirmed, confirmation.through)
    let causes = confirmation.causes.filter { $0.index > confirmed }
    guard
      causes.isEmpty || confirmation.after != confirmed || self.hasGuessed
        || confirmation.lastNumber == self.lastNumber
    else { throw .otherNumbers }
    self.foreseen.remove(through: confirmation.through)
    self.restoreTimers(missingFrom: confirmation)
    var own = Dictionary(
      self.unconfirmed.remove(through: confirmation.through).map { ($0.index, $0) }
    ) { first, _ in first }
    var differing: [LogIndex] = []
    var guessed: LogIndex?
    for var cause in causes {
      let run = own.removeValue(forKey: cause.index)
      let actions = run?.actions ?? []
      if cause.actions == nil, cause.hash != actions.hash {
        guessed = cause.index
        self.hasGuessed = true
      }
      cause.actions = cause.actions ?? actions
      // The timer has fired at the leader, so it must not fire again if this replica leads.
      let wasPassedOver =
        run?.timer == nil && !self.hasGuessed
        && cause.timer.map { self.finishTimer(source: $0, at: cause.time) } == true
      if cause.actions != actions || wasPassedOver { differing.append(cause.index) }
      self.apply(cause)
    }
    if let guessed {
      return
        "entry \(guessed) asks for other timers, events or effects here than at its leader, which "
        + "has logged only their hash, so this server's own are used: make apply deterministic"
    }
    return (differing + own.filter { $0.value.actions != [] }.keys).min().map {
      "entry \($0) asks for other timers, events or effects here than at the leader, whose record "
        + "is used: make apply deterministic, and change it only under a new version"
    }
  }

  /// Throws if a stamp from the leader shows that this replica numbers its actions differently.
  ///
  /// That can happen only before the first confirmation, while each replica applies its own
  /// actions.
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
