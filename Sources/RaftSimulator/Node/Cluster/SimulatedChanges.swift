import Raft
import RaftCluster

/// The changes of a ``SimulatedMachine``: the commands that the leader ran, with their contexts.
///
/// A change names the state that it was computed from, and the run fails if it meets another. The base
/// is only such a name, since the replicas are equal anyway.
final class SimulatedChanges: ChangeStore, @unchecked Sendable {
  /// What replicas and their snapshots have beside the lines.
  struct Staged {
    enum Phase: UInt64 {
      case commands
      /// The seal of a base is applied, and no command since.
      case sealed
      case changes
    }

    var phase = Phase.commands
    /// The parts of a change that is not complete yet.
    var partCount: UInt64 = 0
    var bytes: [UInt8] = []
  }

  private enum PartKind: UInt64 { case middle, seal, lastOfBase, last }

  private final class Parts: StateChange {
    private let store: SimulatedChanges
    /// `nil` for a base.
    private var content: ArraySlice<UInt8>?
    /// The number of a base's seal.
    private let seal: Int
    private var count = 0

    init(_ store: SimulatedChanges, content: [UInt8]?, seal: Int = 0) {
      (self.store, self.content, self.seal) = (store, content?[...], seal)
    }

    var admitsCommands: Bool { self.content == nil && self.count < self.seal }
    var needsAppliedLog: Bool { self.content == nil && self.count > self.seal }

    func nextPart(bytes: Int) throws(StorageError) -> (bytes: [UInt8], isLast: Bool) {
      try self.store.failSometimes(5)
      var (kind, body) = (PartKind.middle, [UInt8]())
      if let content {
        let length = self.store.world.happens(200) ? min(bytes, 40) : bytes
        (body, self.content) = (Array(content.prefix(length)), content.dropFirst(length))
        if content.count <= length { (kind, self.store.isTakingParts) = (.last, false) }
      } else if self.count == self.seal {
        kind = .seal
        // On real threads, a writer may have read the status just before.
        if self.store.world.happens(800) { self.store.takesCommands = false }
      } else if self.count > self.seal {
        (kind, body) = (.lastOfBase, self.store.stateName(after: []))
      }
      var part = PayloadWriter()
      for number in [kind.rawValue, UInt64(self.count), UInt64(body.count)] { part.write(number) }
      part.write(body)
      // The node may reject a long part, and take the next one.
      let padding = self.store.hasFault(20) ? 4000 : self.admitsCommands ? bytes : 0
      part.write([UInt8](repeating: 0, count: padding))
      self.count += 1
      return (part.bytes, kind == .last || kind == .lastOfBase)
    }
  }

  private typealias Run = (command: SimulatedCommand, context: ApplyContext)

  /// Has the locks of the same replica.
  weak var forwarding: Forwarding<SimulatedMachine>?
  private unowned let machine: SimulatedMachine
  private let world: NodeWorld
  private let id: NodeID
  private(set) var staged = Staged()
  /// The commands that have run here and are not applied; the last ones are in no effect yet.
  private var pending: [Run] = []
  private var untakenCount = 0
  private var isTakingParts = false
  private var takesCommands = true
  private var obstacleCount = 0
  private var observer: @Sendable () -> Void = {}

  init(of machine: SimulatedMachine) {
    (self.machine, self.world, self.id) = (machine, machine.server.world, machine.server.id)
  }

  var status: ChangeStatus {
    var status = ChangeStatus()
    status.takesCommands = self.takesCommands
    status.obstacle = self.obstacleCount > 0 ? "injected: an obstacle" : nil
    return status
  }

  var takesChanges: Bool { self.staged.phase == .changes }

  func deferWork(with schedule: @escaping WorkScheduler) {}

  func observeStatus(_ observer: @escaping @Sendable () -> Void) { self.observer = observer }

  // MARK: Faults

  func obstruct(for nanoseconds: Int64) {
    self.obstacleCount += 1
    self.observer()
    self.world.executor.after(nanoseconds) {
      self.obstacleCount -= 1
      self.observer()
    }
  }

  private func hasFault(_ perMille: Int) -> Bool {
    self.world.isChaotic && self.world.scenario.profile != .calm && self.world.happens(perMille)
  }

  private func failSometimes(_ perMille: Int) throws(StorageError) {
    // Before the base, a failure costs a minute, which is longer than most runs.
    guard self.hasFault(self.takesChanges ? perMille : 1) else { return }
    self.world.note(.fault, self.id, "has no temporary space")
    throw StorageError(.full, "injected: no temporary space")
  }

  private func require(_ isMet: Bool, _ otherwise: @autoclosure () -> String) {
    if !isMet { self.world.fail(.stateMachineSafety, "node \(self.id) \(otherwise())") }
  }

  // MARK: On the leader

