import Raft
import RaftCollections
import RaftCoordination

/// A side effect that has not been removed yet.
struct SideEffect: Sendable {
  enum Phase: UInt8 {
    case tried
    /// It has no completion, and waits for an operator.
    case givenUp
    /// The timer of its completion has yet to fire.
    case completing
  }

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
  var options: EffectOptions?
  var phase = Phase.tried

  /// The pause after its next failure, and up to a quarter more, so that retries spread out.
  ///
  /// An attempt that may end its server waits eight times as long each time, up to an hour.
  func pause(isInterruption: Bool) -> Duration {
    let policy = self.options ?? EffectOptions()
    let grown = UInt128(policy.pause / 1_000_000) << min(self.failures, 63)
    let pause =
      isInterruption
      ? min(1000 << (3 * Int(self.interruptions)), 3_600_000)
      : Int(min(grown, UInt128(policy.pauseMax / 1_000_000)))
    return .milliseconds(pause + pause * Int(self.order % 64) / 256)
  }
}

/// The side effects of a state, with their indexes.
struct PendingEffects: Sendable {
  /// What has yet to be logged: the last effect that was given up, how many were, and how many of those were dropped.
  typealias Losses = (stamp: Stamp, failure: String, count: Int, droppedCount: Int)

  /// Older ones of those that were given up are dropped.
  static let givenUpMax = 1000

  private(set) var effects = SortedMap<Stamp, SideEffect>()
  private(set) var attempts = SortedMap<Stamp, Stamp>()
  private(set) var byName = SortedMap<Text, Stamp>()
  /// All effects, in the order in which they were asked for.
  private(set) var byOrder = SortedMap<UInt64, Stamp>()
  /// By their order.
  private(set) var givenUp = SortedMap<UInt64, Stamp>()
  /// How many effects of each queue are still tried.
  private(set) var queues = SortedMap<Text, Int>()
  private(set) var load = 0
  /// How many of those that are still tried have failed before.
  private(set) var retryCount: Int = 0
  // The following is not replicated.
  private(set) var byteCount = 0
  private(set) var changeCount = 0
  /// The effects that have changed since the leader's ``Attempts`` last looked; `nil` if none follow them.
  var changed: [Stamp]?
  var losses: Losses?

  subscript(stamp: Stamp) -> SideEffect? {
    get { self.effects[stamp] }
    set {
      if let former = self.effects[stamp] { self.index(former, as: stamp, isAdded: false) }
      if let newValue { self.index(newValue, as: stamp, isAdded: true) }
      self.effects[stamp] = newValue
      self.changeCount &+= 1
      self.changed?.append(stamp)
    }
  }

  /// Notes that an attempt begins.
  mutating func begin(_ stamp: Stamp) {
    if self.effects[stamp]?.phase == .tried { self.effects[stamp]?.isBegun = true }
  }

  private mutating func index(_ effect: SideEffect, as stamp: Stamp, isAdded: Bool) {
    let (value, sign) = (isAdded ? stamp : nil, isAdded ? 1 : -1)
    self.byteCount += sign * (64 + effect.bytes.count + (effect.options?.completion?.count ?? 0))
    self.byOrder[effect.order] = value
    if let name = effect.options?.name { self.byName[Text(name)] = value }
    if effect.phase == .givenUp { self.givenUp[effect.order] = value }
    guard effect.phase == .tried else { return }
    self.attempts[Stamp(time: effect.nextAttempt, number: effect.order)] = value
    if effect.nextAttempt > .epoch { self.retryCount += sign }
    self.load += sign * ApplicationState.load(of: effect.bytes, effect.options)
    guard let queue = effect.options?.queue.map(Text.init) else { return }
    let count = (self.queues[queue] ?? 0) + sign
    self.queues[queue] = count > 0 ? count : nil
  }
}

extension PendingEffects {
  /// The effects in the order in which they were asked for; each is looked up only when it is reached.
  var oldestFirst: some Sequence<(stamp: Stamp, effect: SideEffect)> {
    self.byOrder.values.compactMap { stamp in self.effects[stamp].map { (stamp, $0) } }
  }
}

