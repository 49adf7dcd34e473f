import Raft
import RaftCollections
import RaftConcurrency

/// Schedules the attempts of side effects for one leadership.
///
/// A receiver that hangs must not take all of the handler's `concurrency` slots, and so stall the
/// effects for other receivers. Queues therefore take turns, round-robin. Effects without a queue
/// form two more queues: one for first attempts, and one for retries. A quarter of the slots is
/// reserved for queues that have no attempt running, and whose last attempt did not fail slowly. On
/// average, a scheduling step takes logarithmic time in the number of queues and effects.
///
/// A new leader must read all pending effects. It holds the lock of the state meanwhile, so no
/// entry can be applied. It therefore reads them in slices, oldest first, and starts attempts in
/// between. An effect that changes is read at once, unless its queue is ordered and it might
/// overtake an unread one.
///
/// Invariant: an effect gets no new attempt until the report of its last one is applied, or is
/// known to be unnecessary. This type is local to the leader, and is rebuilt from the replicated
/// state for each leadership.
struct Attempts: Sendable {
  /// Identifies a queue.
  enum Key: Hashable, Sendable {
    /// The first attempts and the retries of the effects that have no queue.
    case first, retries
    case named(String)
  }

  /// How an attempt has ended.
  enum Result: Equatable, Sendable {
    case success(value: [UInt8]?)
    case timeout, cancelled
    case failure(EffectFailure)
  }

  /// One call of the handler for one side effect.
  struct Attempt: Sendable {
    let stamp: Stamp
    /// The effect as it was when the attempt was planned.
    let effect: SideEffect
    let key: Key
    /// Whether the attempt has no claim to the reserved slots, because its queue is slow or busy.
    let isExtra: Bool
    let start: Timestamp
    /// Is fulfilled by whichever comes first: the handler's end, the timeout or a cancellation.
    let result = Promise<Result>()

    /// Whether the effect's queue has a concurrency of 1, and so runs its effects in order.
    fileprivate var isOrdered: Bool { self.effect.options?.concurrency == 1 }
    /// Whether the effect's last two attempts were interrupted, so that it may be crashing its
    /// server.
    ///
    /// Suspects run one at a time, so that the one that causes the crashes can be told from the
    /// others.
    fileprivate var isSuspect: Bool { self.effect.interruptions >= 2 }
  }

  /// The scheduling state of one queue.
  struct Queue {
    /// A unique number, which takes the place of the time in the queue's keys in ``members``.
    let number: Timestamp
    /// Whether the queue's last attempt timed out, or failed after more than a second.
    ///
    /// It is `nil` until this leader has seen a named queue's attempt end. Retries then count as
    /// slow.
    var isSlow: Bool?
    /// The number of the queue's effects that are waiting or have begun.
    var effectCount = 0
    /// The number of the queue's handlers that have not returned.
    ///
    /// An attempt in an ordered queue counts once more, until its report is applied.
    var holdCount = 0
    /// Whether the queue is in ``turns``.
    var hasTurn = false
    /// Whether the queue is in ``extraTurns``; it can be in ``turns`` at the same time.
    var hasExtraTurn = false
  }

  /// How many unread effects one update reads, in addition to those that have changed.
  static let sliceCount: Int = 1024
  /// The time between slices, which is long enough to leave the state's lock free most of the time.
  private static let sliceInterval: Duration = .milliseconds(5)

