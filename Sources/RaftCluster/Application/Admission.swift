import Raft
import RaftCollections
import RaftConcurrency
import RaftCoordination

/// What a replica knows in order to reject the commands that would add to too many effects or timers.
///
/// A state in memory cannot be rolled back, so a command must be rejected before it runs, when its actions
/// are unknown. The replica therefore remembers the names of the commands that have added effects or timers
/// while at least half of the limit was used, and rejects those at the limit. Other commands go on.
///
/// This decides only what enters the log, never what an entry does. So replicas need not agree on it, and
/// the commands that are in flight may exceed a limit.
struct Admission: Sendable {
  /// The names of the commands that have added to a long backlog of side effects.
  var effectCommands: Set<String> = []
  /// The names of the commands that have added to many pending timers.
  var timerCommands: Set<String> = []
  /// How many more commands pass a full backlog; none once side effects are performed here.
  var startupAllowance: Int = 1000
}

extension ApplicationService {
  /// With more unconfirmed actions, writes are rejected.
  private static let unconfirmedBytesMax: Int = 64 << 20

  /// How many more side effects the backlog takes.
  var effectRoom: Int { max(self.limits.effectCountMax, 1) - self.read { $0.effectLoad } }

  /// Remembers a command if it has asked for an effect, and the backlog is at least half full with it.
  func noteEffects(in actions: [Action], of name: () -> String?) {
    let count: Int = actions.count { $0.effectLoad > 0 }
    guard count > 0, 2 * (self.effectRoom - count) <= self.limits.effectCountMax, let name = name()
    else { return }
    self.admission.withLock { _ = $0.effectCommands.insert(name) }
  }

  /// Whether commands with this name wait while the backlog is full.
  func asksForEffects(_ name: String) -> Bool {
    self.admission.withLock { $0.effectCommands.contains(name) }
  }

  func forgetWhatAsksForEffects() { self.admission.withLock { $0.effectCommands = [] } }

  /// Remembers a command if it leaves more timers than it has found, and at least half of their limit.
  ///
  /// Call it before the state has the actions.
  func noteTimers(in actions: [Action], of name: () -> String?) {
    let load: Int = actions.reduce(0) { $0 + $1.timerLoad }
    guard load > 0 else { return }
    let fills: Bool = self.read { state in
      state.timerLoad + load >= self.limits.timerCountMax / 2 && state.timerGrowth(by: actions) > 0
    }
    guard fills, let name = name() else { return }
    self.admission.withLock { _ = $0.timerCommands.insert(name) }
  }

  /// Why commands with these names must be rejected.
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

  private func setsTimers(_ names: [String]) -> Bool {
    self.admission.withLock { !$0.timerCommands.isDisjoint(with: names) }
  }

  /// Whether these commands are taken although the backlog of side effects is full.
  ///
  /// The backlog could never shrink without the writes of handlers, and without those that a program makes
  /// before it starts its handler, such as migrations. So these pass.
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
  /// By how much these actions would raise the ``timerLoad``; less than zero if they lower it.
  fileprivate func timerGrowth(by actions: [Action]) -> Int {
    var growth: Int = 0
    // The load that each ID has after the actions so far.
    var loads: [String: Int] = [:]
    for action in actions {
      growth += action.timerLoad
      guard let id = action.timerID ?? action.recurrence?.id else { continue }
      growth -= loads[id] ?? self.load(ofTimer: id, replacedBy: action)
      loads[id] = action.timerLoad
    }
    return growth
  }

  /// The load of the pending timer with this ID; one that is not confirmed counts as its replacement does.
  private func load(ofTimer id: String, replacedBy action: Action) -> Int {
    if let due = self.timersByID[Text(id)], let timer = self.timers[due] {
      return Self.load(ofTimer: timer.command, id: id)
    }
    return self.unconfirmed.mentions(timer: id) ? max(action.timerLoad, 1) : 0
  }
}

extension Action {
  /// How much the timer that it sets counts towards their limit.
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
