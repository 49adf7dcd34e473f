import Raft
import RaftCollections
import RaftConcurrency

/// Decides which side effects a leadership attempts next.
///
/// Queues take turns. The first attempts and the retries of effects without a queue are two queues as well. A
/// quarter of the room is kept for queues that have no attempt running and whose last one did not fail slowly,
/// so silent ones cannot take it all. On average, a step takes logarithmic time in the number of queues and effects.
///
/// A new leader must learn of all pending effects, and holds the lock of the state while it does, so no entry can be
/// applied meanwhile. It therefore reads them in slices, the oldest first, and begins attempts in between. An effect
/// that changes is known at once, unless it keeps the order of its queue and might overtake one that is unread.
struct Attempts: Sendable {
  enum Key: Hashable, Sendable {
    case first, retries
    case named(String)
  }

  /// How an attempt has ended.
  enum Result: Equatable, Sendable {
    case success(value: [UInt8]?)
    case timeout, cancelled
    case failure(EffectFailure)
  }

  struct Attempt: Sendable {
    let stamp: Stamp
    let effect: SideEffect
    let key: Key
    /// Whether it may use only the room that is not kept.
    let isExtra: Bool
    let start: Timestamp
    let result = Promise<Result>()

    fileprivate var isOrdered: Bool { self.effect.options?.concurrency == 1 }
    /// Those that were interrupted twice run one at a time, so that the one which ends its server stands alone.
    fileprivate var isSuspect: Bool { self.effect.interruptions >= 2 }
  }

  struct Queue {
    /// Stands in place of the time in the keys of ``members``.
    let number: Timestamp
    /// Whether its last attempt took long to fail; before this leader has made one, each retry counts as slow.
    var isSlow: Bool?
    /// Its effects that wait or are begun.
    var effectCount = 0
    /// Its handlers that have not returned; an attempt that keeps the order also holds it until its report.
    var holdCount = 0
    var hasTurn = false
    /// Whether it waits in ``extraTurns``; it can have a turn meanwhile.
    var hasExtraTurn = false
  }

  /// How many effects one update reads, beside those that have changed.
  static let sliceCount: Int = 1024
  /// A slice takes a small part of this time, which leaves the lock of the state to others.
  private static let sliceInterval: Duration = .milliseconds(5)

  let concurrency: Int
  /// The attempts that have begun, and whose outcome is not in the state yet.
  private(set) var begun: [Stamp: Attempt] = [:]
  var reports: [EffectReport] = []
  var isReporting = false
  /// The effects that seem to need a ``ApplicationState/dismissal(of:)``, which only a confirmed leader may report.
  private var doomed: [Stamp] = []
  /// Those effects, until the state has their outcome.
  private var dismissed: Set<Stamp> = []
  private(set) var queues: [Key: Queue] = [:]
  /// The effects that are not begun: their queues, and their keys in ``pausing``.
  private var waiting: [Stamp: (key: Key, due: Stamp)] = [:]
  private var pausing = SortedMap<Stamp, Stamp>()
  /// By queue and order: the effects that are due, and those that keep their order meanwhile.
  private var members = SortedMap<Stamp, Stamp>()
  /// The queues that may have an effect to begin, and those of them that wait for more room or for a suspect.
  private var (turns, extraTurns, suspended) = (Deque<Key>(), Deque<Key>(), [Key]())
  /// The queues that have lost their turn to a ``Drain``.
  private var held: [Key] = []
  /// The time of the last update.
  private var now: Timestamp = .epoch
  /// The effects whose attempts have ended since the state was last read.
  private var finished: [Stamp] = []
  private var running = (all: 0, extras: 0, suspects: 0)
  private var (lastQueue, firstCount): (UInt64, Int) = (0, 0)
  /// Until then, first attempts may take all the room.
  private var hasSeenQueue = false
  /// The order of the first effect that is not read yet, and when its slice is due; `nil` once all are read.
  private var unread: (order: UInt64, due: Timestamp)?

  init(concurrency: Int) { self.concurrency = concurrency }

  /// When the next update is due, because a pause ends or effects are unread.
  var next: Timestamp? {
    var next: Timestamp? = self.pausing.first?.key.time
    next.lower(to: self.unread?.due)
    return next
  }

  var activity: AttemptGate.Activity {
    self.begun.isEmpty ? .none : self.running.all > 0 ? .running : .reporting
  }

  /// Whether a queue has an effect that is due.
  func hasWaiting(in key: Key) -> Bool {
    guard let queue = self.queues[key] else { return false }
    let members = self.members.elements(from: Stamp(time: queue.number, number: 0))
    guard let (position, stamp) = members.first, position.time == queue.number else { return false }
    // The head of an ordered queue is a member during its pause too.
    return self.waiting[stamp].map { self.pausing[$0.due] == nil } ?? false
  }