  /// The maximum number of attempts that run at once.
  let concurrency: Int
  /// The attempts that have begun, and whose reports are not applied yet.
  private(set) var begun: [Stamp: Attempt] = [:]
  /// The reports that wait to be appended to the log.
  var reports: [EffectReport] = []
  /// Whether a batch of reports is being appended.
  var isReporting = false
  /// The effects that appear to need an ``ApplicationState/dismissal(of:)``.
  ///
  /// They wait here until the leadership is confirmed, because the state may be out of date before
  /// that.
  private var doomed: [Stamp] = []
  /// The effects that were added to ``doomed``, until their reports are applied or prove
  /// unnecessary.
  private var dismissed: Set<Stamp> = []
  private(set) var queues: [Key: Queue] = [:]
  /// The queue of each effect that has not begun, and the key that it has or would have in
  /// ``pausing``.
  private var waiting: [Stamp: (key: Key, due: Stamp)] = [:]
  /// The effects that wait for their retry delay to end, ordered by that end.
  private var pausing = SortedMap<Stamp, Stamp>()
  /// The effects that are due, ordered by queue and then by sequence number.
  ///
  /// The effects of an ordered queue are listed during their retry delays too, so that they block
  /// later ones.
  private var members = SortedMap<Stamp, Stamp>()
  /// The queues that may have an effect to start, in round-robin order.
  private var turns = Deque<Key>()
  /// The queues that wait for a slot that is not reserved.
  private var extraTurns = Deque<Key>()
  /// The queues with a suspect that waits for the running suspect to end.
  private var suspended: [Key] = []
  /// The queues that a ``Drain`` or a pause has held back; they get another turn at the next `begin`.
  private var held: [Key] = []
  /// The time of the last update.
  private var now: Timestamp = .epoch
  /// The effects that were passed to ``finish(_:)``, which the next update must read again.
  private var finished: [Stamp] = []
  /// The numbers of running attempts: all of them, the extra ones and the suspects.
  private var running = (all: 0, extras: 0, suspects: 0)
  /// The last number that was reserved for a queue.
  private var lastQueue: UInt64 = 0
  /// The number of attempts that have begun from the queue `first`.
  private var firstCount: Int = 0
  /// Whether any effect with a queue has been seen; until then, first attempts may use all slots.
  private var hasSeenQueue = false
  /// The sequence number of the first unread effect, and when its slice is due; `nil` if all are
  /// read.
  private var unread: (order: UInt64, due: Timestamp)?

  init(concurrency: Int) { self.concurrency = concurrency }

  /// When the next update is due, because a retry delay ends or effects are unread.
  var next: Timestamp? {
    var next: Timestamp? = self.pausing.first?.key.time
    next.lower(to: self.unread?.due)
    return next
  }

  /// What the attempts are doing, for the ``AttemptGate``.
  var activity: AttemptGate.Activity {
    self.begun.isEmpty ? .none : self.running.all > 0 ? .running : .reporting
  }

  /// Returns whether a queue has an effect that is due, but has not begun.
  func hasWaiting(in key: Key) -> Bool {
    guard let queue = self.queues[key] else { return false }
    let members = self.members.elements(from: Stamp(time: queue.number, number: 0))
    guard let (position, stamp) = members.first, position.time == queue.number else { return false }
    // The first effect of an ordered queue is in `members` even during its retry delay.
    return self.waiting[stamp].map { self.pausing[$0.due] == nil } ?? false
  }

  // MARK: Following the state

  /// Reads the changed effects and the next slice of unread ones, and ends elapsed retry delays.
  ///
  /// - Parameter changed: The effects that have changed since the last update; `nil` to read all
  ///   effects again.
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

  /// Returns the next slice of unread effects, oldest first, and marks them as read.
  private mutating func takeSlice(of state: ApplicationState, at now: Timestamp) -> [Stamp] {
    guard let unread else { return [] }
    let rest = state.pending.byOrder.elements(from: unread.order)
    let slice = rest.prefix(Self.sliceCount)
    self.unread = rest[slice.endIndex...].first.map {
      (order: $0.key, due: now + Self.sliceInterval)
    }
    return slice.map(\.value)
  }

  /// Files one effect according to its current state: as due, delayed, doomed, or not at all.
  private mutating func update(_ stamp: Stamp, in state: ApplicationState, at now: Timestamp) {
    let effect = state.effects[stamp]
    let former = self.waiting[stamp]?.key
    self.remove(stamp)
    // Settle the former queue last, so that it is not forgotten while the effect is being refiled.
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
    self.queues[key] = queue
    self.waiting[stamp] = (key, due)
    if due.time > now { self.pausing[due] = stamp }
    if due.time <= now || effect.options?.concurrency == 1 {
      self.members[Stamp(time: queue.number, number: effect.order)] = stamp
    }
    self.settle(key)
  }

  /// Removes an effect from the waiting ones, if it is among them.
  private mutating func remove(_ stamp: Stamp) {
    guard let (key, due) = self.waiting.removeValue(forKey: stamp), let queue = self.queues[key]
    else { return }
    self.pausing[due] = nil
    self.members[Stamp(time: queue.number, number: due.number)] = nil
    self.queues[key]?.effectCount -= 1
  }

