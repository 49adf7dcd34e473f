package import Raft
import RaftCollections
import RaftConcurrency

/// The limits of the events and side effects of one replica; replicas need not agree on them.
package struct ApplicationLimits: Sendable {
  package var eventBytesMax: Int
  package var effectCountMax: Int

  package init(eventBytesMax: Int = 4 << 20, effectCountMax: Int = 10_000) {
    (self.eventBytesMax, self.effectCountMax) = (eventBytesMax, effectCountMax)
  }
}

/// Holds the ``ApplicationState`` of a replica, and wakes the tasks that wait for it to change.
///
/// The state has its own lock, so that these tasks neither wait for the machine nor open its database.
package final class ApplicationService: Sendable {
  /// Who waits for a change.
  enum Waiter: Int, CaseIterable { case subscribers, timerTask, effectTask }

  private struct State {
    var replicated = ApplicationState()
    /// For each waiter; a promise is taken when it is kept.
    var signals: [Promise<Void>?] = Waiter.allCases.map { _ in nil }
    var leadership: LeaderID?
    /// The task that fires the timers; it exists only on a leader that has some.
    var timerTask: Task<Void, Never>?
    var isPerforming = false
    /// How many more commands pass a full backlog; none once side effects are performed here.
    var startupAllowance = 1000
    var closed: String?
    /// Why subscribers get no events for now, not even those that are kept.
    var suspended: String?
    var name: String?
  }

  /// Whether this task is performing a side effect.
  static let isInHandler = TaskLocal(wrappedValue: false)

  let buffer: ActionBuffer
  let limits: ApplicationLimits
  let log: @Sendable (NodeLogger.Level, String, [String: Any]) -> Void
  /// Fires timers until ``nextRound()`` returns `nil`; set before the node runs.
  let fireTimers = Guarded<@Sendable () -> Task<Void, Never>?>({ nil })
  private let state = Guarded(State())

  init<Machine>(for node: RaftNode<Machine>, limits: ApplicationLimits) {
    (self.buffer, self.limits) = (ActionBuffer(for: Machine.self), limits)
    self.log = node.log
  }

  /// The name of the group, with which the IDs of its side effects begin.
  package var name: String? {
    get { self.state.withLock { $0.name } }
    set { self.state.withLock { $0.name = newValue } }
  }

  func read<Value: Sendable>(_ body: (ApplicationState) -> Value) -> Value {
    self.state.withLock { body($0.replicated) }
  }

  /// The numbers of pending timers, of pending side effects, and of those that have failed.
  package var counts: (timers: Int, effects: Int, failing: Int) {
    self.read { ($0.timers.count, $0.effects.count, $0.retries.count) }
  }

  /// The time of the next timer, or of the next retry of a side effect if this server performs them.
  package var nextDue: Timestamp? {
    self.state.withLock { state in
      let retry = state.isPerforming ? state.replicated.retries.first?.key.time : nil
      return [state.replicated.timers.first?.key.time, retry].compactMap { $0 }.min()
    }
  }

  /// A text that is equal on equal replicas.
  package var summary: String {
    self.read { state in
      let stamps = Array(state.timers.keys) + Array(state.attempts.keys)
      let hash = stamps.reduce(UInt64(0)) { ($0 &* 31 &+ $1.time.nanoseconds) &* 31 &+ $1.number }
      return "\(state.timers.count) timers, \(state.effects.count) effects (\(hash)), "
        + "events through \(state.events.last)"
    }
  }

  /// How many more side effects the backlog takes.
  var effectRoom: Int { max(self.limits.effectCountMax, 1) - self.read { $0.effects.count } }

  /// Why further commands must be rejected; `nil` unless the backlog of side effects is full.
  ///
  /// The backlog could never shrink without the writes of handlers, and without those that a program
  /// makes before it starts its handler, such as migrations. So these pass.
  func rejection(ofCommands commands: Int, areOfClient: Bool = false) -> ClusterError? {
    guard self.effectRoom <= 0, !Self.isInHandler.get() else { return nil }
    let count = self.state.withLock { state -> Int? in
      guard !areOfClient, state.startupAllowance >= commands else {
        return state.replicated.effects.count
      }
      state.startupAllowance -= commands
      return nil
    }
    guard let count else { return nil }
    return ClusterError(
      .overloaded,
      "\(count) effects are not performed yet: see pendingEffects(), and check that every server "
        + "calls performEffects")
  }

  // MARK: Changes

  /// Changes the state, and then wakes the waiters that the body names.
  private func change(_ body: (inout State) -> [Waiter]) {
    let signals = self.state.withLock { state in
      let signals = body(&state).compactMap { state.signals[$0.rawValue].take() }
      if state.leadership != nil, state.timerTask == nil, !state.replicated.timers.isEmpty {
        state.timerTask = self.fireTimers.withLock { $0() }
      }
      return signals
    }
    for signal in signals { signal.fulfill(()) }
  }

  func apply(_ actions: [Action], at time: Timestamp) {
    guard !actions.isEmpty else { return }
    self.change { state in
      // Before the new events, so that a large one is not dropped at once.
      state.replicated.events.trim(to: self.limits.eventBytesMax)
      var waiters: [Waiter] = []
      for action in actions {
        let waiter: Waiter? =
          switch action {
          case .publish: .subscribers
          case .perform: .effectTask
          case .schedule(_, let due, _):
            state.replicated.timers.first?.key.time ?? due >= due ? .timerTask : nil
          case .cancel: nil
          }
        state.replicated.apply(action, at: time)
        if let waiter, state.signals[waiter.rawValue] != nil { waiters.append(waiter) }
      }
      return waiters
    }
  }

  /// Applies the report of a side effect, and returns whether that was pending.
  func apply(_ report: EffectReport, at time: Timestamp) -> Bool {
    var wasPending = false
    self.change { state in
      wasPending = state.replicated.apply(report, at: time)
      return [.effectTask]
    }
    return wasPending
  }

  func removeTimer(_ due: Stamp) -> ApplicationState.Timer? {
    self.state.withLock { $0.replicated.removeTimer(due) }
  }

  func restore(_ replicated: ApplicationState) {
    self.change { state in
      state.replicated = replicated
      return Waiter.allCases
    }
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

  /// The leadership under which the timer task goes on; `nil` if the task must end.
  func nextRound() -> LeaderID? {
    self.state.withLock { state in
      let leadership = state.replicated.timers.isEmpty ? nil : state.leadership
      if leadership == nil { state.timerTask = nil }
      return leadership
    }
  }

  /// Notes whether a task performs the side effects here, and returns whether one did before.
  func setPerforming(_ isPerforming: Bool) -> Bool {
    self.state.withLock { state in
      state.startupAllowance = 0
      return exchange(&state.isPerforming, with: isPerforming)
    }
  }
}

extension ApplicationState {
  /// The attempts of the side effects that have failed.
  var retries: SortedMap<Stamp, Stamp>.SubSequence {
    self.attempts.elements(from: Stamp(time: Timestamp(nanoseconds: 1), number: 0))
  }
}