  // MARK: Following the state

  /// Takes note of these effects, and of the next slice of the unread ones; after `nil`, all count as unread.
  mutating func update(_ changed: [Stamp]?, in state: ApplicationState, at now: Timestamp) {
    self.now = now
    if changed == nil { self.unread = (order: 0, due: now) }
    if !state.pending.queues.isEmpty { self.hasSeenQueue = true }
    let known: [Stamp] = changed ?? Array(self.waiting.keys) + self.begun.keys
    let slice: [Stamp] = self.takeSlice(of: state, at: now)
    for stamp in exchange(&self.finished, with: []) + known + slice {
      self.update(stamp, in: state, at: now)
    }
    while let (due, stamp) = self.pausing.first, due.time <= now {
      self.update(stamp, in: state, at: now)
    }
  }

  /// Returns the oldest unread effects, which count as read from now on.
  private mutating func takeSlice(of state: ApplicationState, at now: Timestamp) -> [Stamp] {
    guard let unread else { return [] }
    let rest = state.pending.byOrder.elements(from: unread.order)
    let slice = rest.prefix(Self.sliceCount)
    self.unread = rest[slice.endIndex...].first.map {
      (order: $0.key, due: now + Self.sliceInterval)
    }
    return slice.map(\.value)
  }

  private mutating func update(_ stamp: Stamp, in state: ApplicationState, at now: Timestamp) {
    let (effect, former) = (state.effects[stamp], self.waiting[stamp]?.key)
    self.remove(stamp)
    // Afterwards, so that a queue is not forgotten for a moment.
    defer { if let former { self.settle(former) } }
    if let attempt = self.begun[stamp] {
      if effect == nil, attempt.effect.options?.name != nil { attempt.result.fulfill(.cancelled) }
      return
    }
    guard !self.dismissed.contains(stamp) else { return }
    guard state.dismissal(of: stamp) == nil else {
      self.dismissed.insert(stamp)
      self.doomed.append(stamp)
      return
    }
    guard let effect, effect.phase == .tried else { return }
    if let unread, effect.order >= unread.order, effect.options?.concurrency == 1 { return }
    let key = effect.options?.queue.map(Key.named) ?? (effect.failures == 0 ? .first : .retries)
    let due = Stamp(time: effect.nextAttempt, number: effect.order)
    self.lastQueue += 1
    var queue = self.queues[key] ?? Queue(number: Timestamp(nanoseconds: self.lastQueue))
    queue.effectCount += 1
    (self.queues[key], self.waiting[stamp]) = (queue, (key, due))
    if due.time > now { self.pausing[due] = stamp }
    if due.time <= now || effect.options?.concurrency == 1 {
      self.members[Stamp(time: queue.number, number: effect.order)] = stamp
    }
    self.settle(key)
  }

  private mutating func remove(_ stamp: Stamp) {
    guard let (key, due) = self.waiting.removeValue(forKey: stamp), let queue = self.queues[key]
    else { return }
    (self.pausing[due], self.members[Stamp(time: queue.number, number: due.number)]) = (nil, nil)
    self.queues[key]?.effectCount -= 1
  }

  /// Gives a queue that has changed a turn, in which it is forgotten if it is empty.
  private mutating func settle(_ key: Key) {
    guard self.queues[key]?.hasTurn == false else { return }
    self.queues[key]?.hasTurn = true
    self.turns.append(key)
  }

  // MARK: Beginning and ending

  /// Begins as many attempts as there is room for; call it after an update with the same state.
  ///
  /// - Parameter closed: The queues that begin none.
  mutating func begin(in state: ApplicationState, except closed: Set<Key> = []) -> [Attempt] {
    for key in exchange(&self.held, with: []) { self.settle(key) }
    var attempts: [Attempt] = []
    let kept = self.concurrency / 4
    // While reports cannot enter the log, few further effects begin.
    while self.running.all < self.concurrency, self.reports.count < 256 {
      let hasRoom = self.running.all < self.concurrency - kept || self.running.extras < kept
      let extra = hasRoom ? self.extraTurns.popFirst() : nil
      guard let key = extra ?? self.turns.popFirst(), var queue = self.queues[key] else { break }
      if extra == nil { queue.hasTurn = false } else { queue.hasExtraTurn = false }
      let isEmpty = queue.effectCount + queue.holdCount == 0
      self.queues[key] = isEmpty && !queue.hasTurn && !queue.hasExtraTurn ? nil : queue
      guard let (stamp, effect) = self.head(of: key, queue, in: state) else { continue }
      guard !closed.contains(key) else {
        self.held.append(key)
        continue
      }
      let isExtra =
        (queue.isSlow ?? (effect.failures > 0))
        || queue.holdCount > 0 && (key != .first || self.hasSeenQueue)
      guard hasRoom || !isExtra else {
        if !queue.hasExtraTurn { self.extraTurns.append(key) }
        self.queues[key]?.hasExtraTurn = true
        continue
      }
      let attempt = Attempt(
        stamp: stamp, effect: effect, key: key, isExtra: isExtra, start: self.now)
      self.remove(stamp)
      self.begun[stamp] = attempt
      self.count(attempt, 1)
      self.queues[key]?.effectCount += 1
      self.queues[key]?.holdCount += attempt.isOrdered ? 2 : 1
      if key == .first { self.firstCount += 1 }
      self.settle(key)
      attempts.append(attempt)
    }
    return attempts
  }

