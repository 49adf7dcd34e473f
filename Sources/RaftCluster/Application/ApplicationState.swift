package import Raft
import RaftCollections
import RaftCoordination
import RaftSessions

/// A time and a number, which together identify a timer or a side effect, even after a restore.
package struct Stamp: Hashable, Comparable, Sendable {
  package let time: Timestamp
  package let number: UInt64

  package init(time: Timestamp, number: UInt64) {
    self.time = time
    self.number = number
  }

  package static func < (left: Self, right: Self) -> Bool {
    (left.time.nanoseconds, left.number) < (right.time.nanoseconds, right.number)
  }

  /// The time in nanoseconds and the number, separated by a hyphen.
  var text: String { "\(self.time.nanoseconds)-\(self.number)" }

  /// Parses the format of ``text``; `nil` if the text has another format.
  init?(text: Substring) {
    let parts = text.split(separator: "-", omittingEmptySubsequences: false)
    guard parts.count == 2, let time = UInt64(parts[0]), let number = UInt64(parts[1]) else {
      return nil
    }
    self.init(time: Timestamp(nanoseconds: time), number: number)
  }
}

/// The timers, side effects and recent events that are replicated beside the state machine.
///
/// They must survive a change of the leader, whether the state machine is in memory or on SQLite.
/// So they are a separate value, which log entries change and snapshots include.
///
/// A command requests *actions*, such as setting a timer, and a ``Cause`` lists those of one
/// command. If every replica runs the command, its actions wait in ``unconfirmed`` until the
/// leader's ``Confirmation`` arrives through the log, and then the leader's version of them is
/// applied. So a build that would request different actions cannot change the state by replaying
/// the log.
///
/// Invariant: replicas that have applied the same entries have the same timers and side effects.
/// They may differ in how many old events they keep, in their unconfirmed actions, and in local
/// knowledge such as why a timer has failed.
package struct ApplicationState: Sendable {
  /// A command that waits for its due time; that time is part of its key in `timers`.
  struct Timer {
    /// The ID by which commands replace or cancel the timer; `nil` if it has none.
    let id: String?
    /// The encoded command that is applied when the timer fires.
    let command: [UInt8]
    /// A number that identifies the request for this timer, and is the same after a restore.
    ///
    /// The IDs of the timers and side effects that its command requests derive from it.
    let origin: UInt64
    /// Why the timer last failed to fire at this replica; `nil` if it has not failed.
    var failure: TimerFailure?
    /// What is special about the timer; `nil` for an ordinary one-shot timer.
    var role: Role?

    indirect enum Role {
      /// The timer fires repeatedly, at this interval in nanoseconds.
      case recurring(interval: UInt64)
      /// The timer's command is the completion of this side effect.
      ///
      /// The effect is removed together with the timer, unless it is kept for an operator.
      case completing(Stamp, EffectOutcome)
    }

    /// The application's ID for the timer, or for a completion the name of its side effect.
    var name: String? {
      self.outcome == nil ? self.id : self.id.map { String($0.unicodeScalars.dropFirst()) }
    }
    /// The interval in nanoseconds; `nil` unless the timer recurs.
    var interval: UInt64? { if case .recurring(let interval) = self.role { interval } else { nil } }
    /// The outcome of the side effect that the timer completes; `nil` for other timers.
    var outcome: EffectOutcome? {
      if case .completing(_, let outcome) = self.role { outcome } else { nil }
    }
    /// The side effect that the timer completes; `nil` for other timers.
    var completedEffect: Stamp? {
      if case .completing(let effect, _) = self.role { effect } else { nil }
    }
  }

  /// How often a timer has failed to fire at this replica, and the last reason.
  ///
  /// Snapshots do not include it. It is a class so that a new failure can be detected by identity.
  final class TimerFailure: Sendable {
    let count: Int
    let reason: String

    init(count: Int, reason: String) {
      self.count = count
      self.reason = reason
    }
  }

  /// The last sequence number that was given to a timer or a side effect.
  var lastNumber: UInt64 = 0
  /// The pending timers, ordered by due time and then by sequence number.
  private(set) var timers = SortedMap<Stamp, Timer>()
  /// The keys in ``timers`` of the timers that have an ID.
  private(set) var timersByID = SortedMap<Text, Stamp>()
  /// The keys in ``timers`` of the timers that have a failure.
  private(set) var failingTimers = SortedMap<Stamp, Void>()
  /// The approximate size of ``timers``, in bytes.
  private var timerBytes = 0
  /// The total load of ``timers``; see ``load(ofTimer:id:)``.
  private var confirmedTimerLoad: Int = 0
  /// The side effects that have not been removed yet.
  var pending = PendingEffects()
  /// What keeps side effects and timers from being carried out.
  var holds = Holds()
  /// Whether the rule in force keeps every dead letter; it comes from the membership.
  var keepsAllDeadLetters: Bool = false
  /// Whether a dead letter was kept that release 0.7.0 drops, since this was last reset.
  var hasKeptExtraDeadLetter: Bool = false
  /// The most recent events.
  var events = EventBuffer()
  /// The last log index that a ``Confirmation`` covers.
  ///
  /// It is `nil` before the first confirmation, and actions then take effect at once.
  var confirmed: LogIndex?
  /// The actions that applied commands have requested here, and that the leader has not confirmed.
  var unconfirmed = UnconfirmedActions()
  /// The timers whose commands are among those; snapshots do not include them.
  var firings = Deque<UnconfirmedFiring>()
  /// The confirmations that have been read ahead in the log, but are not applied yet.
  var foreseen = ForeseenActions()
  /// The parts of a large confirmation that have arrived; `nil` until the log has had any part.
  var parts: ConfirmationParts?
  /// The time since which this replica has seen every attempt of a side effect in the log.
  ///
  /// After a snapshot is restored, it is `nil` until the first command with actions, and then has
  /// that command's time. The snapshot may be a backup. A timer that was due earlier may then have
  /// fired in the lost history, and its side effects may have been performed there.
  var witnessedSince: Timestamp? = .epoch
  /// Whether this replica has used its own actions although they did not match the leader's hash.
  ///
  /// Its sequence numbers may then differ from the leader's.
  var hasGuessed = false
  /// A due timer that commands keep replacing with another due one, so that it may never fire.
  ///
  /// `by` spans the log indexes of those commands. Only one timer is tracked at a time.
  var overtaken: (id: String, by: ClosedRange<LogIndex>)?

  /// Whether a timer's entry is ignored if the timers just before it have set an earlier timer.
  ///
  /// This rule lets one batch contain timers with different due times. Release 0.5.0 lacks it, so
  /// it applies only from the first ``ConfirmationPart``, which that release cannot read.
  var checksOrder: Bool { self.parts != nil }

  /// Whether no command has ever requested a timer, a side effect or an event.
  var isUnused: Bool {
    self.lastNumber == 0 && self.events.last == .start && self.unconfirmed.causes.isEmpty
  }

  /// The approximate size of the state in a snapshot, in bytes.
  var byteCount: Int { self.pendingByteCount + self.events.byteCount + self.unconfirmed.byteCount }
  /// The part of ``byteCount`` that the timers and side effects take.
  var pendingByteCount: Int { self.timerBytes + self.pending.byteCount }

  /// The side effects by their stamps, which order them by the time of their request.
  var effects: SortedMap<Stamp, SideEffect> { self.pending.effects }
  /// The stamps of the side effects that are still being tried, by the time of their next attempt.
  ///
  /// Effects that have not been attempted yet come first.
  var attempts: SortedMap<Stamp, Stamp> { self.pending.attempts }

  /// The approximate memory of the timers and side effects, with their indexes.
  var pendingMemory: Int { self.pendingByteCount + 256 * (self.timers.count + self.effects.count) }

  /// The size of the backlog of side effects, including unconfirmed ones and dead letters.
  ///
  /// The unit is one small effect without a queue, as for ``ApplicationLimits/effectCountMax``.
  var effectLoad: Int {
    (self.pending.unfinished.total + self.unconfirmed.effectLoad) / Self.loadUnit
  }

  /// How much the pending timers, including unconfirmed ones, count towards their limit.
  ///
  /// A timer and its replacement both count until the leader has confirmed the replacement.
  var timerLoad: Int { self.confirmedTimerLoad + self.unconfirmed.timerLoad }

  /// Returns how much a timer counts towards the limit: 1, plus 1 for each KiB of command and ID.
  static func load(ofTimer command: [UInt8], id: String?) -> Int {
    1 + (command.count + (id?.utf8.count ?? 0)) / 1024
  }

  /// The load of a small side effect without a queue, while one in a queue has a load of 1.
  ///
  /// An effect in a queue does not delay other queues, so the backlog admits more of those.
  static let loadUnit = 25

  /// Returns how much a side effect counts towards the backlog; see ``loadUnit``.
  ///
  /// Each 16 KiB adds another ``loadUnit``. In a queue, each remaining KiB adds 1.
  static func load(of effect: [UInt8], _ options: EffectOptions?) -> Int {
    let count = effect.count + (options?.byteCount ?? 0)
    return (options?.queue == nil ? Self.loadUnit : 1) + Self.loadUnit * (count >> 14)
      + (options?.queue == nil ? 0 : (count & 0x3FFF) >> 10)
  }

  /// Puts the actions of one command into effect, in their order.
  mutating func apply(_ cause: Cause) {
    // After a restore, a timer fires again at a different log index and time. IDs therefore derive
    // from the source, which stays the same.
    let source: Stamp = cause.source
    var counts: [[UInt8]: UInt64] = [:]
    // The command may then see a different state and request other actions too. So an ID depends on
    // the action's content, and not on its position in the list.
    func identity(of bytes: [UInt8], _ tag: UInt8) -> Stamp {
      guard self.confirmed != nil else { return Stamp(time: cause.time, number: self.lastNumber) }
      let content = [tag] + bytes
      counts[content, default: 0] += 1
      return Stamp(
        time: source.time, number: source.hashed(with: counts[content, default: 0], content))
    }
    let overtaken = self.timerOvertaken(by: cause)
    defer { if let overtaken { self.overtaken = overtaken } }
    for action in cause.actions ?? [] {
      switch action {
      case .schedule(let command, let due, let id):
        self.lastNumber += 1
        let timer = Timer(id: id, command: command, origin: identity(of: command, 0).number)
        self.add(timer, at: Stamp(time: due, number: self.lastNumber))
      case .cancel(let id):
        if let due = self.timersByID[Text(id)] { self.removeTimer(due) }
      case .publish(let bytes): self.events.append(bytes, at: cause.time)
      case .perform(let bytes):
        self.lastNumber += 1
        self.pending[identity(of: bytes, 1)] = SideEffect(bytes: bytes, order: self.lastNumber)
      case .recur(let command, let first, let interval, _, let id):
        self.lastNumber += 1
        var due = Stamp(time: first, number: self.lastNumber)
        var origin = identity(of: command, 0).number
        if let kept = self.timersByID[Text(id)], let timer = self.timers[kept],
          action.recurrence?.replaces(timer, at: kept) == false
        {
          guard timer.command != command else { continue }
          due = kept
          origin = timer.origin
        }
        self.add(
          Timer(id: id, command: command, origin: origin, role: .recurring(interval: interval)),
          at: due)
      case .request(let bytes, let options):
        self.lastNumber += 1
        if let name = options.name { self.cancelEffect(named: name) }
        let effect = SideEffect(bytes: bytes, order: self.lastNumber, options: options)
        self.request(effect, as: identity(of: bytes, 1), at: cause.time)
      case .cancelEffect(let name): self.cancelEffect(named: name)
      case .cancelKeepingCompletion(let name):
        self.cancelKeepingCompletion(named: name, at: cause.time)
      case .completing: break
      }
    }
  }

  /// Returns the new value of ``overtaken`` if the command replaces a due timer with a due one.
  ///
  /// While a timer is being tracked, replacements of other timers are ignored.
  private func timerOvertaken(by cause: Cause) -> (id: String, by: ClosedRange<LogIndex>)? {
    for case .schedule(_, let due, let id?) in cause.actions ?? []
    where due <= cause.time && self.overtaken?.id ?? id == id {
      guard let pending = self.timersByID[Text(id)], pending.time <= cause.time else { continue }
      return (id, min(self.overtaken?.by.lowerBound ?? cause.index, cause.index)...cause.index)
    }
    return nil
  }

  /// Adds a timer, and removes any pending timer with the same ID.
  mutating func add(_ timer: Timer, at due: Stamp) {
    if let id = timer.id.map(Text.init) {
      if let replaced = self.timersByID[id] { self.removeTimer(replaced) }
      self.timersByID[id] = due
    }
    self.timers[due] = timer
    self.timerBytes += 64 + timer.command.count
    self.confirmedTimerLoad += Self.load(ofTimer: timer.command, id: timer.id)
  }

  /// Returns the current stamp of a pending timer, or `nil` if the timer is gone.
  ///
  /// The stamp of a recurring timer changes each time it fires, so `due` may be an earlier one.
  func currentStamp(of due: Stamp) -> Stamp? {
    guard self.timers[due] == nil else { return due }
    return self.timers.elements(from: due).first { next, timer in
      next.number == due.number
        && timer.interval.map { (next.time.nanoseconds - due.time.nanoseconds) % $0 } == 0
    }?.key
  }

  /// Returns the timer with this stamp, unless it is gone or an unconfirmed action replaces it.
  func pendingTimer(_ due: Stamp) -> Timer? {
    self.timers[due].flatMap { self.unconfirmed.replaces($0, at: due) ? nil : $0 }
  }

  /// Returns the timer that a log entry fires, which stays pending until ``finishTimer(_:at:)``.
  ///
  /// - Parameter last: The index of the last command before that entry.
  /// - Returns: `nil` if the entry does nothing. That is the case if the timer is gone, if an
  ///   unconfirmed command replaces or cancels it, or if ``checksOrder`` holds and an earlier timer
  ///   must fire first.
  mutating func fire(_ due: Stamp, after last: LogIndex) -> Timer? {
    let last = max(last, self.unconfirmed.causes.last?.index ?? 0)
    let recent = self.foreseen.actions(through: last) ?? self.unconfirmed
    guard let timer = self.timers[due], !recent.replaces(timer, at: due),
      !self.checksOrder || due.time <= recent.earliestSuccessor ?? due.time
    else { return nil }
    return timer
  }

  /// Removes and returns a timer that has fired.
  ///
  /// A recurring timer is set again for its first occurrence after `time`, so missed ones are
  /// skipped.
  mutating func finishTimer(_ due: Stamp, at time: Timestamp) -> Timer? {
    guard var timer = self.removeTimer(due) else { return nil }
    if let interval = timer.interval {
      timer.failure = nil
      self.add(
        timer, at: Stamp(time: due.time.next(every: interval, after: time), number: due.number))
    }
    return timer
  }

  /// Removes and returns a timer; for a completion, it also finishes the side effect.
  @discardableResult
  mutating func removeTimer(_ due: Stamp) -> Timer? {
    guard let timer = self.timers.removeValue(forKey: due) else { return nil }
    self.timerBytes -= 64 + timer.command.count
    self.confirmedTimerLoad -= Self.load(ofTimer: timer.command, id: timer.id)
    if let id = timer.id { self.timersByID[Text(id)] = nil }
    if timer.id == self.overtaken?.id { self.overtaken = nil }
    if timer.failure != nil { self.failingTimers[due] = nil }
    if let effect = timer.completedEffect { self.pending.finishCompletion(of: effect) }
    return timer
  }

  /// Finishes the timer that a ``Cause`` names by its source, and returns whether it was pending.
  mutating func finishTimer(source: Stamp, at time: Timestamp) -> Bool {
    // The source of a completion has the time of the effect's request, and the timer is due later.
    let latest: Timestamp = self.effects[source]?.phase == .completing ? time : source.time
    let due = self.timers.elements(from: Stamp(time: source.time, number: 0)).lazy
      .prefix { $0.key.time <= latest }
      .first { due, timer in
        timer.origin == source.number
          && (due.time == source.time || timer.completedEffect?.time == source.time)
      }?.key
    return due.flatMap { self.finishTimer($0, at: time) } != nil
  }

  /// Records that a timer has failed to fire, and why; the timer stays pending.
  mutating func noteFailure(of due: Stamp, _ reason: String) {
    guard var timer = self.timers[due] else { return }
    timer.failure = TimerFailure(count: (timer.failure?.count ?? 0) + 1, reason: reason)
    self.timers[due] = timer
    self.failingTimers[due] = ()
  }

  /// Sets the role of a pending timer, and returns whether the timer exists.
  mutating func setRole(_ role: Timer.Role, of due: Stamp) -> Bool {
    self.timers[due]?.role = role
    return self.timers[due] != nil
  }
}

