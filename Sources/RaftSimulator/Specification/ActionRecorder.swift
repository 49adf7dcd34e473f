import RaftEngine

/// Writes a run of engines as actions of the specification; `Specification/TraceFile.java` has the
/// format.
///
/// It judges nothing. It names the actions that a step's input and instructions stand for, and TLC
/// decides whether they are enabled, allow the step's messages, and lead to the engine's state.
final class ActionRecorder {
  /// What is remembered about a running node.
  struct Process {
    /// For each pending write of the disk, how many writes of the specification it stands for.
    var writes: [(count: Int, isAppend: Bool)] = []
    var isFollower = true
    var target: NodeID?
    /// How many reads and memberships the current leadership has begun.
    var round = 0
    var readRounds: [RequestID: Int] = [:]
  }

  /// Identifies a leader's message.
  struct MessageKey: Hashable {
    let node: NodeID
    let run: Int
    let number: UInt64
  }

  unowned let world: World
  let notation: Notation
  /// The node whose step is being recorded.
  private(set) var node: SimulatedNode
  /// The entries that this step appends, which the disk has not been given yet.
  var proposed: [Notation.Entry] = []
  var origins: [MessageKey: Origin] = [:]
  /// The incarnations that sent the requests for votes and pre-votes.
  var candidates: [RequestID: Incarnation] = [:]
  private var processes: [NodeID: Process] = [:]
  private var rows: [(action: String, argument: String, messages: [String])] = []
  private let write: (String) -> Void

  var process: Process {
    get { self.processes[self.node.id] ?? Process() }
    set { self.processes[self.node.id] = newValue }
  }

  var lastAction: String? { self.rows.last?.action }

  init(_ world: World, write: @escaping (String) -> Void) {
    self.world = world
    self.notation = Notation(nodeCount: world.plan.nodeCount)
    self.node = world.nodes[0]
    self.write = write
    write("seed \(world.scenario.arguments)")
    write(
      Notation.record([
        "size": world.plan.nodeCount, "rule": "\"\(world.plan.rule)\"",
        "founders": Notation.set(world.nodes.prefix(world.plan.voterCount).map(\.id)),
        "witnesses": Notation.set(world.plan.witnesses),
      ]))
  }

  /// Records a step, or a start if there is no input, before its instructions are carried out.
  func stepped(_ node: SimulatedNode, _ input: Input?) {
    self.node = node
    self.proposed = []
    let engine = node.engine
    if let input {
      self.record(input)
    } else {
      self.process = Process()
      let (commit, purged) = (engine.committed.nextIndex, engine.log.purged.nextIndex)
      self.add("Restart", Notation.record(["commit": commit, "purged": purged]))
    }
    for instruction in engine.instructions.ready {
      self.countWrites(of: instruction)
      self.record(instruction, after: input)
    }
    if engine.isLeader { self.setTarget(engine.transferTarget) }
    if case .following = engine.role, !self.process.isFollower {
      self.process.isFollower = true
      self.add("StepDown")
    }
    if self.rows.isEmpty { self.add("Idle") }
    let pending = self.process.writes.reduce(0) { $0 + $1.count }
    self.writeRows(state: self.notation.state(of: engine, pendingWrites: pending))
  }

  /// Records the writes that have become durable, by a flush or just before a power failure.
  func flushed(_ node: SimulatedNode, loss: SimulatedDisk.Loss? = nil) {
    self.node = node
    let writes = self.process.writes
    let rest = writes.suffix(loss?.writes ?? node.disk.pendingCount)
    var count = writes.dropLast(rest.count).reduce(0) { $0 + $1.count }
    // The first entries of a torn write survive.
    if let loss { count += rest.filter(\.isAppend).reduce(0) { $0 + $1.count } - loss.entries }
    self.process.writes = loss == nil ? Array(rest) : []
    if count > 0 { self.add("Flush", count) }
    self.writeRows()
  }

  func lostDisk(_ node: SimulatedNode) {
    self.node = node
    self.add("LoseDisk", node.incarnation.rawValue)
    self.writeRows()
  }

  func add(_ action: String, _ argument: any CustomStringConvertible = 0) {
    self.rows.append((action, argument.description, []))
  }

  /// Adds a message to those that the node sends after its last action.
  func send(_ message: String) {
    if self.rows.isEmpty { self.add("Idle") }
    self.rows[self.rows.count - 1].messages.append(message)
  }

  func setTarget(_ target: NodeID?) {
    guard target != self.process.target else { return }
    self.process.target = target
    if let target { self.add("BeginTransfer", target) } else { self.add("AbortTransfer") }
  }

  private func countWrites(of instruction: Instruction) {
    switch instruction {
    case .saveVote, .truncate: self.process.writes.append((1, false))
    case .adoptCluster, .purge, .noteCommitted: self.process.writes.append((0, false))
    case .appendProposed(let run, _): self.process.writes.append((run.count, true))
    case .appendReceived(let first, let last, _):
      self.process.writes.append((first.distance(to: last.next), true))
    default: break
    }
  }

  private func writeRows(state: String = "") {
    for (index, row) in self.rows.enumerated() {
      let columns = [
        "\(self.world.steps)", "\(self.node.id)", row.action, row.argument,
        index == self.rows.count - 1 ? state : "",
      ]
      self.write((columns + row.messages).joined(separator: "\t"))
    }
    self.rows = []
  }
}
