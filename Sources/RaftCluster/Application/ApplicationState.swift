package import Raft
import RaftCollections
import RaftCoordination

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
/// events that they keep.
package struct ApplicationState: Sendable {
  struct Timer {
    let id: String?
    let command: [UInt8]
  }

  struct SideEffect {
    let bytes: [UInt8]
    var failures: UInt32 = 0
    var lastFailure = ""
    var nextAttempt = Timestamp.epoch
  }

  /// The number of the last timer or side effect.
  var lastNumber: UInt64 = 0
  /// By the time at which they are due, then in the order in which they were set.
  private(set) var timers = SortedMap<Stamp, Timer>()
  private var timersByID = SortedMap<Text, Stamp>()
  /// By the time at which they were asked for.
  private(set) var effects = SortedMap<Stamp, SideEffect>()
  /// The same, by the time of their next attempt; first attempts come first.
  private(set) var attempts = SortedMap<Stamp, Stamp>()
  var events = EventBuffer()

  /// Whether no command has used any of it.
  var isUnused: Bool { self.lastNumber == 0 && self.events.last == .start }

  mutating func apply(_ action: Action, at time: Timestamp) {
    switch action {
    case .schedule(let command, let due, let id):
      self.lastNumber += 1
      self.add(Timer(id: id, command: command), at: Stamp(time: due, number: self.lastNumber))
    case .cancel(let id):
      if let due = self.timersByID.removeValue(forKey: Text(id)) { self.timers[due] = nil }
    case .publish(let bytes): self.events.append(bytes, at: time)
    case .perform(let bytes):
      self.lastNumber += 1
      self.add(SideEffect(bytes: bytes), as: Stamp(time: time, number: self.lastNumber))
    }
  }

  mutating func add(_ timer: Timer, at due: Stamp) {
    if let id = timer.id, let replaced = self.timersByID.updateValue(due, forKey: Text(id)) {
      self.timers[replaced] = nil
    }
    self.timers[due] = timer
  }

  mutating func add(_ effect: SideEffect, as stamp: Stamp) {
    self.effects[stamp] = effect
    self.attempts[Stamp(time: effect.nextAttempt, number: stamp.number)] = stamp
  }

  /// Removes a timer and returns it; `nil` if it has fired, or was cancelled or replaced.
  mutating func removeTimer(_ due: Stamp) -> Timer? {
    guard let timer = self.timers.removeValue(forKey: due) else { return nil }
    if let id = timer.id { self.timersByID[Text(id)] = nil }
    return timer
  }

  /// Removes a side effect, or postpones it after a failure; returns whether it was pending.
  mutating func apply(_ report: EffectReport, at time: Timestamp) -> Bool {
    guard var effect = self.effects.removeValue(forKey: report.effect) else { return false }
    self.attempts[Stamp(time: effect.nextAttempt, number: report.effect.number)] = nil
    guard let failure = report.failure else { return true }
    // From a second to five minutes, and up to a quarter more, so that retries spread out.
    let pause = min(1000 << Int(min(effect.failures, 9)), 300_000)
    let spread = pause * Int(report.effect.number % 64) / 256
    effect.nextAttempt = time + .milliseconds(pause + spread)
    (effect.failures, effect.lastFailure) = (min(effect.failures, .max - 1) + 1, failure)
    self.add(effect, as: report.effect)
    return true
  }
}