extension Stamp {
  /// Hashes the stamp with an action's content and its count among equal actions of one command.
  ///
  /// Bit 62 of the result is set, so that it cannot collide with a sequence number.
  fileprivate func hashed(with count: UInt64, _ content: [UInt8]) -> UInt64 {
    var writer = PayloadWriter()
    writer.write(self)
    writer.write(count)
    writer.write(content)
    return writer.bytes.withUnsafeBytes(Fingerprint.of) >> 2 | 1 << 62
  }
}

extension ApplicationState {
  /// The timers, side effects and events as actions, for checking that this build can decode them.
  var pendingActions: [Action] {
    let timers = self.timers.map { Action.schedule($0.value.command, at: $0.key.time, id: nil) }
    return timers
      + self.effects.map { .request($0.value.bytes, $0.value.options ?? EffectOptions()) }
      + self.events.events.map { .publish($0.bytes) }
      + self.unconfirmed.causes.flatMap { $0.actions ?? [] }
  }

  /// The values that waiting tasks depend on; comparing them around a change shows whom to wake.
  var progress:
    (
      event: EventPosition, timer: Stamp?, lastNumber: UInt64, effectChanges: Int,
      confirmed: LogIndex?, isConfirmed: Bool
    )
  {
    (
      self.events.last, self.timers.first?.key, self.lastNumber, self.pending.changeCount,
      self.confirmed,
      self.unconfirmed.causes.isEmpty
    )
  }
}