  /// The number of lines and the last one, whose own change has named the lines before it.
  private func stateName(after runs: ArraySlice<Run>) -> [UInt8] {
    let (lines, last) = (self.machine.lines, runs.last)
    var name = PayloadWriter()
    name.write(UInt64(lines.count + runs.count))
    name.write((last?.context.logID.index ?? lines.last?.index)?.rawValue ?? 0)
    name.write((last?.command ?? lines.last?.command)?.value ?? 0)
    return name.bytes
  }

  func copyBase() throws(StorageError) -> any StateChange {
    try self.failSometimes(1)
    return Parts(self, content: nil, seal: self.world.pick([0, 3, 20]) ?? 0)
  }

  func run(_ payload: PayloadReader, in context: ApplyContext) throws -> [UInt8] {
    self.require(self.takesChanges, "runs a command before it has applied the base")
    self.require(!self.isTakingParts, "runs a command between the parts of a change")
    self.require(self.obstacleCount == 0, "runs a command despite an obstacle")
    try self.failSometimes(5)
    let command = try SimulatedMachine.decode(payload)
    let earlier = self.pending.last { $0.command.key == command.key }?.command.value
    self.pending.append((command, context))
    self.untakenCount += 1
    self.machine.act(on: command, in: context)
    self.world.note(.input, self.id, "ran (\(context.logID): \(command))")
    var response = PayloadWriter()
    response.encode(
      SimulatedMachine.Response(
        index: context.logID.index, isEffective: true,
        found: earlier ?? self.machine.registers[command.key],
        padding: command.value % 13 == 0 ? Array(repeating: 0xBB, count: 900) : nil))
    return response.bytes
  }

  func takeChange() throws(StorageError) -> (any StateChange)? {
    try self.failSometimes(5)
    let count = exchange(&self.untakenCount, with: 0)
    guard count > 0 else { return nil }
    self.world.coverage.changesComputed += 1
    if self.pending.count > count { self.world.coverage.changesOverlapped += 1 }
    var content = PayloadWriter()
    content.write(self.stateName(after: self.pending.dropLast(count)))
    for (command, context) in self.pending.suffix(count) {
      content.write(context.logID.index.rawValue)
      content.write(context.timestamp.nanoseconds)
      command.write(to: &content)
    }
    self.isTakingParts = true
    return Parts(self, content: content.bytes)
  }

  func runCommands(under loan: MachineLoan?) {}

  func discardPending() {
    if !self.pending.isEmpty { self.world.coverage.changesDiscarded += 1 }
    (self.pending, self.untakenCount, self.isTakingParts) = ([], 0, false)
    self.takesCommands = !self.takesChanges
  }

  // MARK: On every replica

  /// Whether a command in the log is applied: only before the base, whose seal it breaks.
  func admitLoggedCommand() -> Bool {
    if self.staged.phase == .sealed { self.staged.phase = .commands }
    return !self.takesChanges
  }

  func apply(_ part: PayloadReader, in context: ApplyContext) throws {
    var bytes = part.bytes[...]
    let (kind, number) = (PartKind(rawValue: bytes.takeNumber()), bytes.takeNumber())
    if number == 0 {
      self.staged = Staged(phase: self.takesChanges ? .changes : .commands)
    }
    self.require(number == self.staged.partCount, "lacks a part before \(context.logID)")
    let length = Int(bytes.takeNumber())
    self.staged.bytes += bytes.prefix(length)
    self.staged.partCount += 1
    if kind == .seal, !self.takesChanges { self.staged.phase = .sealed }
    guard kind == .last || kind == .lastOfBase else { return }
    var content = exchange(&self.staged.bytes, with: [])[...]
    self.staged.partCount = 0
    guard kind == .last || self.staged.phase != .commands else { return self.discardPending() }
    let name = self.stateName(after: [])
    self.require(content.starts(with: name), "applies \(context.logID) to another state")
    guard self.world.violation == nil else { return }
    (self.staged.phase, self.takesCommands) = (.changes, false)
    content = content.dropFirst(name.count)
    while !content.isEmpty {
      let own = ApplyContext(
        logID: LogID(leader: context.logID.leader, index: LogIndex(content.takeNumber())),
        timestamp: Timestamp(nanoseconds: content.takeNumber()))
      let command = SimulatedCommand(reading: &content)
      self.require(own.logID.index <= context.logID.index, "ran \(command) at a later index")
      if let token = self.world.fencingTokens[command.value],
        self.forwarding?.isGranted(.init(name: ForwardingClients.lock, token: token)) == false
      {
        self.world.fail(.invariant, "\(command) is applied after the end of its token \(token)")
      }
      do { _ = try self.machine.take(command, in: own) } catch {
        // Any other error would pause the node.
        throw StorageError(.io, "injected: \(error)")
      }
      if self.pending.first?.context.logID == own.logID { self.pending.removeFirst() }
    }
  }

  func restore(_ staged: Staged) {
    if staged.partCount > 0 { self.world.coverage.restoresBetweenParts += 1 }
    self.staged = staged
    self.takesCommands = !self.takesChanges
  }
}

extension SimulatedMachine.Response {
  /// For a command that entered the log after the base, and so had no effect.
  static let skipped = Self(index: 0, isEffective: false, found: 0)
}
