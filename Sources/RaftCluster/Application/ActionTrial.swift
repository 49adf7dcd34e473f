import Raft
import RaftConcurrency

/// Finds out which actions operations in memory would ask for, by applying them to a copy of the state.
///
/// ``Admission`` needs that while a queue of side effects is full. The first change of a copy
/// duplicates the collection that it touches, and writes wait meanwhile. After a slow trial, further
/// ones therefore go on with its copy, so that copying takes at most a tenth of the time. That copy
/// is a little out of date, which can only admit or reject a command wrongly.
final class ActionTrial<Machine: StateMachine>: Sendable {
  /// When a timer is due, and the outcome that it gets as a completion.
  typealias Timer = (due: Timestamp, outcome: (any Sendable)?)
  private typealias Apply = @Sendable (inout Machine, Machine.Command, ApplyContext) -> Void

  /// A shorter trial costs about as much as the write itself.
  private static var freeTimeMax: Duration { .milliseconds(2) }

  /// Rejects trials that come faster than they can be made.
  let gate: CallGate
  private let apply: Apply
  private let clock: any NodeClock
  /// The copy of a slow trial; only the holder of the machine uses it.
  private let keptCopy = Guarded<(machine: Machine?, end: Instant)>((nil, .distantFuture))

  /// `nil` unless the machine is a ``ReplicatedState`` whose copies share no objects.
  init?(on clock: any NodeClock) {
    guard let state = Machine.self as? any ReplicatedState.Type,
      !TypeLayout(Machine.self).mayHoldObjects
    else { return nil }
    self.apply = state.trial(of: Machine.self)
    self.clock = clock
    self.gate = CallGate(for: "writes beside a full queue of effects", clock: clock)
  }

  /// Returns the actions of the commands of one call; the caller must hold the machine.
  func actions(
    of commands: [Machine.Command], asTimer timer: Timer?, on machine: Machine, at time: Timestamp,
    version: Int
  ) -> [Action] {
    let start: Instant = self.clock.now()
    let buffer = ActionBuffer(for: Machine.self)
    buffer.isEvaluating = true
    buffer.timer = timer
    let context = ApplyContext(
      logID: LogID(leader: Vote.initial.leader, index: 0), timestamp: time,
      version: commands.reduce(version) { max($0, Machine.version(of: $1)) }, featureLevel: 3,
      actions: buffer)
    var kept: Machine? = self.keptCopy.withLock { $0.machine.take() }
    let isNew: Bool = kept == nil
    var copy: Machine = kept.take() ?? machine
    let actions: [Action] = commands.flatMap { command -> [Action] in
      self.apply(&copy, command, context)
      return buffer.take().actions
    }
    let now: Instant = self.clock.now()
    if isNew, now - start > Self.freeTimeMax {
      self.keep(copy, until: start + (now - start) * 10)
    } else if !isNew {
      self.keptCopy.withLock { if now < $0.end { $0.machine = copy } }
    }
    return actions
  }

  private func keep(_ copy: Machine, until end: Instant) {
    self.keptCopy.withLock { $0 = (copy, end) }
    Task(executorPreference: self.clock.taskExecutor) {
      await self.clock.sleep(until: end)
      self.keptCopy.withLock { if $0.end == end { $0 = (nil, Instant(nanoseconds: .min)) } }
    }
  }
}

extension ReplicatedState {
  /// Returns the function that applies a command; `Machine` must be `Self`.
  fileprivate static func trial<Machine: StateMachine>(of _: Machine.Type)
    -> @Sendable (inout Machine, Machine.Command, ApplyContext) -> Void
  {
    { machine, command, context in
      withUnsafeMutablePointer(to: &machine) { pointer in
        pointer.withMemoryRebound(to: Self.self, capacity: 1) { state in
          _ = try? state.pointee.apply(unwrap(command, as: AnyOperation<Self>.self), in: context)
        }
      }
    }
  }
}

extension Forwarding {
  /// Returns the error for commands on which ``Admission`` has this verdict; `nil` if they may enter the log.
  func rejection(
    of commands: [Machine.Command], after verdict: Admission.Verdict, until deadline: Deadline
  ) async -> ClusterError? {
    switch verdict {
    case .admitted: return nil
    case .rejected(let error): return error
    case .dependsOnQueues: break
    }
    guard self.runsCommandsOnEveryReplica else { return nil }
    do {
      try await self.checkQueues(of: commands, asTimer: nil, within: deadline.remaining)
      return nil
    } catch {
      return .fullBacklog
    }
  }

  /// Throws unless a trial shows that the commands add to no full queue.
  func checkQueues(
    of commands: [Machine.Command], asTimer timer: ActionTrial<Machine>.Timer?,
    within limit: Duration
  ) async throws(ClusterError) {
    guard let trial, let application else { throw .fullBacklog }
    let (time, version): (Timestamp, Int) = (self.now, self.node.metrics.machineVersion)
    let actions: [Action] = try await self.node.read(
      .local, retryingFor: limit, through: timer == nil ? trial.gate : nil
    ) {
      trial.actions(of: commands, asTimer: timer, on: $0, at: time, version: version)
    }
    if application.addsToFullQueue(actions) { throw .fullBacklog }
  }
}
