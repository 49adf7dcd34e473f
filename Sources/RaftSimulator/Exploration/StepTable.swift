import RaftCollections
import RaftEngine

/// Runs moves in a ``World``, with its checkers, and caches each by all that it depends on.
///
/// That is the node and the checkers' record. The checkers also compare a leader with the other
/// nodes, so its steps depend on their ``SimulatedNode/View``s. A move that a node ignores is run
/// only once for each state of that node.
final class StepTable {
  /// The result of a move, by numbers.
  struct Step {
    let node: Int32, record: Int32
    let sent: [Int32]
    let reachesGoal: Bool
  }

  /// A node with the checkers that look at no other.
  private struct CheckedNode: Hashable {
    let state: SimulatedNode.State, votes: VoteSafety, positions: Monotonicity
  }

  fileprivate struct LeaderKey: Hashable {
    let recordAndMove: Int64
    var views = SIMD4<Int32>()
  }

  /// What is known of a state of a node.
  final class Facts {
    /// Never changed: a move runs on a copy.
    let node: SimulatedNode
    let view: Int32
    /// The moves that its disk and machine can make.
    let moves: [Int32]
    fileprivate var steps: [Int64: Step] = [:]
    fileprivate var leaderSteps: [LeaderKey: Step] = [:]
    fileprivate var ignored: Set<Int32> = []
    fileprivate var heeded: Set<Int32> = []
    /// The states that follow it in the same process, each with a cluster in which it does.
    fileprivate var successors: [Int32: StateSearch.State] = [:]

    init(node: SimulatedNode, view: Int32, moves: [Int32]) {
      (self.node, self.view, self.moves) = (node, view, moves)
    }
  }

  private let exploration: Exploration
  private let world: World
  private var nodes = Numbering<CheckedNode>()
  private var views = Numbering<SimulatedNode.View>()
  private var records = Numbering<World.Record>()
  private(set) var moves = Numbering<Move>()
  /// For each move that is a message, the index of its receiver and its ``Packet/run``.
  private(set) var receivers: [(index: Int, run: Int)] = []
  private(set) var facts: [Facts] = []
  private(set) var initialState = StateSearch.State()
  /// A test turns the cache off, to show that it changes no result.
  var isCaching = true

  init(_ exploration: Exploration) {
    let defaults: [TranscriptCommand] = [
      .cluster(voters: 3, witnesses: 0, learners: 0, spares: 0), .preVote(isOn: false),
    ]
    guard var setup = try? TranscriptSetup((defaults + exploration.setup).map { ($0, 0) }) else {
      preconditionFailure("\(exploration.name) has an invalid setup")
    }
    setup.settings.usesTime = false
    let cluster = EngineTranscriptCluster(setup)
    (self.exploration, self.world) = (exploration, cluster.world)
    (self.world.onResponse, self.world.onStop) = (nil, nil)
    for from in exploration.separated {
      for to in exploration.separated { self.world.network.cut(from: from, to: to) }
    }
    for (index, node) in self.world.nodes.enumerated() {
      cluster.attempt { () throws(Finding) in _ = try self.world.settle(node, in: exploration) }
      self.initialState.nodes[index] = self.number(of: node)
    }
    precondition(cluster.violation == nil, "\(exploration.name) begins with a violation")
    self.initialState.record = self.records.number(of: self.world.record)
  }

  var nodeCount: Int { self.world.nodes.count }

  func number(of move: Move) -> Int32 {
    let number = self.moves.number(of: move)
    guard number == self.receivers.count else { return number }
    if case .receive(let packet) = move {
      self.receivers.append((Int(packet.to.rawValue) - 1, packet.run))
    } else {
      self.receivers.append((-1, 0))
    }
    return number
  }

