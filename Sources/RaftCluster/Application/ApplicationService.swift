package import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// Owns a replica's timers, side effects and events, and wakes the tasks that wait for changes.
///
/// The ``EnvelopeApplier`` changes the ``ApplicationState`` as it applies the log. Other tasks act
/// on that state: they fire timers, perform side effects, and deliver events. They must neither
/// wait for a slow command nor open an idle database, so the state lives here under its own lock,
/// apart from the state machine.
///
/// Each kind of ``Waiter`` has a one-shot promise. A task takes it with ``signal(for:)``, reads the
/// state, and then waits. A change that concerns the task fulfills the promise after releasing the
/// lock. Since the promise is taken before the state is read, no wake-up is lost.
///
/// Invariant: at most one ``TimerTask`` runs. It starts when this replica leads and has timers or
/// unconfirmed commands, and ends when that no longer holds. Both decisions are made under the
/// lock, so an idle replica needs no task.
package final class ApplicationService: Sendable {
  /// The kinds of task that wait for a change of the state.
  ///
  /// Paused subscribers are those that are rate-limited. Readers wait for a ``Confirmation``.
  enum Waiter: Int, CaseIterable {
    case subscribers, pausedSubscribers, timerTask, effectTask, readers
  }

  private struct State {
    var replicated = ApplicationState()
    /// The promise of each kind of waiter, by its raw value; it is removed when it is fulfilled.
    var signals: [Promise<Void>?] = Waiter.allCases.map { _ in nil }
    /// This node's leadership; `nil` if it does not lead, or the service is closed.
    var leadership: LeaderID?
    /// The leadership whose entries are being applied.
    var reached: LeaderID?
    /// The task that confirms actions and fires timers; only a leader with such work has one.
    var timerTask: Task<Void, Never>?
    /// Whether a call of `performEffects` is running for this replica.
    var isPerforming = false
    /// Why the service was closed; `nil` while it is open.
    var closed: String?
    /// Why subscribers temporarily get no events, not even buffered ones; `nil` in normal
    /// operation.
    var suspended: String?
    var name: String?
    /// The earliest due time of the timers that change entries have set since `chooseTimers`.
    var earliestNewTimer: Timestamp?
    /// The size of the events that were added since paused subscribers were last woken.
    var newEventBytes: Int = 0
  }

  /// The approximate processor time that it takes to wake a subscriber and hand it a batch.
  private static let deliveryCost: Duration = .microseconds(10)

  /// Whether the current task is running the application's handler for a side effect.
  static let isInHandler = TaskLocal(wrappedValue: false)

  /// Collects the actions of the command that is being applied.
  package let buffer: ActionBuffer
  let limits: ApplicationLimits
  /// The names of the commands to reject while there are too many side effects or timers.
  let admission = Guarded(Admission())
  /// Writes to the replica's log output, without throttling.
  private let writeLog: LogThrottle.Destination
  /// This replica's number in the ``EventBudget`` of its host; `nil` on a standalone server.
  private let budgetNumber: UInt64?
  /// Starts the ``TimerTask``, which runs until ``nextRound()`` returns `nil`.
  ///
  /// It is set before the node runs.
  let fireTimers = GuardedClosure<@Sendable () -> Task<Void, Never>?>({ nil })
  /// The log index of the last command that this replica has run.
  let lastCommand = Atomic<UInt64>(0)
  /// Decides when the leader confirms commands that have requested no actions.
  let recordSchedule = RecordSchedule()
  /// Holds new writes back while they keep replacing a timer that is due.
  let writeGate = WriteGate()
  /// Holds new attempts of side effects back before a planned leadership transfer.
  let attemptGate: AttemptGate
  /// Measures how long the commands of timers take.
  let timerStopwatch = TimerStopwatch()
  /// Tracks whether the next timer is late, for the server's status.
  let timerDelay = TimerDelay()
  /// Whether the log has had a ``Confirmation``, so that actions now take effect only through one.
  let isConfirming = Atomic(false)
  /// Whether a task is appending the parts of a large ``Confirmation``; only one may at a time.
  let isLoggingParts = Atomic(false)
  /// Set when an operator removes a timer, so that the leader retries the failed timers at once.
  let hasRemovedTimer = Atomic(false)
  /// Whether this replica has seen the state machine's version rise.
  ///
  /// A cluster that had actions before confirmations existed starts to use them after such a raise,
  /// once all members can read them.
  let hasSeenRaise = Atomic(false)
  /// The state machine's version at the last check; `Int.max` if the replica had not caught up.
  ///
  /// It distinguishes a new raise from an old one that the replica is only replaying.
  let currentVersion = Atomic(Int.max)
  /// The size of the replicated state, which the node's core can read without taking the lock.
  let byteCount = Atomic(0)
  /// Whether ``ApplicationState/hasKeptExtraDeadLetter`` was set since ``takeNeedForNotice()``.
  private let needsNotice = Atomic(false)
  /// Whether the node leads; after a restart, it can have the vote of its former leadership without leading.
  let isLeader = GuardedClosure<@Sendable () -> Bool>({ false })
  /// Whether the state machine can roll a command back, because the leader evaluates it first.
  let canRollBack: Bool
  /// Records the application's first programming error, such as nondeterministic actions.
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
    self.buffer.fillsQueue.replace { [weak self] in self?.addsToFullQueue($0) ?? false }
    if let budgetNumber { limits.eventBudget?.add(self, as: budgetNumber) }
  }

  deinit {
    self.limits.pendingBudget?.add(-self.read(\.pendingMemory))
    guard let budgetNumber else { return }
    self.limits.eventBudget?.remove(budgetNumber, releasing: self.read { $0.events.byteCount })
  }

  /// Writes a line to the log output, unless the ``LogThrottle`` suppresses it as a repetition.
  ///
  /// - Parameter item: Identifies what has failed permanently, if this line is the only record of
  ///   it. The throttle has a higher limit for such lines.
  func log(
    _ level: NodeLogger.Level, _ message: String, _ fields: [String: Any], item: String? = nil
  ) {
    guard let throttle = self.limits.logThrottle else {
      return self.writeLog(level, message, fields)
    }
    throttle.log(level, message, fields, of: self.name, item: item, to: self.writeLog)
  }

  /// The application's first programming error since this replica started; `nil` if there is none.
  package var mistake: String? { self.mistakes.first }

  /// The name of the replica's group, which prefixes the IDs of side effects; `nil` without a
  /// group.
  package var name: String? {
    get { self.state.withLock { $0.name } }
    set { self.state.withLock { $0.name = newValue } }
  }

  /// Calls `body` with the replicated state while holding the lock, and returns its result.
  func read<Value: Sendable>(_ body: (ApplicationState) -> Value) -> Value {
    self.state.withLock { body($0.replicated) }
  }

  /// Returns whether an applied command still needs a ``Confirmation``, even one without actions.
  func isRecordBehind(in state: ApplicationState) -> Bool {
    !state.unconfirmed.causes.isEmpty
      || state.confirmed?.rawValue ?? .max < self.lastCommand.load(ordering: .acquiring)
  }

  /// Returns whether a leader would need a ``TimerTask`` in this state.
  private func hasLeaderWork(in state: State) -> Bool {
    !state.replicated.timers.isEmpty || self.isRecordBehind(in: state.replicated)
  }

  /// Whether some applied commands have actions that the leader has not confirmed yet.
  package var hasUnconfirmedActions: Bool { self.read { !$0.unconfirmed.causes.isEmpty } }

  /// Returns when the next timer or retry is due, if that is after `time`.
  ///
  /// A test cluster uses it to advance its clock. Failed timers are left out, and retries count
  /// only if this server performs side effects.
  package func nextDue(after time: Timestamp) -> Timestamp? {
    self.state.withLock { state in
      let retries = state.replicated.attempts.elements(from: Stamp(time: time, number: .max))
      let retry = state.isPerforming ? retries.first?.key.time : nil
      let timer = state.replicated.timers.first { $0.value.failure == nil }
      return [timer?.key.time, retry].compactMap { $0 }.filter { $0 > time }.min()
    }
  }

  // MARK: Changes

  /// Changes the state under the lock, and updates ``byteCount`` and the budgets of the host.
  private func measuring<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    self.state.withLock { state in
      let eventBytes: Int = state.replicated.events.byteCount
      let memory: Int = state.replicated.pendingMemory
      let value: Value = body(&state)
      self.limits.pendingBudget?.add(state.replicated.pendingMemory - memory)
      self.byteCount.store(state.replicated.byteCount, ordering: .relaxed)
      self.limits.eventBudget?.count(state.replicated.events.byteCount - eventBytes)
      return value
    }
  }

  /// Drops the oldest events in order to free the given number of bytes.
  ///
  /// - Parameter time: Events that were published after this time are kept; `nil` protects none.
  /// - Returns: The number of bytes freed, and the time of the oldest remaining event.
  func dropEvents(through time: Timestamp?, freeing bytes: Int) -> (freed: Int, oldest: Timestamp?)
  {
    self.measuring { state in
      let before: Int = state.replicated.events.byteCount
      state.replicated.events.trim(to: before - bytes, through: time)
      return (before - state.replicated.events.byteCount, state.replicated.events.oldestTime)
    }
  }

  /// Changes the state, and then wakes the waiters that `body` returns.
  ///
  /// It also starts the ``TimerTask`` if one is needed, and enforces the host's ``EventBudget``.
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

  /// Changes the replicated state, and wakes the waiters that the change concerns.
  ///
  /// On the leader, it also logs the side effects that the change has given up, unless it replays old entries.
  ///
  /// - Parameter due: The earliest due time of the timers that a change entry sets, if any.
  private func changeReplicated(
    settingTimer due: Timestamp? = nil, _ body: (inout ApplicationState) -> Void
  ) {
    var losses: EffectLosses?
    defer { if let losses, self.isLeader.current() { self.log(losses) } }
    self.change { state in
      state.earliestNewTimer.lower(to: due)
      // Trim before adding the new events, so that a large one is not dropped at once.
      state.replicated.events.trim(to: self.limits.eventBytesMax)
      let before = state.replicated.progress
      let wasFull: Bool = self.effectRoom(in: state.replicated) <= 0
      let timerCount = state.replicated.timers.count
      let eventBytes: Int = state.replicated.events.byteCount
      state.replicated.keepsAllDeadLetters = self.buffer.undoesFailures
      body(&state.replicated)
      if exchange(&state.replicated.hasKeptExtraDeadLetter, with: false) {
        self.needsNotice.store(true, ordering: .relaxed)
      }
      state.newEventBytes += state.replicated.events.byteCount - eventBytes
      let hasLongBatch: Bool = state.newEventBytes >= self.longBatchBytes
      if hasLongBatch { state.newEventBytes = 0 }
      let after = state.replicated.progress
      losses = state.replicated.pending.losses.take().flatMap {
        state.leadership != nil && state.leadership == state.reached ? $0 : nil
      }
      let hasRoomAgain: Bool = wasFull && self.effectRoom(in: state.replicated) > 0
      return Waiter.allCases.filter {
        switch $0 {
        case .subscribers: after.event != before.event
        case .pausedSubscribers: hasLongBatch
        case .timerTask:
          // If earlier timers have failed or wait for the backlog of effects, a new timer can be
          // the next to fire although it is not the earliest.
          after.timer != before.timer || after.isConfirmed != before.isConfirmed
            || hasRoomAgain
            || (!state.replicated.failingTimers.isEmpty || wasFull)
              && (after.lastNumber != before.lastNumber
                || state.replicated.timers.count > timerCount)
        case .effectTask: after.effectChanges != before.effectChanges
        case .readers: after.confirmed != before.confirmed
        }
      }
    }
  }

  /// Applies the actions of a command, or keeps them until the leader confirms them.
  ///
  /// - Parameter isLogged: Whether the actions come from a ``ChangeEntry``. They then need no
  ///   confirmation, unless earlier actions are still waiting for one.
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

  /// Applies one of the library's entries about timers and side effects.
  ///
  /// - Returns: `false` if the entry had no effect, because its timer or side effect was not in the
  ///   expected state. Confirmations and the starts of attempts always return `true`.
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
    case .pause(let queue): self.changeHolds { $0.pause(queue) }
    case .resume(let queue): self.changeHolds { $0.resume(queue) }
    }
    return true
  }

  private func changeHolds(_ body: (inout Holds) -> Void) {
    self.change { state in
      body(&state.replicated.holds)
      return [.timerTask, .effectTask]
    }
  }

  /// Returns whether an entry since the last call has had another result than under release 0.7.0.
  func takeNeedForNotice() -> Bool {
    self.needsNotice.load(ordering: .relaxed)
      && self.needsNotice.exchange(false, ordering: .relaxed)
  }

  /// Notes that the following entries are those of this leadership.
  func reach(_ leadership: LeaderID) {
    let former: LeaderID? = self.state.withLock { exchange(&$0.reached, with: leadership) }
    if former != leadership { self.logHold() }
  }

  /// Applies a confirmation, and reports if this replica's own run requested different actions.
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

  /// Records whether actions take effect only through confirmations.
  private func noteConfirming(_ isConfirming: Bool) {
    self.isConfirming.store(isConfirming, ordering: .relaxed)
    self.buffer.keepsUnlistedTimers = isConfirming && !self.canRollBack
  }

  /// Applies the report of an attempt, and returns whether the report had any effect.
  func apply(_ report: EffectReport, isInterruption: Bool = false, at time: Timestamp) -> Bool {
    var wasPending = false
    var load = 0
    self.changeReplicated { state in
      wasPending = state.apply(report, isInterruption: isInterruption, at: time)
      load = state.effectLoad
    }
    if 2 * load < self.limits.effectCountMax / 2 { self.forgetWhatAsksForEffects() }
    return wasPending
  }

  /// Throws if a stamp from the leader shows that this replica numbers its actions differently.
  func checkNumber(of stamp: Stamp) throws(ClusterError) {
    try self.state.withLock { state throws(ClusterError) in
      try state.replicated.checkNumber(of: stamp)
    }
  }

  /// Removes or reschedules a timer whose command has run, and returns it.
  ///
  /// See ``ApplicationState/finishTimer(_:at:)``.
  func finishTimer(_ due: Stamp, at time: Timestamp) -> ApplicationState.Timer? {
    self.measuring { $0.replicated.finishTimer(due, at: time) }
  }

  /// Fires the timer that a log entry names, and returns it; `nil` if the entry does nothing.
  ///
  /// See ``ApplicationState/fire(_:after:)``.
  func fire(_ due: Stamp) -> ApplicationState.Timer? {
    let last = LogIndex(self.lastCommand.load(ordering: .relaxed))
    return self.state.withLock { $0.replicated.fire(due, after: last) }
  }

  /// See ``ApplicationState/keepTimer(_:firedBy:)``.
  func keepTimer(_ due: Stamp, firedBy index: LogIndex) {
    self.state.withLock { $0.replicated.keepTimer(due, firedBy: index) }
  }

  /// Calls `body` under the lock with the side effects that have changed since the last call.
  ///
  /// The list is `nil` on the first call and after a snapshot was restored. The caller must then
  /// examine all side effects.
  func followEffects(_ body: ([Stamp]?, ApplicationState) -> Void) {
    self.state.withLock { body(exchange(&$0.replicated.pending.changed, with: []), $0.replicated) }
  }

  /// Stops collecting changed side effects for ``followEffects(_:)``.
  func stopFollowingEffects() { self.state.withLock { $0.replicated.pending.changed = nil } }

  /// Records why a timer could not fire; the timer stays pending.
  func noteFailure(of due: Stamp, _ reason: String) {
    self.state.withLock { $0.replicated.noteFailure(of: due, reason) }
  }

  /// Clears ``ApplicationState/overtaken``, so that it can track another timer.
  func forgetOvertakenTimer() { self.state.withLock { $0.replicated.overtaken = nil } }

  /// Records a confirmation that was read ahead of the entries being applied.
  func foresee(_ entry: ApplicationEntry) {
    self.state.withLock { $0.replicated.foreseen.add(entry, after: $0.replicated.confirmed) }
  }

  /// Calls `body` to choose the next timers, and starts to watch for earlier ones that are set
  /// later.
  ///
  /// ``chosenTimer(_:)`` then tells whether a choice is still valid.
  func chooseTimers<Value: Sendable>(_ body: (ApplicationState) -> Value) -> Value {
    self.state.withLock { state in
      state.earliestNewTimer = nil
      return body(state.replicated)
    }
  }

  /// Returns a timer that the leader has chosen, unless it is gone or an earlier one was set since.
  func chosenTimer(_ due: Stamp) -> ApplicationState.Timer? {
    self.state.withLock {
      due.time <= $0.earliestNewTimer ?? due.time ? $0.replicated.pendingTimer(due) : nil
    }
  }

  /// Replaces the replicated state with that of a snapshot, and wakes all waiters.
  func restore(_ replicated: ApplicationState) {
    self.change { state in
      state.replicated = replicated
      state.replicated.pending.backlogMax = self.limits.backlogMax
      return Waiter.allCases
    }
    self.noteConfirming(replicated.confirmed != nil)
    self.mistakes.reportUndecodable(replicated.pendingActions)
  }

  /// Lets a leader say that a restore holds its work, once it has applied all earlier entries.
  private func logHold() {
    let isHeld: Bool = self.state.withLock { state in
      state.replicated.holds.isAfterRestore && state.leadership != nil
        && state.leadership == state.reached
    }
    guard isHeld, self.isLeader.current() else { return }
    let remedy: String =
      "compare the state with the outside world, then run 'raftctl effects resume'"
    self.log(.warning, "effects and timers are held since a restore", ["remedy": remedy])
  }

  /// Records this node's leadership, or `nil` if it does not lead.
  func lead(_ leadership: LeaderID?) {
    self.change { state in
      state.leadership = state.closed == nil ? leadership : nil
      return [.timerTask]
    }
    self.logHold()
  }

  /// Ends the ``TimerTask`` for good, and fails subscribers once they have read the buffered
  /// events.
  func close(_ reason: String) {
    self.change { state in
      state.closed = state.closed ?? reason
      state.leadership = nil
      return Waiter.allCases
    }
    self.state.withLock { $0.timerTask }?.cancel()
  }

  /// Fails current and future subscribers with this reason, until it is called with `nil`.
  func suspendSubscribers(_ reason: String?) {
    self.change { state in
      state.suspended = reason
      return [.subscribers]
    }
  }

  /// Wakes the timer task and the effect task, so that they read the clock again.
  package func wake() { self.change { _ in [.timerTask, .effectTask] } }

  // MARK: Waiting

  /// Returns a promise that is fulfilled at the next change that concerns this kind of waiter.
  ///
  /// Take the promise before you read the state, or you may miss a change.
  func signal(for waiter: Waiter) -> Promise<Void> {
    self.state.withLock { state in
      let signal = state.signals[waiter.rawValue] ?? Promise()
      state.signals[waiter.rawValue] = signal
      return signal
    }
  }

  /// Wakes one kind of waiter without changing the state.
  func wake(_ waiter: Waiter) { self.change { _ in [waiter] } }

  /// Waits for the next batch of events after a position.
  ///
  /// - Returns: `nil` if this replica has not reached the position yet, and an empty array if the
  ///   task is cancelled.
  /// - Throws: `ClusterError` if the events are no longer kept, or the service is suspended or
  ///   closed.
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

  /// Returns the next batch of events after a position, without waiting.
  ///
  /// The result is empty in all cases in which ``events(after:)`` would wait, fail or return `nil`.
  package func availableEvents(after position: EventPosition) -> [EncodedEvent] {
    self.state.withLock { state in
      guard state.suspended == nil else { return [] }
      return (try? state.replicated.events.events(after: position)) ?? []
    }
  }

  /// The size of unread events that ends a subscriber's pause, before it risks losing any of them.
  private var longBatchBytes: Int { min(EventBuffer.batchBytesMax, self.limits.eventBytesMax / 4) }

  /// Delays a subscriber while all subscribers together exceed their share of processor time.
  ///
  /// The delay makes batches larger and wake-ups rarer. It ends early, or is skipped, if the
  /// subscriber has ``longBatchBytes`` of events to read.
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

  /// Returns the leadership for the next round of the ``TimerTask``, or `nil` if the task must end.
  ///
  /// After `nil` the task counts as ended, so a later change can start a new one.
  func nextRound() -> LeaderID? {
    self.state.withLock { state in
      let leadership = self.hasLeaderWork(in: state) ? state.leadership : nil
      guard leadership == nil else { return leadership }
      self.recordSchedule.reset()
      state.timerTask = nil
      return nil
    }
  }

  /// Records whether `performEffects` is running, and returns the previous value.
  ///
  /// The first call also ends the ``Admission/startupAllowance``.
  func setPerforming(_ isPerforming: Bool) -> Bool {
    self.admission.withLock { $0.startupAllowance = 0 }
    return self.state.withLock { exchange(&$0.isPerforming, with: isPerforming) }
  }
}
