import Raft
import RaftCollections
import RaftConcurrency
import RaftCoordination

/// The state of admission control, which rejects commands while there are too many effects or
/// timers.
///
/// A state machine in memory cannot be rolled back, so a command must be rejected before it runs,
/// when its actions are still unknown. The replica therefore remembers the names of the commands
/// that added effects or timers while at least half of the limit was in use. At the limit it
/// rejects commands with those names, and admits all others.
///
/// Admission decides only what enters the log, never what an entry does. So replicas need not agree
/// on it, and commands that are already in flight may exceed a limit.
struct Admission: Sendable {
  /// The names of the commands that requested side effects while the backlog was at least half
  /// full.
  var effectCommands: Set<String> = []
  /// The names of the commands that added timers while at least half of their limit was in use.
  var timerCommands: Set<String> = []
  /// How many more local commands may bypass a full backlog; 0 once `performEffects` was called.
  var startupAllowance: Int = 1000
}

extension ApplicationService {
  /// The size of the unconfirmed actions above which all writes are rejected.
  private static let unconfirmedBytesMax: Int = 64 << 20

  /// How many more side effects fit into the backlog; zero or negative if it is full.
  var effectRoom: Int { max(self.limits.effectCountMax, 1) - self.read { $0.effectLoad } }

  /// Remembers a command's name if it requests side effects that leave the backlog at least half
  /// full.
  func noteEffects(in actions: [Action], of name: () -> String?) {
    let count: Int = actions.count { $0.effectLoad > 0 }
    guard count > 0, 2 * (self.effectRoom - count) <= self.limits.effectCountMax, let name = name()
    else { return }
    self.admission.withLock { _ = $0.effectCommands.insert(name) }
  }

  /// Returns whether commands with this name are held back while the backlog is full.
  func asksForEffects(_ name: String) -> Bool {
    self.admission.withLock { $0.effectCommands.contains(name) }
  }

  /// Forgets which commands request side effects; it is called once the backlog has shrunk.
  func forgetWhatAsksForEffects() { self.admission.withLock { $0.effectCommands = [] } }

  /// Remembers a command's name if it increases the timers to at least half of their limit.
  ///
  /// Call it before the actions are added to the state.
  func noteTimers(in actions: [Action], of name: () -> String?) {
    let load: Int = actions.reduce(0) { $0 + $1.timerLoad }
    guard load > 0 else { return }
    let fills: Bool = self.read { state in
      state.timerLoad + load >= self.limits.timerCountMax / 2 && state.timerGrowth(by: actions) > 0
    }
    guard fills, let name = name() else { return }
    self.admission.withLock { _ = $0.timerCommands.insert(name) }
  }

  /// Returns the `overloaded` error for commands that must be rejected, or `nil` to admit them.
  ///
  /// - Parameters:
  ///   - areOfClient: Whether the commands come from another process, and so get no startup
  ///     allowance.
  ///   - names: Returns the names of the commands. It is called only when a limit is reached.
  func rejection(areOfClient: Bool = false, of names: () -> [String]) -> ClusterError? {
    let load: (effects: Int, timers: Int, unconfirmedBytes: Int) = self.read {
      ($0.effectLoad, $0.timerLoad, $0.unconfirmed.byteCount)
    }
    if load.unconfirmedBytes > Self.unconfirmedBytesMax {
      return ClusterError(
        .overloaded, "the leader has not logged the last timers, events and effects")
    }
    if load.timers >= max(self.limits.timerCountMax, 1), self.setsTimers(names()) {
      return ClusterError(
        .overloaded,
        "the pending timers have reached their limit of \(self.limits.timerCountMax), and this "
          + "operation sets more: cancel some, or raise ServerOptions.timerCountMax")
    }
    if load.effects >= max(self.limits.effectCountMax, 1),
      !self.passesFullBacklog(names(), areOfClient: areOfClient)
    {
      return ClusterError(
        .overloaded,
        "the backlog of effects is full, and this operation asks for more: see pendingEffects(), and "
          + "check that every server calls performEffects")
    }
    return nil
  }

  /// Returns whether any of these commands is known to add timers.
  private func setsTimers(_ names: [String]) -> Bool {
    self.admission.withLock { !$0.timerCommands.isDisjoint(with: names) }
  }

  /// Returns whether these commands are admitted although the backlog of side effects is full.
  ///
  /// Commands that are not known to request effects are admitted. So are the writes of effect
  /// handlers, and a limited number of writes that a program makes before it starts its handler,
  /// such as migrations. Without those, the backlog could never shrink.
  private func passesFullBacklog(_ names: [String], areOfClient: Bool) -> Bool {
    guard !Self.isInHandler.get() else { return true }
    return self.admission.withLock { admission in
      guard !admission.effectCommands.isDisjoint(with: names) else { return true }
      guard !areOfClient, admission.startupAllowance >= names.count else { return false }
      admission.startupAllowance -= names.count
      return true
    }
  }
}

extension ApplicationState {
  /// Returns by how much the actions would raise ``timerLoad``; negative if they would lower it.
  fileprivate func timerGrowth(by actions: [Action]) -> Int {
    var growth: Int = 0
    // The load of the timer with each ID, after the actions so far.
    var loads: [String: Int] = [:]
    for action in actions {
      growth += action.timerLoad
      guard let id = action.timerID ?? action.recurrence?.id else { continue }
      growth -= loads[id] ?? self.load(ofTimer: id, replacedBy: action)
      loads[id] = action.timerLoad
    }
    return growth
  }

  /// Returns the load of the pending timer with this ID, or 0 if there is none.
  ///
  /// The load of an unconfirmed timer is not tracked by ID, so that of its replacement is used
  /// instead.
  private func load(ofTimer id: String, replacedBy action: Action) -> Int {
    if let due = self.timersByID[Text(id)], let timer = self.timers[due] {
      return Self.load(ofTimer: timer.command, id: id)
    }
    return self.unconfirmed.mentions(timer: id) ? max(action.timerLoad, 1) : 0
  }
}

extension Action {
  /// How much the timer that the action sets counts towards the limit of timers; 0 if it sets none.
  var timerLoad: Int {
    switch self {
    case .schedule(let command, _, let id): ApplicationState.load(ofTimer: command, id: id)
    case .recur(let command, _, _, _, let id): ApplicationState.load(ofTimer: command, id: id)
    case .cancel, .publish, .perform, .request, .cancelEffect, .cancelKeepingCompletion,
      .completing:
      0
    }
  }
}
