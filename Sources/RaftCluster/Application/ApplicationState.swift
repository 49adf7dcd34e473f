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

/// How an attempt to perform a side effect has ended.
package struct EffectReport: Hashable, Sendable {
  static let interruption = "its server has crashed or lost the leadership during the attempt"
  /// Takes back an interruption: the former leader has given up its place in good order.
  static let handover = "its server has handed over the leadership"

  package let effect: Stamp
  /// `nil` if the effect is done, or shall be removed.
  package let failure: String?

  package init(_ effect: Stamp, failure: String?) {
    (self.effect, self.failure) = (effect, failure)
  }
}

/// The timers, side effects and recent events that are replicated beside the machine.
///
/// Only entries of the log change it. So it is equal on all replicas, but for the number of old
/// events that they keep, for the failures of timers, and for what is not confirmed yet.
package struct ApplicationState: Sendable {
  struct Timer {
    let id: String?
    let command: [UInt8]
    /// Stands for the command that has set it, and is the same if that runs again after a restore.
    let origin: UInt64
    var failure: TimerFailure?
  }

  /// Why a timer has not fired, as far as this replica knows; snapshots do not have it.
  final class TimerFailure: Sendable {
    let count: Int
    let reason: String

    init(count: Int, reason: String) { (self.count, self.reason) = (count, reason) }
  }

  struct SideEffect {
    let bytes: [UInt8]
    /// Its number among the timers and side effects.
    var order: UInt64
    var failures: UInt32 = 0
    var lastFailure = ""
    var nextAttempt = Timestamp.epoch
    /// Whether the log has the beginning of an attempt, but not its end.
    var isBegun = false
    /// How many attempts in a row were never reported.
    var interruptions: UInt8 = 0
  }

  /// The number of the last timer or side effect.
  var lastNumber: UInt64 = 0
  /// By the time at which they are due, then in the order in which they were set.
  private(set) var timers = SortedMap<Stamp, Timer>()
  private(set) var timersByID = SortedMap<Text, Stamp>()
  private(set) var failingTimers = SortedMap<Stamp, Void>()
  /// By the time at which they were asked for.
  private(set) var effects = SortedMap<Stamp, SideEffect>()
  /// The same, by the time of their next attempt; first attempts come first.
  private(set) var attempts = SortedMap<Stamp, Stamp>()
  private var confirmedLoad = 0
  var events = EventBuffer()
  /// The last index that a ``Confirmation`` covers; before the first one, actions take effect at once.
  var confirmed: LogIndex?
  var unconfirmed = UnconfirmedActions()
  var foreseen = ForeseenActions()
  /// `nil` until the log has had a part.
  var parts: ConfirmationParts?
  /// Whether this replica has used its own actions in place of those that a hash stands for.
  var hasGuessed = false

  /// Whether the entry of a timer does nothing if the timers before it have set an earlier one.
  ///
  /// Release 0.5.0 lacks this rule, so it holds from the first entry that this release cannot read.
  var checksOrder: Bool { self.parts != nil }

  /// Whether no command has used any of it.
  var isUnused: Bool {
    self.lastNumber == 0 && self.events.last == .start && self.unconfirmed.causes.isEmpty
  }

  /// How much of the backlog the pending side effects take.
  var effectLoad: Int { self.confirmedLoad + self.unconfirmed.effectLoad }

  static func load(of effect: [UInt8]) -> Int { 1 + effect.count >> 14 }

  mutating func apply(_ cause: Cause) {
    // After a restore a timer fires again, at another position and time.
    let source = cause.timer ?? Stamp(time: cause.time, number: cause.index.rawValue)
    var counts: [[UInt8]: UInt64] = [:]
    // It may then find another state, so the content counts, and not the position among the actions.
    func identity(of bytes: [UInt8], _ tag: UInt8) -> Stamp {
      guard self.confirmed != nil else { return Stamp(time: cause.time, number: self.lastNumber) }
      let content = [tag] + bytes
      counts[content, default: 0] += 1
      return Stamp(
        time: source.time, number: source.hashed(with: counts[content, default: 0], content))
    }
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
        let stamp = identity(of: bytes, 1)
        self.add(SideEffect(bytes: bytes, order: self.lastNumber), as: stamp)
      }
    }
  }

  mutating func add(_ timer: Timer, at due: Stamp) {
    if let id = timer.id, let replaced = self.timersByID.updateValue(due, forKey: Text(id)) {
      (self.timers[replaced], self.failingTimers[replaced]) = (nil, nil)
    }
    self.timers[due] = timer
  }

  mutating func add(_ effect: SideEffect, as stamp: Stamp) {
    _ = self.removeEffect(stamp)
    self.effects[stamp] = effect
    self.attempts[Stamp(time: effect.nextAttempt, number: effect.order)] = stamp
    self.confirmedLoad += Self.load(of: effect.bytes)
  }

  private mutating func removeEffect(_ stamp: Stamp) -> SideEffect? {
    guard let effect = self.effects.removeValue(forKey: stamp) else { return nil }
    self.attempts[Stamp(time: effect.nextAttempt, number: effect.order)] = nil
    self.confirmedLoad -= Self.load(of: effect.bytes)
    return effect
  }

  /// `nil` if the timer has fired, or was cancelled or replaced.
  func pendingTimer(_ due: Stamp) -> Timer? {
    self.timers[due].flatMap { self.unconfirmed.replaces($0) ? nil : $0 }
  }

  /// Removes and returns a timer whose entry follows this command, if it fires there.
  mutating func fire(_ due: Stamp, after last: LogIndex) -> Timer? {
    let last = max(last, self.unconfirmed.causes.last?.index ?? 0)
    let recent = self.foreseen.actions(through: last) ?? self.unconfirmed
    guard let timer = self.timers[due], !recent.replaces(timer),
      !self.checksOrder || due.time <= recent.earliestSuccessor ?? due.time
    else { return nil }
    return self.removeTimer(due)
  }

  @discardableResult
  mutating func removeTimer(_ due: Stamp) -> Timer? {
    guard let timer = self.timers.removeValue(forKey: due) else { return nil }
    if let id = timer.id { self.timersByID[Text(id)] = nil }
    if timer.failure != nil { self.failingTimers[due] = nil }
    return timer
  }

  /// Returns whether a timer with this time and ``Timer/origin`` was pending.
  mutating func removeTimer(origin: Stamp) -> Bool {
    let due = self.timers.elements(from: Stamp(time: origin.time, number: 0)).lazy
      .prefix { $0.key.time == origin.time }.first { $0.value.origin == origin.number }?.key
    return due.flatMap { self.removeTimer($0) } != nil
  }

  /// Notes why a timer is still pending.
  mutating func noteFailure(of due: Stamp, _ reason: String) {
    guard var timer = self.timers[due] else { return }
    timer.failure = TimerFailure(count: (timer.failure?.count ?? 0) + 1, reason: reason)
    (self.timers[due], self.failingTimers[due]) = (timer, ())
  }

  /// Notes that an attempt of a side effect begins.
  mutating func begin(_ stamp: Stamp) { self.effects[stamp]?.isBegun = true }

  /// Makes the next attempt of a side effect due; returns whether it is pending.
  mutating func retry(_ stamp: Stamp, at time: Timestamp) -> Bool {
    guard var effect = self.effects[stamp] else { return false }
    effect.nextAttempt = min(effect.nextAttempt, time)
    self.add(effect, as: stamp)
    return true
  }

  /// Removes a side effect, or postpones it after a failure; returns whether it was pending.
  mutating func apply(_ report: EffectReport, isInterruption: Bool = false, at time: Timestamp)
    -> Bool
  {
    guard !isInterruption || self.effects[report.effect]?.isBegun == true,
      var effect = self.removeEffect(report.effect)
    else { return false }
    guard let failure = report.failure else { return true }
    guard failure != EffectReport.handover || self.confirmed == nil else {
      if !effect.isBegun, effect.interruptions > 0 { effect.failures -= min(effect.failures, 1) }
      (effect.isBegun, effect.interruptions) = (false, 0)
      effect.nextAttempt = effect.failures == 0 ? .epoch : min(effect.nextAttempt, time)
      self.add(effect, as: report.effect)
      return true
    }
    // From a second to five minutes, and up to a quarter more, so that retries spread out. An attempt
    // that may end its server waits eight times as long each time, up to an hour.
    let pause =
      isInterruption
      ? min(1000 << (3 * Int(effect.interruptions)), 3_600_000)
      : min(1000 << Int(min(effect.failures, 9)), 300_000)
    effect.nextAttempt = time + .milliseconds(pause + pause * Int(effect.order % 64) / 256)
    (effect.failures, effect.lastFailure) = (min(effect.failures, .max - 1) + 1, failure)
    (effect.isBegun, effect.interruptions) = (
      false, isInterruption ? min(effect.interruptions + 1, 4) : 0
    )
    self.add(effect, as: report.effect)
    return true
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
    return timers + self.effects.map { .perform($0.value.bytes) }
      + self.events.events.map { .publish($0.bytes) }
      + self.unconfirmed.causes.flatMap { $0.actions ?? [] }
  }

  /// What tasks wait for.
  var progress:
    (
      event: EventPosition, timer: Stamp?, lastNumber: UInt64, effectCount: Int,
      confirmed: LogIndex?, isConfirmed: Bool
    )
  {
    (
      self.events.last, self.timers.first?.key, self.lastNumber, self.effects.count, self.confirmed,
      self.unconfirmed.causes.isEmpty
    )
  }

  /// The attempts of the side effects that have failed.
  var retries: SortedMap<Stamp, Stamp>.SubSequence {
    self.attempts.elements(from: Stamp(time: Timestamp(nanoseconds: 1), number: 0))
  }
}
