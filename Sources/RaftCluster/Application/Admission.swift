import Raft
import RaftCollections
import RaftConcurrency
import RaftCoordination

/// The state of admission control, which rejects commands while there are too many effects or
/// timers.
///
/// A command in memory must be rejected before it enters the log, when its actions are still unknown.
/// The replica therefore remembers the names of the commands that added effects or timers while at
/// least half of the limit was in use. At the limit it rejects commands with those names, and admits
/// all others.
///
/// One name can stand for many queues of effects, and a receiver that is down must stop only its own.
/// So the backlog can grow to twice its limit, but a queue is *full* once it holds as much as is left
/// of that. Between the two limits, a command's queues decide if they can be found out: on SQLite the
/// leader rolls the command back, and in memory it is first tried on a copy (``ActionTrial``). A timer
/// that fails this check is retried as other failed timers are. So timers are checked only if the receiver
/// of their long queue seems to be down. Otherwise the backlog soon shrinks, and all timers with the
/// name wait in their order.
///
/// Admission decides only what enters the log, never what an entry does. So replicas need not agree
/// on it, and commands that are already in flight may exceed a limit.
struct Admission: Sendable {
  /// What becomes of commands.
  enum Verdict {
    case admitted
    case rejected(ClusterError)
    /// They are rejected only if they add to a full queue.
    case dependsOnQueues

    var isAdmitted: Bool { if case .admitted = self { true } else { false } }
    var dependsOnQueues: Bool { if case .dependsOnQueues = self { true } else { false } }
  }

  /// The queues that were at least half full when commands added to them, by the names of those.
  ///
  /// It has all commands that added side effects while the host was short of memory, perhaps with no queue.
  var effectCommands: [String: Set<String?>] = [:]
  /// The names of the commands that added timers while at least half of their limit was in use.
  var timerCommands: Set<String> = []
  /// The names of the commands that added timers or effects while the host was short of memory for them.
  var memoryCommands: Set<String> = []
  /// The names of the commands that have passed a full backlog because of who wrote them.
  ///
  /// The writer is unknown when a command runs, so their queues never decide.
  var exemptCommands: Set<String> = []
  /// How many more local commands may bypass a full backlog; 0 once `performEffects` was called.
  var startupAllowance: Int = 1000
}

extension ApplicationService {
  /// The size of the unconfirmed actions above which all writes are rejected.
  private static let unconfirmedBytesMax: Int = 64 << 20

  /// The load up to which timers ask for side effects while the host is short of memory, so that they still go on.
  private static var scarceLoadMax: Int { 16 }

  /// How many more side effects timers may ask for; zero or negative if the backlog is full.
  var effectRoom: Int { self.read(self.effectRoom(in:)) }

  func effectRoom(in state: ApplicationState) -> Int {
    let loadMax: Int = max(self.limits.effectCountMax, 1)
    let isScarce: Bool = self.isShortOfMemory(state.pendingMemory)
    return (isScarce ? min(loadMax, Self.scarceLoadMax) : loadMax) - state.effectLoad
  }

  /// Remembers a command's name if it adds to a queue that is at least half full, or to a host that is.
  func noteEffects(in actions: [Action], of name: () -> String?) {
    let load: Int = actions.reduce(0) { $0 + $1.effectLoad }
    guard load > 0 else { return }
    let (longQueues, fillsHost): ([String?], Bool) = self.read { state in
      let long: [Action] = actions.filter {
        $0.effectLoad > 0 && self.isLong($0.queue, adding: load, in: state)
      }
      return (long.map(\.queue), self.isShortOfMemory(2 * state.pendingMemory))
    }
    guard !longQueues.isEmpty || fillsHost, let name = name() else { return }
    self.admission.withLock { admission in
      admission.effectCommands[name, default: []].formUnion(longQueues)
      if fillsHost { admission.memoryCommands.insert(name) }
    }
  }

  /// Decides on the timers with this name while there is no ``effectRoom``.
  func verdict(onTimersNamed name: String) -> Admission.Verdict {
    guard let queues = self.admission.withLock({ $0.effectCommands[name] }) else {
      return .admitted
    }
    return self.read { state in
      if self.isShortOfMemory(state.pendingMemory) { return .rejected(.fullBacklog) }
      let long: Set<String?> = queues.filter { self.isLong($0, in: state) }
      guard !long.isEmpty else { return .admitted }
      let isStuck: Bool = long.contains { queue in
        guard let queue else { return false }
        return state.pending.retried[queue] > 0 || state.holds.queues[Text(queue)] != nil
          || state.pending.unfinished[queue] > state.pending.backlog[queue]
      }
      return isStuck && self.queueRoom(in: state) > 0
        ? .dependsOnQueues : .rejected(.fullBacklog)
    }
  }

  /// Forgets which commands request side effects; it is called once the backlog has shrunk.
  func forgetWhatAsksForEffects() {
    guard !self.read({ self.isShortOfMemory(2 * $0.pendingMemory) }) else { return }
    self.admission.withLock { admission in
      admission.effectCommands = [:]
      admission.exemptCommands = []
    }
  }

  /// Remembers a command's name if it increases the timers to at least half of a limit.
  ///
  /// Call it before the actions are added to the state.
  func noteTimers(in actions: [Action], of name: () -> String?) {
    let load: Int = actions.reduce(0) { $0 + $1.timerLoad }
    guard load > 0 else { return }
    let (fillsGroup, fillsHost): (Bool, Bool) = self.read { state in
      let fillsGroup: Bool = state.timerLoad + load >= self.limits.timerCountMax / 2
      let fillsHost: Bool = self.isShortOfMemory(2 * (state.pendingMemory + 1024 * load))
      let grows: Bool = (fillsGroup || fillsHost) && state.timerGrowth(by: actions) > 0
      return (grows && fillsGroup, grows && fillsHost)
    }
    guard fillsGroup || fillsHost, let name = name() else { return }
    self.admission.withLock { admission in
      if fillsGroup { admission.timerCommands.insert(name) }
      if fillsHost { admission.memoryCommands.insert(name) }
    }
  }