  /// The result of a move at the node with this index; `nil` if the node ignores it.
  func step(_ move: Int32, at index: Int, in state: StateSearch.State) throws(Finding) -> Step? {
    let facts = self.facts[Int(state.nodes[index])]
    var key = LeaderKey(recordAndMove: Int64(state.record) << 32 | Int64(move))
    if let known = facts.steps[key.recordAndMove] { return known }
    if facts.ignored.contains(move) { return nil }
    for other in 0..<self.nodeCount { key.views[other] = self.facts[Int(state.nodes[other])].view }
    if let known = facts.leaderSteps[key] { return known }
    guard let step = try self.run(move, at: index, in: state) else { return nil }
    let node = self.facts[Int(step.node)].node
    var next = state
    (next.nodes[index], next.record) = (step.node, step.record)
    if node.run == facts.node.run { facts.successors[step.node] = next }
    guard self.isCaching else { return step }
    if facts.node.leads || facts.node.led != node.led {
      facts.leaderSteps[key] = step
    } else {
      facts.steps[key.recordAndMove] = step
    }
    return step
  }

  /// Whether a message changes nothing and violates nothing.
  func ignores(_ message: Int32, in state: StateSearch.State) -> Bool {
    let index = self.receivers[Int(message)].index
    let facts = self.facts[Int(state.nodes[index])]
    if facts.ignored.contains(message) { return true }
    if facts.heeded.contains(message) { return false }
    if case .success(nil) = Result(catching: { try self.run(message, at: index, in: state) }) {
      return true
    }
    facts.heeded.insert(message)
    return false
  }

  /// Whether all known states that follow these states of its receiver ignore a message.
  func ignores(_ message: Int32, everAfter nodes: Set<Int32>) -> Bool {
    var (seen, pending) = (nodes, nodes.sorted())
    while let node = pending.popLast() {
      for (next, state) in self.facts[Int(node)].successors.sorted(by: { $0.key < $1.key })
      where seen.insert(next).inserted {
        guard self.ignores(message, in: state) else { return false }
        pending.append(next)
      }
    }
    return true
  }

  private func run(_ move: Int32, at index: Int, in state: StateSearch.State) throws(Finding)
    -> Step?
  {
    let (world, before) = (self.world, self.nodes[state.nodes[index]])
    let (node, record) = (SimulatedNode(before.state), self.records[state.record])
    for other in world.nodes.indices {
      world.nodes[other] = other == index ? node : self.facts[Int(state.nodes[other])].node
    }
    (world.checkers!.voteSafety, world.checkers!.monotonicity) = (before.votes, before.positions)
    (world.record, world.coverage) = (record, Coverage())
    // A move that ended in a violation may have left events.
    while world.eventQueue.next() != nil {}
    try world.make(self.moves[move], number: move, on: node)
    let sent = try world.settle(node, in: self.exploration)
    // Comparing is much cheaper than hashing.
    let (isSameNode, isSameRecord) = (self.checked(node) == before, world.record == record)
    if isSameNode, isSameRecord, sent.isEmpty {
      if self.isCaching { self.facts[Int(state.nodes[index])].ignored.insert(move) }
      return nil
    }
    return Step(
      node: isSameNode ? state.nodes[index] : self.number(of: node),
      record: isSameRecord ? state.record : self.records.number(of: world.record),
      sent: sent.map { self.number(of: .receive($0)) }, reachesGoal: self.exploration.goal(world))
  }

  private func checked(_ node: SimulatedNode) -> CheckedNode {
    CheckedNode(
      state: node.state, votes: self.world.checkers!.voteSafety,
      positions: self.world.checkers!.monotonicity)
  }

  private func number(of node: SimulatedNode) -> Int32 {
    let number = self.nodes.number(of: self.checked(node))
    guard number == self.facts.count else { return number }
    var moves = (0..<node.disk.pendingCount).map { self.number(of: .sync($0 + 1)) }
    if !node.machine.queue.isEmpty { moves.append(self.number(of: .work)) }
    self.facts.append(Facts(node: node, view: self.views.number(of: node.view), moves: moves))
    return number
  }
}
