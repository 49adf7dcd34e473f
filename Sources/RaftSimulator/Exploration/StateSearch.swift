import RaftEngine

/// A breadth-first search of all states of an ``Exploration``.
///
/// A message stays in its receiver's inbox after delivery, and need never be delivered, so every
/// loss, delay, reordering and duplication is covered. States are compared in full, not by hash.
///
/// Two reductions hide no state of the nodes. A request that only gets a response is delivered at
/// once, since a further message prevents no move. A response that its receiver ignores is dropped;
/// if a later state of the receiver would not ignore it, the search is repeated and keeps it.
final class StateSearch {
  /// A cluster of up to four nodes, by the numbers of its parts.
  struct State: Hashable {
    var nodes = SIMD4<Int32>(), inboxes = SIMD4<Int32>()
    var record: Int32 = 0
    /// How much of each bound is used, in four bits each.
    var used: UInt32 = 0

    func hash(into hasher: inout Hasher) {
      var fingerprint = Fingerprint(UInt64(self.record) << 32 | UInt64(self.used))
      for index in 0..<4 {
        fingerprint.add(Int(self.nodes[index]) << 32 | Int(self.inboxes[index]))
      }
      hasher.combine(fingerprint.value)
    }
  }

  private struct Transition {
    let from: Int32, index: Int, move: Int32
  }

  let table: StepTable
  /// A test turns the reductions off, to show that they hide no state of the nodes.
  var reduces = true
  private let exploration: Exploration
  private(set) var states = Numbering<State>()
  /// How each state after the first was reached.
  private var origins: [Transition] = []
  private var inboxes = Numbering<[Int32]>()
  /// The inbox that results from an inbox and one more message.
  private var additions: [Int64: Int32] = [:]
  /// The inbox that remains of an inbox at a state of a node.
  private var prunings: [Int64: Int32] = [:]
  /// The states of its receiver at which each response was dropped.
  private var dropped: [Int32: Set<Int32>] = [:]
  /// The responses that must not be dropped.
  private(set) var kept: Set<Int32> = []
  private(set) var isGoalReached = false
  /// The moves that were tried, while a path is replayed.
  private var trail: [(index: Int, move: Int32, before: Int32, step: StepTable.Step?)]?

  init(_ exploration: Exploration) {
    (self.exploration, self.table) = (exploration, StepTable(exploration))
    precondition(self.table.nodeCount <= 4 && exploration.bounds.count <= 8, "too large")
    precondition(exploration.bounds.allSatisfy { $0.count < 16 }, "too many actions")
    _ = self.inboxes.number(of: [])
  }

  func run(statesMax: Int) -> Exploration.Report {
    while true {
      let report = self.search(statesMax: statesMax)
      guard report.verdict == .complete || report.verdict == .vacuous else { return report }
      let needed = self.dropped.keys.sorted().filter {
        !self.table.ignores($0, everAfter: self.dropped[$0, default: []])
      }
      if needed.isEmpty { return report }
      self.kept.formUnion(needed)
      (self.states, self.origins, self.prunings, self.dropped) = (Numbering(), [], [:], [:])
    }
  }

  private func search(statesMax: Int) -> Exploration.Report {
    var (report, current, levelEnd) = (Exploration.Report(), Int32(0), 1)
    var last: Transition?
    let actions = self.exploration.bounds.map { self.table.number(of: .action($0.action)) }
    do throws(Finding) {
      self.trail = []
      _ = self.states.number(of: try self.firstState())
      self.trail = nil
      while current < report.states, report.states <= statesMax {
        if current == levelEnd { (report.depth, levelEnd) = (report.depth + 1, report.states) }
        let state = self.states[current]
        for index in 0..<self.table.nodeCount {
          for (move, cost) in self.moves(at: index, in: state, actions: actions) {
            let transition = Transition(from: current, index: index, move: move)
            last = transition
            guard var next = try self.state(after: move, at: index, in: state) else { continue }
            next.used += cost
            report.transitions += 1
            guard self.states.number(of: next) == report.states else { continue }
            report.states += 1
            self.origins.append(transition)
          }
        }
        current += 1
      }
      report.verdict =
        current < report.states ? .unfinished : self.isGoalReached ? .complete : .vacuous
    } catch {
      if let last { self.replay(through: last) }
      report.verdict = .violation(error.property, evidence: error.evidence, path: self.path)
    }
    return report
  }

  /// Lets the electors, if any, elect node 1, and then drops all messages.
  private func firstState() throws(Finding) -> State {
    var (state, before) = (self.table.initialState, State?.none)
    guard !self.exploration.electors.isEmpty else { return state }
    let campaign = self.table.number(of: .action(.campaign))
    state = try self.state(after: campaign, at: 0, in: state) ?? state
    while state != before {
      before = state
      for index in self.exploration.electors.map({ Int($0.rawValue) - 1 }) {
        for (move, _) in self.moves(at: index, in: state, actions: []) {
          guard let next = try self.state(after: move, at: index, in: state) else { continue }
          state = next
          break
        }
      }
    }
    state.inboxes = .zero
    return state
  }

