import Raft
import RaftConcurrency

/// Finds out which actions operations in memory would ask for, by applying them to a copy of the state.
///
/// ``Admission`` needs that while a queue of side effects is full. The first change of a copy
/// duplicates the collection that it touches, and writes wait meanwhile. Slow trials are therefore
/// spaced out, so that they take at most a tenth of the time.
final class ActionTrial<Machine: StateMachine>: Sendable {
  private typealias Apply = @Sendable (Machine, [Machine.Command], ApplyContext) -> [Action]

  /// A shorter trial costs about as much as the write itself.
  private static var freeTimeMax: Duration { .milliseconds(2) }

  private let apply: Apply
  private let clock: any NodeClock
  /// No trial begins before this time.
  private let nextStart = Guarded(Instant(nanoseconds: .min))

  /// `nil` unless the machine is a ``ReplicatedState`` whose copies share no objects.
  init?(on clock: any NodeClock) {
    guard let state = Machine.self as? any ReplicatedState.Type,
      !TypeLayout(Machine.self).mayHoldObjects
    else { return nil }
    self.apply = state.trial(of: Machine.self)
    self.clock = clock
  }

  /// Returns the actions of the commands of one call; `nil` if no trial may run now.
  ///
  /// The caller must hold the machine.
  func actions(
    of commands: [Machine.Command], on machine: Machine, at time: Timestamp, version: Int
  )
    -> [Action]?
  {
    let start: Instant = self.clock.now()
    guard self.nextStart.withLock({ $0 <= start }) else { return nil }
    let buffer = ActionBuffer(for: Machine.self)
    buffer.isEvaluating = true
    let context = ApplyContext(
      logID: LogID(leader: Vote.initial.leader, index: 0), timestamp: time,
      version: commands.reduce(version) { max($0, Machine.version(of: $1)) }, featureLevel: 3,
      actions: buffer)
    let actions: [Action] = self.apply(machine, commands, context)
    let duration: Duration = self.clock.now() - start
    if duration > Self.freeTimeMax { self.nextStart.withLock { $0 = start + duration * 10 } }
    return actions
  }
}

extension ReplicatedState {
  /// Returns the function that applies commands to a copy; `Machine` must be `Self`.
  fileprivate static func trial<Machine: StateMachine>(of _: Machine.Type)
    -> @Sendable (Machine, [Machine.Command], ApplyContext) -> [Action]
  {
    { machine, commands, context in
      var copy: Self = unwrap(machine, as: Self.self)
      return commands.flatMap { command -> [Action] in
        _ = try? copy.apply(unwrap(command, as: AnyOperation<Self>.self), in: context)
        return context.actions?.take().actions ?? []
      }
    }
  }
}

extension Forwarding {
  /// Returns the error for commands on which ``Admission`` has this verdict; `nil` if they may enter the log.
  func rejection(
    of commands: [Machine.Command], after verdict: Admission.Verdict, until deadline: Deadline
  )
    async -> ClusterError?
  {
    switch verdict {
    case .admitted: return nil
    case .rejected(let error): return error
    case .dependsOnQueues: break
    }
    guard self.runsCommandsOnEveryReplica else { return nil }
    guard let trial, let application else { return .fullBacklog }
    let (time, version): (Timestamp, Int) = (self.now, self.node.metrics.machineVersion)
    let actions: [Action]?? = try? await self.node.read(.local, retryingFor: deadline.remaining) {
      trial.actions(of: commands, on: $0, at: time, version: version)
    }
    guard case let actions?? = actions, !application.addsToFullQueue(actions) else {
      return .fullBacklog
    }
    return nil
  }
}
