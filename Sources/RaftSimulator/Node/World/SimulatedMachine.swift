import Raft

/// A client's command: set a register to a value that no other command writes.
struct SimulatedCommand: Hashable, Sendable {
  /// The number of the command, and the value.
  let value: UInt64
  /// Which register.
  let key: Int
  /// What the register must hold, if that matters; 0 for never written.
  let expected: UInt64?
  /// The command for the user's own machine; empty if the run has none.
  var guest: [UInt8] = []
  /// The version of the state machine that it needs.
  var version = 1
}

/// Some registers, and the list of all commands that ever reached them; beside them the user's own
/// machine, if the run is there for one.
final class SimulatedMachine: SynchronousStateMachine, ChangeMachine, @unchecked Sendable {
  /// A command at its index, and whether it changed anything.
  struct Line: Hashable, Sendable {
    let index: LogIndex
    let command: SimulatedCommand
    let isEffective: Bool
  }

  /// The response: where its command stands, and what the register held before.
  struct Response: Hashable, Sendable, Codable {
    let index: LogIndex
    let isEffective: Bool
    let found: UInt64
    /// Makes it longer than a part of a change.
    var padding: [UInt8]?
  }

  struct Failure: Error {}

  static let keyCount = 5
  /// Each start limits its node to a lower one.
  static let version = Membership.Terms.machineVersions.upperBound

  static func version(of command: SimulatedCommand) -> Int { command.version }

  let server: NodeServer
  private let supported: Int
  private(set) var lines: [Line] = []
  private(set) var registers = [UInt64](repeating: 0, count: SimulatedMachine.keyCount)
  private(set) var guest: (any UserMachine)?
  private var store: SimulatedChanges?
  /// The fingerprint of all lines.
  private var fingerprint = Fingerprint(0)
  private var lastTimestamp = Timestamp.epoch
  private var isRestored = false

  init(server: NodeServer, supporting version: Int = 1) {
    self.supported = version
    self.server = server
    self.guest = server.world.guests?.guest(of: server.id)
    guard server.world.scenario.kind == .effects else { return }
    self.store = SimulatedChanges(of: self)
    server.changes = self.store
  }

  var changes: (any ChangeStore)? { self.store }

  func apply(
    _ command: SimulatedCommand, in context: ApplyContext
  ) async throws -> Response {
    let (server, world) = (self.server, self.server.world)
    if server.machine.delayMax > 0 {
      await world.sleep(for: world.draw(0...server.machine.delayMax))
    }
    guard self.store?.admitLoggedCommand() != false else { return .skipped }
    let response = try self.take(command, in: context)
    self.act(on: command, in: context)
    if let wrong = try await self.guest?.apply(command.guest, in: context) {
      world.fail(
        wrong.property, "node \(server.id) after \(context.logID): \(wrong.evidence)")
    }
    if let guest = self.guest {
      world.noteState(guest.state, after: context.logID.index, on: server.id)
    }
    return response
  }

  /// Applied at once: only where no user machine wants to wait, and delays are not drawn.
  func apply(_ command: SimulatedCommand, in context: ApplyContext) throws -> Response {
    precondition(self.guest == nil, "a guest is never applied at once")
    guard self.store?.admitLoggedCommand() != false else { return .skipped }
    let response = try self.take(command, in: context)
    self.act(on: command, in: context)
    return response
  }

  func take(
    _ command: SimulatedCommand, in context: ApplyContext
  ) throws -> Response {
    let (server, world) = (self.server, self.server.world)
    if server.machine.failsNext {
      server.machine.failsNext = false
      throw Failure()
    }
    self.checkOrder(context)
    world.fail(MachineVersionTracker.check(command, in: context, supported: self.supported))
    // The copy of an only voter is a cluster of its own, and fires the timers again.
    if command != ForeignServer.command, !(server.isOutsider && command.isOfTimer) {
      world.noteApplied(
        AppliedCommand(logID: context.logID, command: command, version: context.version),
        at: context.timestamp, on: server.id)
    }
    world.note(.input, server.id, "applied (\(context.logID): \(command))")
    let index = context.logID.index
    let found = self.registers[command.key]
    let isEffective = command.expected.map { $0 == found } ?? true
    if isEffective { self.registers[command.key] = command.value }
    self.add(Line(index: index, command: command, isEffective: isEffective))
    if let stray = world.profile.stray, stray.node == server.id, stray.command == self.lines.count {
      // A planted fault: this machine takes the command for another one, and nobody sees it.
      self.fingerprint.add(1)
    }
    return Response(index: index, isEffective: isEffective, found: found)
  }

  private func add(_ line: Line) {
    self.lines.append(line)
    self.fingerprint.add(line.index.rawValue)
    self.fingerprint.add(line.command.value)
    self.fingerprint.add(line.isEffective ? 1 : 0)
  }

  /// The fingerprint of the lines, and of the user's own machine if it offers one.
  var digest: UInt64? {
    var fingerprint = self.fingerprint
    if let guest = self.guest?.digest { fingerprint.add(guest) }
    return fingerprint.value
  }

  private func checkOrder(_ context: ApplyContext) {
    let index = context.logID.index
    if let last = self.lines.last, last.index >= index {
      self.server.world.fail(
        .stateMachineSafety, "node \(self.server.id) applied \(index) after \(last.index)")
    }
    if context.timestamp < self.lastTimestamp {
      self.server.world.fail(
        .stateMachineSafety,
        "node \(self.server.id) applied \(index) with a stamp that goes back")
    }
    self.lastTimestamp = context.timestamp
  }

  // MARK: Snapshots

  func freeze() async throws -> any FrozenState {
    FrozenMachine(
      lines: self.lines, lastTimestamp: self.lastTimestamp, staged: self.store?.staged,
      guest: try await self.guest?.freeze())
  }

  func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    if self.isRestored || !self.lines.isEmpty {
      self.server.world.coverage.snapshotInstalls += 1
    }
    let (own, rest) = try await FrozenMachine.read(content, hasChanges: self.store != nil)
    self.isRestored = true
    if let staged = own.staged { self.store?.restore(staged) }
    self.lastTimestamp = own.lastTimestamp
    self.lines = []
    self.fingerprint = Fingerprint(0)
    for line in own.lines { self.add(line) }
    self.registers = [UInt64](repeating: 0, count: Self.keyCount)
    for line in self.lines where line.isEffective {
      self.registers[line.command.key] = line.command.value
    }
    try await self.guest?.restore(
      from: snapshot, reading: UserSnapshotReader(first: rest, rest: content))
    if let guest = self.guest, let last = self.lines.last {
      self.server.world.noteState(guest.state, after: last.index, on: self.server.id)
    }
  }
}