  /// What can happen at a node, and what each move adds to ``State/used``.
  private func moves(at index: Int, in state: State, actions: [Int32]) -> [(Int32, UInt32)] {
    var moves = self.inboxes[state.inboxes[index]].map { ($0, UInt32(0)) }
    for move in self.table.facts[Int(state.nodes[index])].moves { moves.append((move, 0)) }
    for (number, action) in actions.enumerated() {
      let bound = self.exploration.bounds[number]
      guard state.used >> (4 * number) & 15 < bound.count,
        bound.nodes?.contains(NodeID(UInt64(index + 1))) ?? true
      else { continue }
      moves.append((action, 1 << (4 * number)))
    }
    return moves
  }

  /// The state after a move and the reductions; `nil` if the move changes nothing.
  private func state(after move: Int32, at index: Int, in old: State) throws(Finding) -> State? {
    guard let step = try self.step(move, at: index, in: old) else { return nil }
    var state = old
    (state.nodes[index], state.record) = (step.node, step.record)
    if step.reachesGoal { self.isGoalReached = true }
    self.post(step.sent, in: &state)
    if step.node != old.nodes[index] || step.record != old.record, self.reduces {
      for request in self.inboxes[state.inboxes[index]] + step.sent {
        let (receiver, run) = self.table.receivers[Int(request)]
        guard run == 0, let step = try self.step(request, at: receiver, in: state) else { continue }
        if step.node == state.nodes[receiver], step.record == state.record {
          self.post(step.sent, in: &state)
        } else {
          self.trail?.removeLast()
        }
      }
    }
    for other in 0..<4 where other == index || state.inboxes[other] != old.inboxes[other] {
      state.inboxes[other] = self.prunedInbox(at: other, in: state)
    }
    return state == old ? nil : state
  }

  /// A node's inbox without the responses that it ignores, or that are for an earlier process.
  private func prunedInbox(at index: Int, in state: State) -> Int32 {
    let node = state.nodes[index]
    let key = Int64(node) << 32 | Int64(state.inboxes[index])
    if let known = self.prunings[key] { return known }
    var inbox: [Int32] = []
    for message in self.inboxes[state.inboxes[index]] {
      let run = self.table.receivers[Int(message)].run
      guard run == 0 || run == self.table.facts[Int(node)].node.run else { continue }
      if run != 0, self.reduces, !self.kept.contains(message),
        self.table.ignores(message, in: state)
      {
        self.dropped[message, default: []].insert(node)
      } else {
        inbox.append(message)
      }
    }
    let number = self.inboxes.number(of: inbox)
    self.prunings[key] = number
    return number
  }

  private func step(_ move: Int32, at index: Int, in state: State) throws(Finding)
    -> StepTable.Step?
  {
    self.trail?.append((index, move, state.nodes[index], nil))
    let step = try self.table.step(move, at: index, in: state)
    self.trail?.removeLast()
    if let step { self.trail?.append((index, move, state.nodes[index], step)) }
    return step
  }

  private func post(_ messages: [Int32], in state: inout State) {
    for message in messages {
      let index = self.table.receivers[Int(message)].index
      let key = Int64(state.inboxes[index]) << 32 | Int64(message)
      if let known = self.additions[key] {
        state.inboxes[index] = known
        continue
      }
      let others = self.inboxes[state.inboxes[index]].filter { $0 != message }
      state.inboxes[index] = self.inboxes.number(of: (others + [message]).sorted())
      self.additions[key] = state.inboxes[index]
    }
  }

  // MARK: Paths

  private func replay(through last: Transition) {
    self.trail = []
    let chain = sequence(first: last) { $0.from == 0 ? nil : self.origins[Int($0.from) - 1] }
    for link in chain.reversed() {
      _ = try? self.state(after: link.move, at: link.index, in: self.states[link.from])
    }
  }

  /// The trail in words, without the steps that only sent a response which is not needed.
  private var path: [String] {
    var needed = Set((self.trail ?? []).map(\.move))
    return (self.trail ?? []).compactMap { index, move, before, step in
      let text =
        switch self.table.moves[move] {
        case .receive(let packet):
          "\(packet.content.name) from node \(packet.from): \(packet.content.text)"
        case .action(let action): ValueFormatter.of(action)
        case .sync(let count): "sync of writes: \(count)"
        case .work: "a job of its state machine"
        }
      guard let step else { return "node \(index + 1): \(text)" }
      guard step.node != before || !needed.isDisjoint(with: step.sent) else { return nil }
      needed.subtract(step.sent)
      return "node \(index + 1): \(text)\n== \(self.table.facts[Int(step.node)].node.summary)"
    }
  }
}