  /// Decides whether commands may enter the log.
  ///
  /// - Parameters:
  ///   - areOfClient: Whether the commands come from another process, and so get no startup
  ///     allowance.
  ///   - names: Returns the names of the commands. It is called only when a limit is reached.
  func verdict(areOfClient: Bool = false, on names: () -> [String]) -> Admission.Verdict {
    let load: (effects: Int, timers: Int, unconfirmedBytes: Int, memory: Int) = self.read {
      ($0.effectLoad, $0.timerLoad, $0.unconfirmed.byteCount, $0.pendingMemory)
    }
    func rejected(_ reason: String) -> Admission.Verdict {
      .rejected(ClusterError(.overloaded, reason))
    }
    if load.unconfirmedBytes > Self.unconfirmedBytesMax {
      return rejected("the leader has not logged the last timers, events and effects")
    }
    if load.timers >= max(self.limits.timerCountMax, 1), self.knows(names(), as: \.timerCommands) {
      return rejected(
        "the pending timers have reached their limit of \(self.limits.timerCountMax), and this "
          + "operation sets more: cancel some, or raise ServerOptions.timerCountMax")
    }
    if self.isShortOfMemory(load.memory), !Self.isInHandler.get(),
      self.knows(names(), as: \.memoryCommands)
    {
      return rejected(
        "the timers and effects of this group take their share of the host's memory, and this "
          + "operation adds more: cancel some, or raise RaftHostOptions.memoryBytesMax")
    }
    guard load.effects >= max(self.limits.effectCountMax, 1) else { return .admitted }
    return self.verdict(
      inFullBacklog: names(), areOfClient: areOfClient,
      hasRoomForOthers: load.effects / 2 < max(self.limits.effectCountMax, 1))
  }

  /// Returns whether any of the actions adds to a queue that is full.
  func addsToFullQueue(_ actions: [Action]) -> Bool {
    self.read { state in
      let room: Int = self.queueRoom(in: state)
      return actions.contains { $0.effectLoad > 0 && state.load(of: $0.queue) >= room }
    }
  }

  /// Returns whether a command that only the leader runs is rolled back if it adds to a full queue.
  func checksQueues(of name: () -> String) -> Bool {
    self.effectRoom <= 0 && !self.knows([name()], as: \.exemptCommands)
  }

  /// Returns whether a timer fails if it adds to a full queue.
  func checksQueuesOfTimer(named name: () -> String) -> Bool {
    self.effectRoom <= 0 && self.verdict(onTimersNamed: name()).dependsOnQueues
  }

  /// Returns whether a queue is at least half full with this further load.
  private func isLong(_ queue: String?, adding load: Int = 0, in state: ApplicationState) -> Bool {
    3 * (state.load(of: queue) + load) >= max(self.queueRoom(in: state) - load, 1)
  }

  /// What is left of twice the limit of the backlog; a queue with that load is full.
  private func queueRoom(in state: ApplicationState) -> Int {
    2 * self.limits.backlogMax - state.pending.unfinished.total - state.unconfirmed.effectLoad
  }

  /// Returns whether a group with so many bytes of timers and effects has its share of the host's memory.
  private func isShortOfMemory(_ byteCount: Int) -> Bool {
    self.limits.pendingBudget.map { byteCount >= 2 * $0.free } ?? false
  }

  private func knows(_ names: [String], as kind: (Admission) -> Set<String>) -> Bool {
    self.admission.withLock { !kind($0).isDisjoint(with: names) }
  }

  /// Decides on commands while the backlog of side effects is full.
  ///
  /// Commands that are not known to add to a long queue are admitted. So are the writes of effect
  /// handlers, and a limited number of writes that a program makes before it starts its handler,
  /// such as migrations. Without those, the backlog could never shrink.
  private func verdict(inFullBacklog names: [String], areOfClient: Bool, hasRoomForOthers: Bool)
    -> Admission.Verdict
  {
    let isOfHandler: Bool = Self.isInHandler.get()
    let queues: [String?] = self.admission.withLock { admission in
      Set(names).flatMap { admission.effectCommands[$0] ?? [] }
    }
    let isSuspect: Bool = self.read { state in queues.contains { self.isLong($0, in: state) } }
    return self.admission.withLock { admission in
      let isEarly: Bool = !areOfClient && admission.startupAllowance >= names.count
      if isOfHandler || isEarly {
        if isSuspect, !isOfHandler { admission.startupAllowance -= names.count }
        admission.exemptCommands.formUnion(names)
        return .admitted
      }
      guard isSuspect else { return .admitted }
      let isExempt: Bool = self.canRollBack && !admission.exemptCommands.isDisjoint(with: names)
      return hasRoomForOthers && !isExempt ? .dependsOnQueues : .rejected(.fullBacklog)
    }
  }
}

extension ClusterError {
  static let fullBacklog = ClusterError(
    .overloaded,
    "the backlog of effects is full, and this operation asks for more: see pendingEffects(), retry or "
      + "remove those that are given up, and check that every server calls performEffects")
}

extension ApplicationState {
  /// Returns the load of a queue, with its unconfirmed effects.
  fileprivate func load(of queue: String?) -> Int {
    self.pending.unfinished[queue] + self.unconfirmed.effectLoads[queue]
  }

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
