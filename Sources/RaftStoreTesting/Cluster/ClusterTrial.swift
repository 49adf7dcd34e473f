package import Raft

/// The last case of each suite: real nodes use the part under test as a cluster does.
///
/// The other cases check single rules, and so miss what the runtime assumes but no rule says. Here nodes
/// join by snapshots, hand over the leadership, fail over and restart. After each of those steps, all
/// replicas must have the same state.
package struct ClusterTrial<Machine: StateMachine, State: Equatable & Sendable> {
  let nodes: TrialNodes<Machine>
  /// Whether a node that has stopped finds its data again.
  let restarts: Bool
  /// Makes the command with this number; it returns `nil` to leave that command out.
  let command: (Int) -> Machine.Command?
  let observe: @Sendable (Machine) async throws -> State
  /// Whether a state contains the effect of the command with this number; by default always `true`.
  var contains: (State, Int) -> Bool = { _, _ in true }
  private var nextNumber: Int = 0
  private var acknowledged: [Int] = []

  /// The contract of all such cases.
  package static var contract: String { "a part that passes its suite works in a cluster" }

  /// How long one attempt waits, so that a node's failure is noticed soon.
  private static var attemptLimit: Duration { .seconds(1) }

  init(
    on nodes: TrialNodes<Machine>, restarts: Bool, command: @escaping (Int) -> Machine.Command?,
    observe: @escaping @Sendable (Machine) async throws -> State
  ) {
    self.nodes = nodes
    self.restarts = restarts
    self.command = command
    self.observe = observe
  }

  /// Runs the trial, and stops its nodes.
  package consuming func run() async throws {
    let nodes: TrialNodes<Machine> = self.nodes
    do {
      try await self.form()
      if self.restarts { try await self.restartFollower() }
      try await self.failOver()
      if self.restarts { try await self.restartAll() }
    } catch {
      await nodes.stopAll()
      throw error
    }
    await nodes.stopAll()
  }

  // MARK: Steps

  /// Forms the cluster, so that node 2 gets a snapshot from node 1, and node 3 gets one from node
  /// 2.
  private mutating func form() async throws {
    try await self.nodes.start(1).bootstrap(with: [self.nodes.member(1)])
    try await self.write(count: 20)
    try await self.add(2)
    try await self.nodes.retry("node 2 takes over the leadership") { leader in
      if leader.id != 2 { _ = try await leader.transferLeadership(to: 2) }
    }
    try await self.write(count: 10)
    try await self.add(3)
  }

  private mutating func add(_ id: NodeID) async throws {
    try await self.compact()
    try await self.nodes.start(id)
    let member: Member = self.nodes.member(id)
    try await self.nodes.retry("node \(id) catches up from a snapshot") { leader in
      try await leader.addVoter(member, within: Self.attemptLimit)
    }
    try await self.expectAgreement("after node \(id) has joined")
  }

  /// Restarts a follower under the same leader, so that it needs a snapshot and the entries after
  /// it.
  private mutating func restartFollower() async throws {
    let leader: NodeID = try await self.nodes.retry("a leader") { $0.id }
    let follower: NodeID = leader == 3 ? 1 : 3
    await self.nodes.stop(follower)
    try await self.write(count: 5)
    try await self.compact()
    try await self.write(count: 5)
    try await self.nodes.start(follower)
    try await self.expectAgreement("after node \(follower) has started again")
  }

  private mutating func failOver() async throws {
    let leader: NodeID = try await self.nodes.retry("a leader") { $0.id }
    await self.nodes.stop(leader)
    try await self.write(count: 10)
    if self.restarts { try await self.nodes.start(leader) }
    try await self.expectAgreement("after a failover")
  }

  private mutating func restartAll() async throws {
    let before: State? = try await self.expectAgreement("before all nodes stop")
    await self.nodes.stopAll()
    for id in [1, 2, 3] as [NodeID] { try await self.nodes.start(id) }
    let when: String = "after all nodes have started again"
    try expect(try await self.expectAgreement(when), is: before, "state \(when)")
  }

  // MARK: Actions

  private mutating func write(count: Int) async throws {
    for _ in 0..<count {
      let number: Int = self.nextNumber
      self.nextNumber += 1
      guard let command = self.command(number) else { continue }
      let isAcknowledged: Bool = try await self.nodes.retry("command \(number) is written") {
        leader in
        do {
          _ = try await leader.write(command)
          return true
        } catch WriteError.outcomeUnknown {
          // A second attempt could apply it twice.
          return false
        }
      }
      if isAcknowledged { self.acknowledged.append(number) }
    }
  }

  /// Lets each running node replace its log by a snapshot.
  private func compact() async throws {
    let nodes: [RaftNode<Machine>] = self.nodes.all
    try await self.nodes.retry("each node builds a snapshot and purges its log") { leader in
      let end: LogIndex = try await leader.readBarrier().index
      for node in nodes {
        try await node.wait(for: .applied(atLeast: end), within: Self.attemptLimit)
        node.triggers.buildSnapshot()
        try await node.wait(for: .snapshot(atLeast: end), within: Self.attemptLimit)
        node.triggers.purgeLog(through: end)
        try await node.wait(for: .purged(atLeast: end), within: Self.attemptLimit)
      }
    }
  }

  /// Waits until the running nodes have applied all entries, and returns the state that they must share.
  @discardableResult
  private func expectAgreement(_ when: String) async throws -> State? {
    let nodes: [RaftNode<Machine>] = self.nodes.all
    try await self.nodes.retry("all nodes apply all entries \(when)") { leader in
      let end: LogIndex = try await leader.writeBarrier().index
      for node in nodes {
        try await node.wait(for: .applied(atLeast: end), within: Self.attemptLimit)
      }
    }
    var first: State?
    for node in nodes {
      let state: State = try await self.state(of: node)
      if let first { try expect(state, is: first, "state of node \(node.id) \(when)") }
      if let lost = self.acknowledged.first(where: { !self.contains(state, $0) }) {
        throw ExpectationFailure(
          expected: "node \(node.id) has each acknowledged command \(when)",
          found: "command \(lost) is missing")
      }
      first = state
    }
    return first
  }

  private func state(of node: RaftNode<Machine>) async throws -> State {
    try await node.withStateMachine { [observe] (machine) -> Result<State, any Error> in
      do {
        return .success(try await observe(machine))
      } catch {
        return .failure(error)
      }
    }.get()
  }
}

extension ClusterTrial where Machine == TrialMachine, State == [Int] {
  /// Creates a trial of stores or of a network.
  package init(on nodes: TrialNodes<TrialMachine>, restarts: Bool) {
    self.init(on: nodes, restarts: restarts, command: TrialMachine.command, observe: \.numbers)
    self.contains = { numbers, number in numbers.contains(number) }
  }
}
