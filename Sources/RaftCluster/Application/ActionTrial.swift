import Raft
import RaftConcurrency

/// Finds out which actions operations in memory would ask for, by applying them to a copy of the state.
///
/// ``Admission`` needs that while a queue of side effects is full. The first change of a copy
/// duplicates the collection that it touches, and writes wait meanwhile. Slow copies are therefore
/// spaced out, so that they take at most a tenth of the time, and the trials that have waited for
/// one share it.
///
/// Invariant: an operation meets only a state that it could meet in the log, so it cannot trap on
/// anything else. A copy is newer than the requests for its trials, and is dropped when one throws.
final class ActionTrial<Machine: StateMachine>: Sendable {
  /// The commands of one call or of one timer.
  struct Request: Sendable {
    let commands: [Machine.Command]
    var timer: (due: Stamp, value: ApplicationState.Timer)?
    /// A moment at which this replica had applied all that the commands may rely on.
    let arrival: Instant
  }

  private struct Copy {
    var machine: Machine
    let madeAt: Instant
    /// What its trials have asked for, which may cancel timers.
    var actions = UnconfirmedActions()
  }

  /// Applies a command, and returns whether it has not thrown.
  private typealias Apply = @Sendable (inout Machine, Machine.Command, ApplyContext) -> Bool

  /// A shorter trial costs about as much as the write itself.
  private static var freeTimeMax: Duration { .milliseconds(2) }

  /// Rejects trials that come faster than they can be made.
  let gate: CallGate
  private let apply: Apply
  private let clock: any NodeClock
  private let state = Guarded((shared: Copy?.none, nextCopy: Instant(nanoseconds: .min)))

  /// `nil` unless the machine is a ``ReplicatedState`` whose copies share no objects.
  init?(on clock: any NodeClock) {
    guard let state = Machine.self as? any ReplicatedState.Type,
      !TypeLayout(Machine.self).mayHoldObjects
    else { return nil }
    self.apply = state.trial(of: Machine.self)
    self.clock = clock
    self.gate = CallGate(for: "writes beside a full queue of effects", clock: clock)
  }

  /// The earliest time at which a further copy is made.
  var nextCopy: Instant { self.state.withLock { $0.nextCopy } }

  /// Returns the actions of a request; `nil` if it must wait for ``nextCopy``.
  ///
  /// The caller must hold the machine.
  func actions(of request: Request, on machine: Machine, at time: Timestamp, version: Int)
    -> [Action]?
  {
    let start: Instant = self.clock.now()
    var shared: Copy? = self.state.withLock { state in
      state.shared.map { request.arrival < $0.madeAt } == true ? state.shared.take() : nil
    }
    let isNew: Bool = shared == nil
    guard !isNew || self.nextCopy <= start else { return nil }
    var copy: Copy = shared.take() ?? Copy(machine: machine, madeAt: start)
    let (actions, hasThrown): ([Action], Bool) = self.run(request, on: &copy, time, version)
    let duration: Duration = self.clock.now() - start
    let isSlow: Bool = isNew && duration > Self.freeTimeMax
    self.state.withLock { state in
      if isSlow { state.nextCopy = start + duration * 10 }
      state.shared = start < state.nextCopy && !hasThrown ? copy : nil
    }
    if isSlow { self.releaseCopy(at: self.nextCopy) }
    return actions
  }

  private func run(_ request: Request, on copy: inout Copy, _ time: Timestamp, _ version: Int)
    -> (actions: [Action], hasThrown: Bool)
  {
    if let timer = request.timer, copy.actions.replaces(timer.value, at: timer.due) {
      return ([], false)
    }
    let buffer = ActionBuffer(for: Machine.self)
    buffer.isEvaluating = true
    buffer.timer = request.timer.map { ($0.due.time, $0.value.outcome) }
    let context = ApplyContext(
      logID: LogID(leader: Vote.initial.leader, index: 0), timestamp: time,
      version: request.commands.reduce(version) { max($0, Machine.version(of: $1)) },
      featureLevel: 3, actions: buffer)
    var actions: [Action] = []
    for command in request.commands {
      guard self.apply(&copy.machine, command, context) else { return (actions, true) }
      actions += buffer.take().actions
    }
    copy.actions.append(Cause(index: 0, time: time, actions: actions))
    return (actions, false)
  }

