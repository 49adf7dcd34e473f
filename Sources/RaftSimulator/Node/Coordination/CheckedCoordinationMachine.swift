import Raft
import RaftCoordination
import RaftSessions

/// A machine for sessions, locks and keys: the library's, or one in which a test has planted a bug.
protocol CoordinationMachine: SynchronousStateMachine
where
  Command == SessionCommand<Coordination.Command>,
  Response == SessionResponse<Coordination.Response>
{
  /// The state behind the sessions.
  var machine: Coordination { get }

  var sessionCount: Int { get }

  func respond(_ query: Coordination.Query) -> Coordination.Answer
}

extension SessionMachine: CoordinationMachine where Machine == Coordination {
  func respond(_ query: Coordination.Query) -> Coordination.Answer { self.machine.answer(query) }
}

/// A run's machines and clients, with the record of what they did.
struct CoordinationWorkload<Machine: CoordinationMachine>: UserWorkload {
  let record: CoordinationRecord
  let machine: @Sendable () -> Machine

  init(_ machine: @escaping @Sendable () -> Machine) {
    self.record = CoordinationRecord(machine())
    self.machine = machine
  }

  func guest(of node: NodeID) -> any UserMachine {
    CheckedCoordinationMachine(record: self.record, machine: self.machine())
  }

  /// A command without a session, as programs write them that know of none.
  func command(_ random: Chance) -> [UInt8] {
    var random = random
    let key = "plain/\(random.number(in: 0...4))"
    let value = UInt8(random.number(in: 0...255))
    var writer = PayloadWriter()
    Machine.encode(.plain(.commit(.init([.put(key, [value])]))), into: &writer)
    return writer.bytes
  }

  func client(_ number: Int, of simulation: NodeRun) -> (any UserMachineClient)? {
    number == 1 ? nil : CoordinatingClient(number, of: simulation, self.record)
  }
}

/// What a client can ask of a node's user machine without a write.
protocol CoordinationReplica: UserMachine {
  func respond(_ query: Coordination.Query) -> Coordination.Answer
}

/// One node's machine, whose every step is compared with the record.
struct CheckedCoordinationMachine<Machine: CoordinationMachine>: CoordinationReplica {
  let record: CoordinationRecord
  var machine: Machine

  /// What is quickly said; ``judgement(of:)`` looks at everything.
  var state: String {
    let state = self.machine.machine
    let holders = CoordinatingClient.names.map { name in
      state.holders(of: name).map { "\($0.claim):\($0.token)" }.joined(separator: " ")
    }
    return "revision \(state.revision), \(state.claimCount) claims, \(self.machine.sessionCount) "
      + "sessions, holders \(holders.joined(separator: "; "))"
  }

  var digest: UInt64? { self.machine.digest }

  func respond(_ query: Coordination.Query) -> Coordination.Answer { self.machine.respond(query) }

  mutating func apply(_ command: [UInt8], in context: ApplyContext) async throws -> Finding? {
    let command = try Machine.decode(PayloadReader(command))
    let response = try Self.apply(command, to: &self.machine, in: context)
    do throws(Finding) {
      try self.record.applied(command, response, in: context, leaving: self.machine.machine)
      return nil
    } catch {
      return error
    }
  }

  /// Not asynchronous, so that no other node's step comes between.
  private static func apply(
    _ command: Machine.Command, to machine: inout Machine, in context: ApplyContext
  ) throws -> Machine.Response {
    try machine.apply(command, in: context)
  }

  mutating func freeze() async throws -> any FrozenState { try await self.machine.freeze() }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    try await self.machine.restore(from: snapshot, reading: content)
  }

  func judgement(of commands: [SimulatedCommand]) -> Finding? {
    do throws(Finding) {
      try self.record.ended(with: self.machine.machine)
      return nil
    } catch {
      return error
    }
  }
}