extension ApplicationState {
  mutating func cancelEffect(named name: String) {
    if let due = self.timersByID[Text(Action.timerID(ofEffect: name))] { self.removeTimer(due) }
    if let stamp = self.pending.byName[Text(name)] { self.pending[stamp] = nil }
  }

  /// Makes the next attempt of a side effect due, also if it was given up; returns whether there is one.
  mutating func retry(_ stamp: Stamp, at time: Timestamp) -> Bool {
    guard var effect = self.effects[stamp], effect.phase != .completing else { return false }
    (effect.nextAttempt, effect.phase) = (min(effect.nextAttempt, time), .tried)
    self.pending[stamp] = effect
    return true
  }

  /// Ends a side effect, or postpones it after a failure; returns whether the report has counted.
  mutating func apply(_ report: EffectReport, isInterruption: Bool = false, at time: Timestamp)
    -> Bool
  {
    guard var effect = self.effects[report.effect], !isInterruption || effect.isBegun,
      effect.phase == .tried || effect.phase == .givenUp && report.failure == nil
    else { return false }
    guard let failure = report.failure else {
      self.end(effect, as: report.effect, failure: nil, at: time)
      return true
    }
    guard failure != EffectReport.handover || report.verdict != nil || self.confirmed == nil else {
      if !effect.isBegun, effect.interruptions > 0 { effect.failures -= min(effect.failures, 1) }
      (effect.isBegun, effect.interruptions) = (false, 0)
      effect.nextAttempt = effect.failures == 0 ? .epoch : min(effect.nextAttempt, time)
      self.pending[report.effect] = effect
      return true
    }
    let verdict = report.verdict
    if verdict != .removal, verdict?.attempt ?? .max > effect.failures {
      let chosen = verdict.flatMap { $0.pause > 0 ? Duration.nanoseconds($0.pause) : nil }
      effect.nextAttempt = time + (chosen ?? effect.pause(isInterruption: isInterruption))
      (effect.failures, effect.lastFailure) = (min(effect.failures, .max - 2) + 1, failure)
      (effect.isBegun, effect.interruptions) = (
        false, isInterruption ? min(effect.interruptions + 1, 4) : 0
      )
    } else if verdict?.givesUp != true {
      return false
    }
    // An attempt that was interrupted may not even have begun, so only a series of them ends an effect.
    let isLast =
      effect.failures >= effect.options?.attemptsMax ?? .max
      && (!isInterruption || effect.interruptions == 4)
    if isLast || verdict?.givesUp == true {
      self.end(effect, as: report.effect, failure: failure, at: time)
    } else {
      self.pending[report.effect] = effect
    }
    return true
  }

  /// Sets the timer of its completion; without one, it is removed, or kept for an operator if it has failed.
  mutating func end(_ effect: SideEffect, as stamp: Stamp, failure: String?, at time: Timestamp) {
    var effect = effect
    (effect.isBegun, effect.lastFailure) = (false, failure ?? effect.lastFailure)
    if let failure {
      let former = self.pending.losses
      self.pending.losses = (stamp, failure, (former?.count ?? 0) + 1, former?.droppedCount ?? 0)
    }
    guard let command = effect.options?.completion else {
      effect.phase = .givenUp
      self.pending[stamp] = failure == nil ? nil : effect
      if self.pending.givenUp.count > PendingEffects.givenUpMax,
        let oldest = self.pending.givenUp.first
      {
        self.pending[oldest.value] = nil
        self.pending.losses?.droppedCount += 1
      }
      return
    }
    effect.phase = .completing
    self.pending[stamp] = effect
    let outcome = EffectOutcome(
      attemptCount: Int(effect.failures) + (failure == nil ? 1 : 0), failure: failure)
    let timer = Timer(
      id: effect.options?.name.map(Action.timerID(ofEffect:)), command: command,
      origin: stamp.number,
      role: .completing(stamp, outcome))
    // A new number would contradict a confirmation that is on its way.
    self.add(timer, at: Stamp(time: time, number: effect.order))
  }
}
