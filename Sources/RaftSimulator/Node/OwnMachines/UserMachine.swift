import Raft

/// What a run must know of a workload, whatever its machine.
protocol UserWorkload: Sendable {
  /// An encoded command, drawn with this generator.
  func command(_ random: Chance) -> [UInt8]

  /// The newest version of the machine.
  var version: Int { get }

  /// The version that an encoded command needs.
  func version(of command: [UInt8]) -> Int

  /// The machine of a node that starts.
  func guest(of node: NodeID) -> any UserMachine

  /// The client with this number; `nil` for one that reads and writes registers, whose commands
  /// carry one of the user machine.
  func client(_ number: Int, of simulation: NodeRun) -> (any UserMachineClient)?
}

extension UserWorkload {
  var version: Int { 1 }

  func version(of command: [UInt8]) -> Int { 1 }

  func client(_ number: Int, of simulation: NodeRun) -> (any UserMachineClient)? { nil }
}

/// A client that knows what the user machine can do.
protocol UserMachineClient {
  /// Makes one random request.
  func turn(_ random: inout Random) async

  /// Ends what is under way, after the last turn.
  func finish() async
}

/// A machine of the caller's own within a simulated one.
protocol UserMachine: Sendable {
  /// The whole state in words.
  var state: String { get }

  /// The fingerprint of the state, if the machine offers one.
  var digest: UInt64? { get }

  /// Applies an encoded command; returns what is wrong afterwards.
  mutating func apply(_ command: [UInt8], in context: ApplyContext) async throws -> Finding?

  mutating func freeze() async throws -> any FrozenState

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws

  /// What is wrong with the machine after exactly these commands.
  func judgement(of commands: [SimulatedCommand]) -> Finding?
}

/// The adapter that carries a machine of this type.
struct UserMachineAdapter<Machine: StateMachine>: UserMachine {
  let workload: MachineWorkload<Machine>
  var machine: Machine

  var state: String { self.workload.state(self.machine) }

  var digest: UInt64? { self.machine.digest }

  mutating func apply(_ command: [UInt8], in context: ApplyContext) async throws -> Finding? {
    _ = try await self.machine.apply(
      try Machine.decode(PayloadReader(command[...])), in: context)
    return self.workload.invariant(self.machine).map { Finding(.invariant, $0) }
  }

  mutating func freeze() async throws -> any FrozenState {
    try await self.machine.freeze()
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    try await self.machine.restore(from: snapshot, reading: content)
  }

  func judgement(of commands: [SimulatedCommand]) -> Finding? {
    do {
      let own = try commands.map { try Machine.decode(PayloadReader($0.guest[...])) }
      return self.workload.judgement(self.machine, own).map { Finding(.invariant, $0) }
    } catch {
      return Finding(.invariant, "a command cannot be decoded: \(error)")
    }
  }
}