  /// The effect of a queue that can begin.
  private mutating func head(of key: Key, _ queue: Queue, in state: ApplicationState)
    -> (Stamp, SideEffect)?
  {
    var rest = self.members.elements(from: Stamp(time: queue.number, number: 0))
    // Without queues, nothing else lets an effect pass those that are meant for a silent receiver.
    if key == .first, self.firstCount % 4 == 3, self.concurrency >= 4 {
      let end = self.members.elements(from: Stamp(time: queue.number, number: .max)).startIndex
      rest = self.members[rest.startIndex..<end].suffix(1)
    }
    for (position, stamp) in rest {
      guard position.time == queue.number, let effect = state.effects[stamp],
        self.pausing[Stamp(time: effect.nextAttempt, number: effect.order)] == nil,
        queue.holdCount < effect.options?.concurrency ?? .max
      else { return nil }
      guard effect.interruptions >= 2, self.running.suspects > 0 else { return (stamp, effect) }
      if self.suspended.last != key { self.suspended.append(key) }
      if effect.options?.concurrency == 1 { return nil }
    }
    return nil
  }

  private mutating func count(_ attempt: Attempt, _ change: Int) {
    self.running.all += change
    if attempt.isExtra { self.running.extras += change }
    if attempt.isSuspect { self.running.suspects += change }
  }

  /// Notes that an attempt is over, although its handler may still run after a timeout.
  mutating func end(_ attempt: Attempt, after duration: Duration = .zero) {
    self.count(attempt, -1)
    if case .named = attempt.key, let result = attempt.result.current, result != .cancelled {
      let hasFailed: Bool = if case .failure = result { true } else { false }
      self.queues[attempt.key]?.isSlow = result == .timeout || hasFailed && duration > .seconds(1)
    }
    if attempt.isSuspect { for key in exchange(&self.suspended, with: []) { self.settle(key) } }
  }

  /// Notes that its handler has returned, or will not be called.
  mutating func release(_ attempt: Attempt) {
    self.queues[attempt.key]?.holdCount -= 1
    self.settle(attempt.key)
  }

  /// Notes that the state has the outcome of the effect's attempt, or needs none.
  mutating func finish(_ stamp: Stamp) {
    if self.dismissed.remove(stamp) != nil { self.finished.append(stamp) }
    guard let attempt = self.begun.removeValue(forKey: stamp) else { return }
    self.finished.append(stamp)
    self.queues[attempt.key]?.effectCount -= 1
    if attempt.isOrdered { self.release(attempt) } else { self.settle(attempt.key) }
  }

  // MARK: Reporting

  /// Whether some effects wait for ``dismiss(in:)``.
  var hasDoomed: Bool { !self.doomed.isEmpty }

  /// Reports the effects that end without an attempt; call it with a state that has all entries of earlier leaders.
  mutating func dismiss(in state: ApplicationState) -> [EffectReport] {
    var reports: [EffectReport] = []
    for stamp in exchange(&self.doomed, with: []) {
      if let report = state.dismissal(of: stamp) {
        reports.append(report)
      } else {
        self.finish(stamp)
      }
    }
    self.reports += reports
    return reports
  }

  /// Takes the next reports, unless others are on their way; each KiB of a value counts as a further report.
  mutating func takeReports(atMost countMax: Int) -> [EffectReport] {
    guard !self.isReporting else { return [] }
    var weight: Int = 0
    let fitting: Int = self.reports.prefix { report in
      weight += 1 + (report.value?.count ?? 0) / 1024
      return weight <= countMax
    }.count
    let reports: [EffectReport] = Array(self.reports.prefix(max(fitting, 1)))
    self.reports.removeFirst(reports.count)
    self.isReporting = !reports.isEmpty
    return reports
  }

  /// What the next leader should know of this one's attempts.
  ///
  /// - Parameter isPlanned: Whether the leadership was given up, so that no attempt can have ended it.
  func lastReports(isPlanned: Bool) -> [EffectReport] {
    self.begun.filter { !$0.value.effect.isBegun }.keys.sorted().compactMap { stamp in
      self.reports.last { $0.effect == stamp }
        ?? (isPlanned ? EffectReport(stamp, failure: EffectReport.handover) : nil)
    }
  }
}