  /// Gives a queue a turn after it has changed, unless it has one; an empty queue is removed in its
  /// turn.
  private mutating func settle(_ key: Key) {
    guard self.queues[key]?.hasTurn == false else { return }
    self.queues[key]?.hasTurn = true
    self.turns.append(key)
  }

  // MARK: Beginning and ending

  /// Begins attempts until the slots or the due effects run out, and returns them.
  ///
  /// Call it after an update with the same state.
  ///
  /// - Parameter closed: The queues that must not begin an attempt.
  mutating func begin(in state: ApplicationState, except closed: Set<Key> = []) -> [Attempt] {
    for key in exchange(&self.held, with: []) { self.settle(key) }
    var attempts: [Attempt] = []
    let kept = self.concurrency / 4
    // Stop when reports pile up, since the log is evidently not accepting them fast enough.
    while self.running.all < self.concurrency, self.reports.count < 256 {
      let hasRoom = self.running.all < self.concurrency - kept || self.running.extras < kept
      let extra = hasRoom ? self.extraTurns.popFirst() : nil
      guard let key = extra ?? self.turns.popFirst(), var queue = self.queues[key] else { break }
      if extra == nil { queue.hasTurn = false } else { queue.hasExtraTurn = false }
      let isEmpty = queue.effectCount + queue.holdCount == 0
      self.queues[key] = isEmpty && !queue.hasTurn && !queue.hasExtraTurn ? nil : queue
      guard let (stamp, effect) = self.head(of: key, queue, in: state) else { continue }
      guard !closed.contains(key), !state.holds.includes(effect) else {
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

  /// Returns the next effect of a queue that can begin now, if there is one.
  private mutating func head(of key: Key, _ queue: Queue, in state: ApplicationState)
    -> (Stamp, SideEffect)?
  {
    var rest = self.members.elements(from: Stamp(time: queue.number, number: 0))
    // Every fourth first attempt takes the newest effect instead of the oldest. Effects without a
    // queue have no other way to get past a backlog for a receiver that hangs.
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

  /// Adds `change` to the counts of running attempts that include this one.
  private mutating func count(_ attempt: Attempt, _ change: Int) {
    self.running.all += change
    if attempt.isExtra { self.running.extras += change }
    if attempt.isSuspect { self.running.suspects += change }
  }

  /// Frees the slot of an attempt that is over, although its handler may still run after a timeout.
  mutating func end(_ attempt: Attempt, after duration: Duration = .zero) {
    self.count(attempt, -1)
    if case .named = attempt.key, let result = attempt.result.current, result != .cancelled {
      let hasFailed: Bool = if case .failure = result { true } else { false }
      self.queues[attempt.key]?.isSlow = result == .timeout || hasFailed && duration > .seconds(1)
    }
    if attempt.isSuspect { for key in exchange(&self.suspended, with: []) { self.settle(key) } }
  }

  /// Notes that the attempt's handler has returned, or will never be called.
  mutating func release(_ attempt: Attempt) {
    self.queues[attempt.key]?.holdCount -= 1
    self.settle(attempt.key)
  }

  /// Notes that the effect's report is applied or unnecessary, so that it can be scheduled again.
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

  /// Queues the reports for the effects that must end without an attempt.
  ///
  /// Call it only with a state that includes all entries of earlier leaders.
  mutating func dismiss(in state: ApplicationState) {
    for stamp in exchange(&self.doomed, with: []) {
      if let report = state.dismissal(of: stamp) {
        self.reports.append(report)
      } else {
        self.finish(stamp)
      }
    }
  }

  /// Removes and returns the next batch of reports; it is empty while another batch is being
  /// appended.
  ///
  /// Each KiB of a handler's value counts as a further report towards `countMax`.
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

  /// Returns the reports that this leader sends to its successor, for its unfinished attempts.
  ///
  /// - Parameter isPlanned: Whether the leadership ends on purpose. No attempt can then have caused
  ///   that, so attempts without an outcome are reported as handed over, and do not count as
  ///   failures.
  func lastReports(isPlanned: Bool) -> [EffectReport] {
    self.begun.filter { !$0.value.effect.isBegun }.keys.sorted().compactMap { stamp in
      self.reports.last { $0.effect == stamp }
        ?? (isPlanned ? EffectReport(stamp, failure: EffectReport.handover) : nil)
    }
  }
}
