import Raft
import RaftConcurrency
import RaftMemoryStore
import RaftStoreTesting
@_exported import TestNodes
@_exported import TestPace

typealias TestCluster = InProcessCluster<Ledger>

extension TestCluster {
  /// For tests in which no leader is to be missed: a founder leads at once all the same.
  static var steady: Configuration {
    var configuration = TestCluster.configuration
    configuration.electionTimeoutMin = .seconds(2)
    configuration.electionTimeoutMax = .seconds(4)
    return configuration
  }

  /// The time on the clock of all nodes.
  var now: Instant { self.clock.now() }

  static func witness(_ id: NodeID) -> Member {
    Member(id: id, address: "node-\(id)", role: .witness)
  }

  @discardableResult
  func start(_ id: NodeID, as role: Member.Role = .replica, over store: MemoryLogStore? = nil)
    throws -> Node
  {
    try self.start(id, machine: Ledger(), as: role, over: store)
  }

  /// Starts a stopped node over empty stores, as if its disk had been lost.
  @discardableResult
  func startAnew(_ id: NodeID, as role: Member.Role = .replica) throws -> Node {
    self.loseDisk(of: id)
    return try self.start(id, as: role)
  }

  /// Stops a node and starts it without anything it ever stored but its incarnation, as a store
  /// might that lost records unnoticed.
  func startEmpty(_ id: NodeID) async throws {
    let incarnation = try await self.log(of: id).load().incarnation
    await self.stop(id)
    self.loseDisk(of: id)
    try self.start(id, over: MemoryLogStore(incarnation: incarnation))
  }

  /// Starts these nodes, founds a cluster of them, and returns its leader.
  func form(_ ids: [NodeID]) async throws -> Node {
    for id in ids { try self.start(id) }
    try await self.node(ids[0]).bootstrap(with: ids.map(TestCluster.member))
    return try await self.leader(among: ids)
  }
}

// Nodes that are restarted with another state machine or wall clock.
extension TestCluster {
  private struct ShiftedClock: NodeClock {
    let base: PatientClock
    let shift: Duration

    func now() -> Instant { self.base.now() }
    func sleep(until deadline: Instant) async { await self.base.sleep(until: deadline) }
    func timestamp() -> Timestamp {
      let start: Int64 = 1_800_000_000_000_000_000
      return Timestamp(nanoseconds: UInt64(start + self.now().nanoseconds + self.shift.nanoseconds))
    }
  }

  /// The time on a correct wall clock.
  var time: Timestamp { ShiftedClock(base: self.clock, shift: .zero).timestamp() }

  /// Runs the body; no node may fail, and only the test starts elections.
  static func withManualElections(_ body: (TestCluster) async throws -> Void) async throws {
    try await withCluster(TestCluster.steady) { cluster in
      cluster.configuration.promise = .milliseconds(50)
      cluster.configuration.backoffMax = .milliseconds(50)
      cluster.configuration.entriesKept = 0
      cluster.configuration.entriesKeptForPeers = 0
      cluster.configuration.electionPriority = .never
      cluster.configuration.isHandoverAtShutdownEnabled = false
      try await body(cluster)
      for id in cluster.ids { try await cluster.stopCleanly(id) }
    }
  }

  /// Starts a node in place of the one that runs with this ID, and collects its warnings.
  @discardableResult
  func deploy<Other: StateMachine>(_ id: NodeID, _ machine: Other, shift: Duration = .zero)
    async throws -> RaftNode<Other>
  {
    try await self.stopCleanly(id)
    let logger = NodeLogger { [warnings] record in
      warnings.withLock { $0.append(record.fields["reason"] ?? record.message) }
    }
    let node = try self.start(
      id, machine: machine, clock: ShiftedClock(base: self.clock, shift: shift),
      prepare: { $0.reportWarnings(to: logger) })
    _ = try? await node.read(.local) { _ in }
    return node
  }

  /// Stops a node by cancellation, and throws if it has failed.
  func stopCleanly(_ id: NodeID) async throws {
    self.network.detach(id)
    self.cancel(id)
    try await self.end(of: id).get()
  }

  /// Bootstraps a cluster of all nodes, and waits until the leader has recorded each.
  func form<Other>(at leader: RaftNode<Other>) async throws {
    try await leader.bootstrap(with: self.ids.map(TestCluster.member))
    try await self.elect(leader)
    try await leader.until { metrics in
      metrics.committedMembership.membership?.members.allSatisfy { $0.incarnation != nil } ?? false
    }
  }

  func elect<Other>(_ node: RaftNode<Other>) async throws {
    for _ in 0..<100
    where (try? await node.wait(for: .servingLeader, within: .milliseconds(100))) == nil {
      node.triggers.startElection()
    }
    try await node.until(.servingLeader)
  }
}

/// The nodes 1, 2 and 3 without this one.
func others(than id: NodeID) -> [NodeID] {
  ([1, 2, 3] as [NodeID]).filter { $0 != id }
}

extension RaftNode {
  /// Waits until the metrics meet a condition.
  @discardableResult
  func until(line: Int = #line, _ isMet: @escaping @Sendable (Metrics) -> Bool) async throws
    -> Metrics
  {
    try await self.until("line \(line)", isMet)
  }

  @discardableResult
  func until(_ name: String, _ isMet: @escaping @Sendable (Metrics) -> Bool) async throws -> Metrics
  {
    try await self.until(WaitCondition(name, isMet))
  }

  @discardableResult
  func until(_ condition: WaitCondition) async throws(WaitError) -> Metrics {
    try await self.wait(for: condition, within: TestCluster.limit)
  }
}

extension WaitCondition {
  /// The membership is committed, and records the incarnation of each member.
  static let allMembersRecorded = WaitCondition("all members are recorded") { metrics in
    metrics.committedMembership == metrics.effectiveMembership
      && metrics.committedMembership.membership?.members
        .allSatisfy { $0.incarnation != nil } ?? false
  }
}

extension RaftNode<Ledger> {
  func lines() async throws -> [Ledger.Line] { try await self.read(.local) { $0.lines } }

  /// Writes each number as a command, one after the other.
  func write(each numbers: Range<UInt8>) async throws {
    for number in numbers { _ = try await self.write([number]) }
  }
}

/// Runs the body with a cluster, and stops all nodes whatever comes of it.
func withCluster(
  _ configuration: Configuration = TestCluster.configuration,
  through wrap: @escaping @Sendable (any Transport) -> any Transport = { $0 },
  _ body: (TestCluster) async throws -> Void
) async throws {
  let cluster = TestCluster(configuration, through: wrap)
  try await cluster.run { try await body(cluster) }
}

/// Runs the body with a bootstrapped cluster of these nodes and its leader.
func withLeader(
  of ids: [NodeID], _ configuration: Configuration = TestCluster.configuration,
  through wrap: @escaping @Sendable (any Transport) -> any Transport = { $0 },
  _ body: (TestCluster, TestCluster.Node) async throws -> Void
) async throws {
  try await withCluster(configuration, through: wrap) { try await body($0, $0.form(ids)) }
}