  private func releaseCopy(at end: Instant) {
    Task(executorPreference: self.clock.taskExecutor) {
      await self.clock.sleep(until: end)
      self.state.withLock { if $0.nextCopy == end { $0.shared = nil } }
    }
  }
}

extension ReplicatedState {
  /// Returns the function that applies a command; `Machine` must be `Self`.
  fileprivate static func trial<Machine: StateMachine>(of _: Machine.Type)
    -> @Sendable (inout Machine, Machine.Command, ApplyContext) -> Bool
  {
    { machine, command, context in
      withUnsafeMutablePointer(to: &machine) { pointer in
        pointer.withMemoryRebound(to: Self.self, capacity: 1) { state in
          _ = try? state.pointee.apply(unwrap(command, as: AnyOperation<Self>.self), in: context)
          return context.actions?.hasFailure != true
        }
      }
    }
  }
}

extension Forwarding {
  /// Returns the errors of the calls that must not enter the log after these verdicts of ``Admission``.
  ///
  /// The retry of a write that has taken effect adds nothing, and so passes.
  func rejections(
    of calls: [(commands: [Machine.Command], key: String?, verdict: Admission.Verdict)],
    until deadline: Deadline
  ) async -> [ClusterError?] {
    let needsTrial: Bool =
      self.runsCommandsOnEveryReplica && calls.contains { $0.verdict.dependsOnQueues }
    let keys: [String] = calls.compactMap { $0.verdict.isAdmitted ? nil : $0.key }
    var applied: Set<String> = []
    // The read also brings the state up to date for the trials.
    if needsTrial || !keys.isEmpty {
      do { applied = try await self.appliedKeys(among: keys, within: deadline.remaining) } catch {
        return calls.map { $0.verdict.isAdmitted ? nil : error }
      }
    }
    let arrival: Instant = self.node.clock.now()
    var errors: [ClusterError?] = []
    for call in calls {
      switch call.key.map(applied.contains) == true ? .admitted : call.verdict {
      case .admitted: errors.append(nil)
      case .rejected(let error): errors.append(error)
      case .dependsOnQueues where !needsTrial: errors.append(nil)
      case .dependsOnQueues:
        let passes: Bool? = await self.passesTrial(
          .init(commands: call.commands, arrival: arrival), until: deadline)
        errors.append(passes == true ? nil : .fullBacklog)
      }
    }
    return errors
  }

  /// Returns whether a trial shows that the commands add to no full queue; `nil` if no copy can be made in time.
  func passesTrial(_ request: ActionTrial<Machine>.Request, until deadline: Deadline) async -> Bool?
  {
    guard let trial, let application else { return false }
    while true {
      let (time, version): (Timestamp, Int) = (self.now, self.node.metrics.machineVersion)
      let result: [Action]?? = try? await self.node.read(
        .local, retryingFor: deadline.remaining, through: request.timer == nil ? trial.gate : nil
      ) { machine -> [Action]? in
        // The entry of a timer that is cancelled meanwhile does nothing.
        if let timer = request.timer,
          application.read({
            $0.timers[timer.due] == nil || $0.unconfirmed.replaces(timer.value, at: timer.due)
          })
        {
          return []
        }
        return trial.actions(of: request, on: machine, at: time, version: version)
      }
      guard let result else { return false }
      if let actions = result { return !application.addsToFullQueue(actions) }
      guard trial.nextCopy < deadline.end, !Task.isCancelled else { return nil }
      await self.node.clock.sleep(until: trial.nextCopy)
    }
  }
}
