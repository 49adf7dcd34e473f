package import Raft
import RaftCollections
import RaftCoordination
import RaftSessions

/// A time and a number, which together identify a timer or a side effect, also after a restore.
package struct Stamp: Hashable, Comparable, Sendable {
  package let time: Timestamp
  package let number: UInt64

  package init(time: Timestamp, number: UInt64) { (self.time, self.number) = (time, number) }

  package static func < (left: Self, right: Self) -> Bool {
    (left.time.nanoseconds, left.number) < (right.time.nanoseconds, right.number)
  }

  /// The two numbers, separated by a hyphen.
  var text: String { "\(self.time.nanoseconds)-\(self.number)" }

  init?(text: Substring) {
    let parts = text.split(separator: "-", omittingEmptySubsequences: false)
    guard parts.count == 2, let time = UInt64(parts[0]), let number = UInt64(parts[1]) else {
      return nil
    }
    self.init(time: Timestamp(nanoseconds: time), number: number)
  }
}

/// The timers, side effects and recent events that are replicated beside the machine.
///
/// Only entries of the log change it. So it is equal on all replicas, but for the number of old
/// events that they keep, for what they know about late timers, and for what is not confirmed yet.
package struct ApplicationState: Sendable {
  struct Timer {
    let id: String?
    let command: [UInt8]
    /// Stands for the command that has set it, and is the same if that runs again after a restore.
    let origin: UInt64
    var failure: TimerFailure?
    /// `nil` for one that a command has set, and that fires once.
    var role: Role?

    indirect enum Role {
      case recurring(interval: UInt64)
      /// Its command completes this side effect, which is removed with it unless it is kept.
      case completing(Stamp, EffectOutcome)
    }

    /// The ID that the application has given it, or the name of the side effect that it completes.
    var name: String? {
      self.outcome == nil ? self.id : self.id.map { String($0.unicodeScalars.dropFirst()) }
    }
    var interval: UInt64? { if case .recurring(let interval) = self.role { interval } else { nil } }
    var outcome: EffectOutcome? {
      if case .completing(_, let outcome) = self.role { outcome } else { nil }
    }
    var completedEffect: Stamp? {
      if case .completing(let effect, _) = self.role { effect } else { nil }
    }
  }

  /// Why a timer has not fired, as far as this replica knows; snapshots do not have it.
  final class TimerFailure: Sendable {
    let count: Int
    let reason: String

    init(count: Int, reason: String) { (self.count, self.reason) = (count, reason) }
  }

  /// The number of the last timer or side effect.
  var lastNumber: UInt64 = 0
  /// By the time at which they are due, then in the order in which they were set.
  private(set) var timers = SortedMap<Stamp, Timer>()
  private(set) var timersByID = SortedMap<Text, Stamp>()
  private(set) var failingTimers = SortedMap<Stamp, Void>()
  private var timerBytes = 0
  private var confirmedTimerLoad: Int = 0
  var pending = PendingEffects()
  var events = EventBuffer()
  /// The last index that a ``Confirmation`` covers; before the first one, actions take effect at once.
  var confirmed: LogIndex?
  var unconfirmed = UnconfirmedActions()
  var foreseen = ForeseenActions()
  /// `nil` until the log has had a part.
  var parts: ConfirmationParts?
  /// The time of the first command with actions that this replica has applied after its snapshot; `nil` before that.
  ///
  /// The snapshot may be a backup. A timer that was due before this time may then have fired in the lost history,
  /// and its side effects may have been performed there.
  var witnessedSince: Timestamp? = .epoch
  /// Whether this replica has used its own actions in place of those that a hash stands for.
  var hasGuessed = false
  /// One timer that commands have replaced by a due one while it was due, and the first and last of those.
  var overtaken: (id: String, by: ClosedRange<LogIndex>)?

  /// Whether the entry of a timer does nothing if the timers before it have set an earlier one.
  ///
  /// Release 0.5.0 lacks this rule, so it holds from the first entry that this release cannot read.
  var checksOrder: Bool { self.parts != nil }

  /// Whether no command has used any of it.
  var isUnused: Bool {
    self.lastNumber == 0 && self.events.last == .start && self.unconfirmed.causes.isEmpty
  }

  /// About how much of a snapshot it takes.
  var byteCount: Int { self.pendingByteCount + self.events.byteCount + self.unconfirmed.byteCount }
  /// The part of the timers and side effects.
  var pendingByteCount: Int { self.timerBytes + self.pending.byteCount }

  /// By the time at which they were asked for.
  var effects: SortedMap<Stamp, SideEffect> { self.pending.effects }
  /// Those that are still tried, by the time of their next attempt; first attempts come first.
  var attempts: SortedMap<Stamp, Stamp> { self.pending.attempts }

  /// How much of the backlog the pending side effects take.
  var effectLoad: Int { (self.pending.backlog.total + self.unconfirmed.effectLoad) / Self.loadUnit }

  /// How much the pending timers count towards their limit.
  ///
  /// A timer that replaces another one counts beside it until the leader has confirmed it.
  var timerLoad: Int { self.confirmedTimerLoad + self.unconfirmed.timerLoad }

  /// A timer counts once, and again for each KiB of its command and ID.
  static func load(ofTimer command: [UInt8], id: String?) -> Int {
    1 + (command.count + (id?.utf8.count ?? 0)) / 1024
  }

  /// An effect in a queue holds up no others, so the backlog takes so many times more of those.
  static let loadUnit = 25

  static func load(of effect: [UInt8], _ options: EffectOptions?) -> Int {
    let count = effect.count + (options?.byteCount ?? 0)
    return (options?.queue == nil ? Self.loadUnit : 1) + Self.loadUnit * (count >> 14)
      + (options?.queue == nil ? 0 : (count & 0x3FFF) >> 10)
  }

  mutating func apply(_ cause: Cause) {
    // After a restore a timer fires again, at another position and time.
    let source: Stamp = cause.source
    var counts: [[UInt8]: UInt64] = [:]
    // It may then find another state, so the content counts, and not the position among the actions.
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
        var (due, origin) = (
          Stamp(time: first, number: self.lastNumber), identity(of: command, 0).number
        )
        if let kept = self.timersByID[Text(id)], let timer = self.timers[kept],
          action.recurrence?.replaces(timer, at: kept) == false
        {
          guard timer.command != command else { continue }
          (due, origin) = (kept, timer.origin)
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

  /// The value of ``overtaken`` if a command replaces that timer, or the first such, by one that is due.
  private func timerOvertaken(by cause: Cause) -> (id: String, by: ClosedRange<LogIndex>)? {
    for case .schedule(_, let due, let id?) in cause.actions ?? []
    where due <= cause.time && self.overtaken?.id ?? id == id {
      guard let pending = self.timersByID[Text(id)], pending.time <= cause.time else { continue }
      return (id, min(self.overtaken?.by.lowerBound ?? cause.index, cause.index)...cause.index)
    }
    return nil
  }

  mutating func add(_ timer: Timer, at due: Stamp) {
    if let id = timer.id.map(Text.init) {
      if let replaced = self.timersByID[id] { self.removeTimer(replaced) }
      self.timersByID[id] = due
    }
    self.timers[due] = timer
    self.timerBytes += 64 + timer.command.count
    self.confirmedTimerLoad += Self.load(ofTimer: timer.command, id: timer.id)
  }

  /// The stamp of a pending timer; a recurring one may have fired since it had this one.
  func currentStamp(of due: Stamp) -> Stamp? {
    guard self.timers[due] == nil else { return due }
    return self.timers.elements(from: due).first { next, timer in
      next.number == due.number
        && timer.interval.map { (next.time.nanoseconds - due.time.nanoseconds) % $0 } == 0
    }?.key
  }

  /// `nil` if the timer has fired, or was cancelled or replaced.
  func pendingTimer(_ due: Stamp) -> Timer? {
    self.timers[due].flatMap { self.unconfirmed.replaces($0, at: due) ? nil : $0 }
  }

  /// Removes and returns a timer whose entry follows this command, if it fires there.
  mutating func fire(_ due: Stamp, after last: LogIndex, at time: Timestamp) -> Timer? {
    let last = max(last, self.unconfirmed.causes.last?.index ?? 0)
    let recent = self.foreseen.actions(through: last) ?? self.unconfirmed
    guard let timer = self.timers[due], !recent.replaces(timer, at: due),
      !self.checksOrder || due.time <= recent.earliestSuccessor ?? due.time
    else { return nil }
    return self.finishTimer(due, at: time)
  }

  /// Removes a timer that has fired; a recurring one gets the first of its times that is still to come.
  mutating func finishTimer(_ due: Stamp, at time: Timestamp) -> Timer? {
    guard var timer = self.removeTimer(due) else { return nil }
    if let interval = timer.interval {
      timer.failure = nil
      self.add(
        timer, at: Stamp(time: due.time.next(every: interval, after: time), number: due.number))
    }
    return timer
  }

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

  /// Returns whether the timer of a ``Cause`` was pending.
  mutating func finishTimer(source: Stamp, at time: Timestamp) -> Bool {
    // A completion is due at some time after its effect was asked for.
    let latest: Timestamp = self.effects[source]?.phase == .completing ? time : source.time
    let due = self.timers.elements(from: Stamp(time: source.time, number: 0)).lazy
      .prefix { $0.key.time <= latest }
      .first { due, timer in
        timer.origin == source.number
          && (due.time == source.time || timer.completedEffect?.time == source.time)
      }?.key
    return due.flatMap { self.finishTimer($0, at: time) } != nil
  }

  /// Notes why a timer is still pending.
  mutating func noteFailure(of due: Stamp, _ reason: String) {
    guard var timer = self.timers[due] else { return }
    timer.failure = TimerFailure(count: (timer.failure?.count ?? 0) + 1, reason: reason)
    (self.timers[due], self.failingTimers[due]) = (timer, ())
  }

  /// Gives a stored timer its role.
  mutating func setRole(_ role: Timer.Role, of due: Stamp) -> Bool {
    self.timers[due]?.role = role
    return self.timers[due] != nil
  }
}

extension Stamp {
  /// A number that no counter reaches.
  fileprivate func hashed(with count: UInt64, _ content: [UInt8]) -> UInt64 {
    var writer = PayloadWriter()
    writer.write(self)
    writer.write(count)
    writer.write(content)
    return writer.bytes.withUnsafeBytes(Fingerprint.of) >> 2 | 1 << 62
  }
}

extension ApplicationState {
  /// What is yet to be fired, performed or delivered.
  var pendingActions: [Action] {
    let timers = self.timers.map { Action.schedule($0.value.command, at: $0.key.time, id: nil) }
    return timers
      + self.effects.map { .request($0.value.bytes, $0.value.options ?? EffectOptions()) }
      + self.events.events.map { .publish($0.bytes) }
      + self.unconfirmed.causes.flatMap { $0.actions ?? [] }
  }

  /// What tasks wait for.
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
