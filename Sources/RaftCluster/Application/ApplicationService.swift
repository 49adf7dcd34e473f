package import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// Holds the ``ApplicationState`` of a replica, and wakes the tasks that wait for it to change.
///
/// The state has its own lock, so that these tasks neither wait for the machine nor open its database.
package final class ApplicationService: Sendable {
  /// Who waits for a change.
  enum Waiter: Int, CaseIterable {
    case subscribers, pausedSubscribers, timerTask, effectTask, readers
  }

  private struct State {
    var replicated = ApplicationState()
    /// For each waiter; a promise is taken when it is kept.
    var signals: [Promise<Void>?] = Waiter.allCases.map { _ in nil }
    var leadership: LeaderID?
    /// The task that confirms actions and fires timers; it exists only on a leader that has some.
    var timerTask: Task<Void, Never>?
    var isPerforming = false
    var closed: String?
    /// Why subscribers get no events for now, not even those that are kept.
    var suspended: String?
    var name: String?
    /// When the first timer is due that the log has set since the leader chose the next ones.
    var earliestNewTimer: Timestamp?
    /// The memory of the events since the pauses of subscribers were last ended.
    var newEventBytes: Int = 0
  }

  /// About how much processor time it takes to wake a subscriber and to hand it a batch of events.
  private static let deliveryCost: Duration = .microseconds(10)

  /// Whether this task is performing a side effect.
  static let isInHandler = TaskLocal(wrappedValue: false)

  package let buffer: ActionBuffer
  let limits: ApplicationLimits
  let admission = Guarded(Admission())
  private let writeLog: LogThrottle.Destination
  /// This replica's number in the ``EventBudget`` of its host.
  private let budgetNumber: UInt64?
  /// Fires timers until ``nextRound()`` returns `nil`; set before the node runs.
  let fireTimers = GuardedClosure<@Sendable () -> Task<Void, Never>?>({ nil })
  /// The index of the last command that this replica has run.
  let lastCommand = Atomic<UInt64>(0)
  let recordSchedule = RecordSchedule()
  let writeGate = WriteGate()
  let attemptGate: AttemptGate
  let timerStopwatch = TimerStopwatch()
  let timerDelay = TimerDelay()
  /// Whether actions wait for a ``Confirmation``.
  let isConfirming = Atomic(false)
  /// Whether a task is logging the parts of a ``Confirmation``.
  let isLoggingParts = Atomic(false)
  /// Set when an operator removes one, for which others may wait.
  let hasRemovedTimer = Atomic(false)
  /// Whether the version of the machine was raised, so that confirmations begin once all members read them.
  let hasSeenRaise = Atomic(false)
  /// The version in force when this replica was last seen to be current.
  let currentVersion = Atomic(Int.max)
  /// The size of the replicated state, for the core, which must not wait for the lock.
  let byteCount = Atomic(0)
  private let canRollBack: Bool
  let mistakes: ApplicationMistakes
  private let state = Guarded(State())

  init<Machine, Application: RaftApplication>(
    _: Application.Type, for node: RaftNode<Machine>, limits: ApplicationLimits
  ) {
    self.buffer = ActionBuffer(
      for: Machine.self, isUnderTest: node.clock.executing != nil,
      reserveSize: node.disk.reserveSize)
    self.limits = limits
    self.writeLog = node.log
    self.budgetNumber = limits.eventBudget?.nextNumber()
    self.canRollBack = Machine.self is any ChangeMachine.Type
    self.mistakes = ApplicationMistakes(Application.self, self.buffer, log: node.log)
    self.attemptGate = AttemptGate(
      clock: node.clock, electionTimeout: node.configuration.electionTimeoutMax)
    self.state.withLock { $0.replicated.pending.backlogMax = limits.backlogMax }
    if let budgetNumber { limits.eventBudget?.add(self, as: budgetNumber) }
  }

  deinit {
    guard let budgetNumber else { return }
    self.limits.eventBudget?.remove(budgetNumber, releasing: self.read { $0.events.byteCount })
  }

  /// Logs a failure, unless the ``LogThrottle`` only counts it.
  ///
  /// - Parameter item: Names what has failed for good, if the line is its only record.
  func log(
    _ level: NodeLogger.Level, _ message: String, _ fields: [String: Any], item: String? = nil
  ) {
    guard let throttle = self.limits.logThrottle else {
      return self.writeLog(level, message, fields)
    }
    throttle.log(level, message, fields, of: self.name, item: item, to: self.writeLog)
  }

  /// The first thing that the application has done wrong since this replica has started.
  package var mistake: String? { self.mistakes.first }

  /// The name of the group, with which the IDs of its side effects begin.
  package var name: String? {
    get { self.state.withLock { $0.name } }
    set { self.state.withLock { $0.name = newValue } }
  }

  func read<Value: Sendable>(_ body: (ApplicationState) -> Value) -> Value {
    self.state.withLock { body($0.replicated) }
  }

  /// Whether the leader's record lacks an applied command, even one that has asked for nothing.
  func isRecordBehind(in state: ApplicationState) -> Bool {
    !state.unconfirmed.causes.isEmpty
      || state.confirmed?.rawValue ?? .max < self.lastCommand.load(ordering: .acquiring)
  }

  private func hasLeaderWork(in state: State) -> Bool {
    !state.replicated.timers.isEmpty || self.isRecordBehind(in: state.replicated)
  }

  /// Whether some actions wait for the leader to log them.
  package var hasUnconfirmedActions: Bool { self.read { !$0.unconfirmed.causes.isEmpty } }

  /// The time of the next timer, or of the next retry of a side effect if this server performs them.
  package func nextDue(after time: Timestamp) -> Timestamp? {
    self.state.withLock { state in
      let retries = state.replicated.attempts.elements(from: Stamp(time: time, number: .max))
      let retry = state.isPerforming ? retries.first?.key.time : nil
      let timer = state.replicated.timers.first { $0.value.failure == nil }
      return [timer?.key.time, retry].compactMap { $0 }.filter { $0 > time }.min()
    }
  }

  // MARK: Changes

  /// Changes the state, and publishes its size.
  private func measuring<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    self.state.withLock { state in
      let eventBytes: Int = state.replicated.events.byteCount
      let value: Value = body(&state)
      self.byteCount.store(state.replicated.byteCount, ordering: .relaxed)
      self.limits.eventBudget?.count(state.replicated.events.byteCount - eventBytes)
      return value
    }
  }

  /// Drops the oldest events until so many bytes are free, but none that is later than the time.
  ///
  /// - Returns: How many bytes it has freed, and the time of the oldest event that is left.
  func dropEvents(through time: Timestamp?, freeing bytes: Int) -> (freed: Int, oldest: Timestamp?)
  {
    self.measuring { state in
      let before: Int = state.replicated.events.byteCount
      state.replicated.events.trim(to: before - bytes, through: time)
      return (before - state.replicated.events.byteCount, state.replicated.events.oldestTime)
    }
  }

  /// Changes the state, and then wakes the waiters that the body names.
  private func change(_ body: (inout State) -> [Waiter]) {
    let signals = self.measuring { state in
      let signals = body(&state).compactMap { state.signals[$0.rawValue].take() }
      if state.leadership != nil, state.timerTask == nil, self.hasLeaderWork(in: state) {
        state.timerTask = self.fireTimers.current()
      }
      return signals
    }
    for signal in signals { signal.fulfill(()) }
    self.limits.eventBudget?.enforce()
  }

  /// Changes the replicated state, and wakes those for whom there is something new.
  private func changeReplicated(
    settingTimer due: Timestamp? = nil, _ body: (inout ApplicationState) -> Void
  ) {
    var losses: EffectLosses?
    defer { if let losses { self.log(losses) } }
    self.change { state in
      state.earliestNewTimer.lower(to: due)
      // Before the new events, so that a large one is not dropped at once.
      state.replicated.events.trim(to: self.limits.eventBytesMax)
      let (before, load) = (state.replicated.progress, state.replicated.effectLoad)
      let timerCount = state.replicated.timers.count
      let eventBytes: Int = state.replicated.events.byteCount
      body(&state.replicated)
      state.newEventBytes += state.replicated.events.byteCount - eventBytes
      let hasLongBatch: Bool = state.newEventBytes >= self.longBatchBytes
      if hasLongBatch { state.newEventBytes = 0 }
      let after = state.replicated.progress
      losses = state.replicated.pending.losses.take().flatMap {
        state.leadership == nil ? nil : $0
      }
      let hasRoomAgain =
        state.replicated.effectLoad < self.limits.effectCountMax
        && load >= self.limits.effectCountMax
      return Waiter.allCases.filter {
        switch $0 {
        case .subscribers: after.event != before.event
        case .pausedSubscribers: hasLongBatch
        case .timerTask:
          // A new timer can be the next one although it is not the first, if that one has failed.
          after.timer != before.timer || after.isConfirmed != before.isConfirmed
            || hasRoomAgain
            || (!state.replicated.failingTimers.isEmpty || load >= self.limits.effectCountMax)
              && (after.lastNumber != before.lastNumber
                || state.replicated.timers.count > timerCount)
        case .effectTask: after.effectChanges != before.effectChanges
        case .readers: after.confirmed != before.confirmed
        }
      }
    }
  }

  /// Takes the actions of a command.
  ///
  /// - Parameter isLogged: Whether they come from the log, and so need no confirmation.
  func add(_ cause: Cause, isLogged: Bool = false) {
    self.changeReplicated(settingTimer: isLogged ? cause.earliestTimer : nil) { state in
      state.witnessedSince = state.witnessedSince ?? cause.time
      if state.confirmed == nil || isLogged && state.unconfirmed.causes.isEmpty {
        state.apply(cause)
      } else {
        state.unconfirmed.append(cause)
      }
    }
  }

  /// Returns whether the entry has found its timer or effect.
  func apply(_ entry: ApplicationEntry, at time: Timestamp) throws -> Bool {
    switch entry {
    case .confirmation(let confirmation): try self.apply(confirmation)
    case .part(let part):
      try self.state.withLock { try $0.replicated.add(part) }.map(self.apply)
    case .attempt(let effect): self.state.withLock { $0.replicated.pending.begin(effect) }
    case .interruption(let effect):
      let report = EffectReport(effect, failure: EffectReport.interruption)
      return self.apply(report, isInterruption: true, at: time)
    case .removal(let due):
      defer { self.wake(.timerTask) }
      let wasPending = self.measuring { state in
        state.replicated.currentStamp(of: due).flatMap { state.replicated.removeTimer($0) } != nil
      }
      self.hasRemovedTimer.store(true, ordering: .relaxed)
      return wasPending
    case .retry(let effect):
      defer { self.wake(.effectTask) }
      return self.state.withLock { $0.replicated.retry(effect, at: time) }
    case .failure(let effect, let reason, let verdict):
      return self.apply(EffectReport(effect, failure: reason, verdict: verdict), at: time)
    case .success(let effect, let value):
      return self.apply(EffectReport(effect, value: value), at: time)
    case .unattempted(let due): return self.state.withLock { $0.replicated.noteUnattempted(due) }
    }
    return true
  }

  private func apply(_ confirmation: Confirmation) throws(ClusterError) {
    var differing = Result<String?, ClusterError>.success(nil)
    self.changeReplicated { state in
      differing = Result { () throws(ClusterError) in try state.apply(confirmation) }
    }
    self.noteConfirming(true)
    guard let reason = try differing.get() else { return }
    if self.mistakes.note(reason) { self.writeLog(.error, "replicas differ", ["reason": reason]) }
    self.mistakes.reportUndecodable(confirmation.causes.flatMap { $0.actions ?? [] })
  }

  private func noteConfirming(_ isConfirming: Bool) {
    self.isConfirming.store(isConfirming, ordering: .relaxed)
    self.buffer.keepsUnlistedTimers = isConfirming && !self.canRollBack
  }

  /// Applies the report of a side effect, and returns whether that was pending.
  func apply(_ report: EffectReport, isInterruption: Bool = false, at time: Timestamp) -> Bool {
    var (wasPending, load) = (false, 0)
    self.changeReplicated { state in
      wasPending = state.apply(report, isInterruption: isInterruption, at: time)
      load = state.effectLoad
    }
    if 2 * load < self.limits.effectCountMax / 2 { self.forgetWhatAsksForEffects() }
    return wasPending
  }

  func checkNumber(of stamp: Stamp) throws(ClusterError) {
    try self.state.withLock { state throws(ClusterError) in
      try state.replicated.checkNumber(of: stamp)
    }
  }

  /// See ``ApplicationState/finishTimer(_:at:)``.
  func finishTimer(_ due: Stamp, at time: Timestamp) -> ApplicationState.Timer? {
    self.measuring { $0.replicated.finishTimer(due, at: time) }
  }

  /// See ``ApplicationState/fire(_:after:at:)``.
  func fire(_ due: Stamp, at time: Timestamp) -> ApplicationState.Timer? {
    let last = LogIndex(self.lastCommand.load(ordering: .relaxed))
    return self.measuring { $0.replicated.fire(due, after: last, at: time) }
  }

  /// Passes on the side effects that have changed since the last call; `nil` if all must be looked at.
  func followEffects(_ body: ([Stamp]?, ApplicationState) -> Void) {
    self.state.withLock { body(exchange(&$0.replicated.pending.changed, with: []), $0.replicated) }
  }

  func stopFollowingEffects() { self.state.withLock { $0.replicated.pending.changed = nil } }

  func noteFailure(of due: Stamp, _ reason: String) {
    self.state.withLock { $0.replicated.noteFailure(of: due, reason) }
  }

  func forgetOvertakenTimer() { self.state.withLock { $0.replicated.overtaken = nil } }

  func foresee(_ entry: ApplicationEntry) {
    self.state.withLock { $0.replicated.foreseen.add(entry, after: $0.replicated.confirmed) }
  }

  /// Lets the leader choose the next timers.
  func chooseTimers<Value: Sendable>(_ body: (ApplicationState) -> Value) -> Value {
    self.state.withLock { state in
      state.earliestNewTimer = nil
      return body(state.replicated)
    }
  }

  /// A timer that the leader has chosen, unless it is gone or the log has set an earlier one since.
  func chosenTimer(_ due: Stamp) -> ApplicationState.Timer? {
    self.state.withLock {
      due.time <= $0.earliestNewTimer ?? due.time ? $0.replicated.pendingTimer(due) : nil
    }
  }

  func restore(_ replicated: ApplicationState) {
    self.change { state in
      state.replicated = replicated
      state.replicated.pending.backlogMax = self.limits.backlogMax
      return Waiter.allCases
    }
    self.noteConfirming(replicated.confirmed != nil)
    self.mistakes.reportUndecodable(replicated.pendingActions)
  }

  /// Notes this node's own leadership, or that it has none.
  func lead(_ leadership: LeaderID?) {
    self.change { state in
      state.leadership = state.closed == nil ? leadership : nil
      return [.timerTask]
    }
  }

  func close(_ reason: String) {
    self.change { state in
      (state.closed, state.leadership) = (state.closed ?? reason, nil)
      return Waiter.allCases
    }
    self.state.withLock { $0.timerTask }?.cancel()
  }

  /// Fails present subscribers, and future ones until it is called with `nil`.
  func suspendSubscribers(_ reason: String?) {
    self.change { state in
      state.suspended = reason
      return [.subscribers]
    }
  }

  /// Makes the tasks that wait for a time look at the clock again.
  package func wake() { self.change { _ in [.timerTask, .effectTask] } }

  // MARK: Waiting

  /// Returns a promise that is kept at the next change; take it before you read the state.
  func signal(for waiter: Waiter) -> Promise<Void> {
    self.state.withLock { state in
      let signal = state.signals[waiter.rawValue] ?? Promise()
      state.signals[waiter.rawValue] = signal
      return signal
    }
  }

  func wake(_ waiter: Waiter) { self.change { _ in [waiter] } }

  /// Waits for the events after a position; `nil` if this replica has not reached that position.
  func events(after position: EventPosition) async throws(ClusterError) -> [EncodedEvent]? {
    await self.paceSubscriber(at: position)
    var signal: Promise<Void>?
    while !Task.isCancelled {
      let (events, closed) = self.state.withLock { state in
        let events = Result { () throws(ClusterError) in
          if let reason = state.suspended { throw ClusterError(.unavailable, reason) }
          return try state.replicated.events.events(after: position)
        }
        return (events, state.closed)
      }
      guard let events = try events.get() else { return nil }
      guard events.isEmpty else { return events }
      if let closed { throw ClusterError(.unavailable, closed) }
      if let signal = signal.take() {
        _ = await signal.value()
      } else {
        signal = self.signal(for: .subscribers)
      }
    }
    return []
  }

  /// The events after a position that are here already; none if there is a reason to deliver none.
  package func availableEvents(after position: EventPosition) -> [EncodedEvent] {
    self.state.withLock { state in
      guard state.suspended == nil else { return [] }
      return (try? state.replicated.events.events(after: position)) ?? []
    }
  }

  /// A subscriber does not wait for more events than these, since it could lose some.
  private var longBatchBytes: Int { min(EventBuffer.batchBytesMax, self.limits.eventBytesMax / 4) }

  /// Pauses while the subscribers together exceed their share of the time, so that batches grow.
  ///
  /// The pause ends early, or is left out, if the subscriber has a long batch to read.
  private func paceSubscriber(at position: EventPosition) async {
    guard let share = self.limits.subscriberShare else { return }
    let now: Instant = SystemClock().now()
    let turn: SharedTime.Turn = share.spend(Self.deliveryCost, at: now)
    guard turn.end > now else { return }
    let signal: Promise<Void> = self.signal(for: .pausedSubscribers)
    if self.read({ $0.events.estimatedByteCount(after: position) }) < self.longBatchBytes {
      _ = await signal.value(within: turn.end - now)
    }
    share.leave(turn, at: SystemClock().now())
  }

  /// The leadership under which the timer task goes on; `nil` if the task must end.
  func nextRound() -> LeaderID? {
    self.state.withLock { state in
      let leadership = self.hasLeaderWork(in: state) ? state.leadership : nil
      guard leadership == nil else { return leadership }
      self.recordSchedule.reset()
      state.timerTask = nil
      return nil
    }
  }

  /// Notes whether a task performs the side effects here, and returns whether one did before.
  func setPerforming(_ isPerforming: Bool) -> Bool {
    self.admission.withLock { $0.startupAllowance = 0 }
    return self.state.withLock { exchange(&$0.isPerforming, with: isPerforming) }
  }
}
