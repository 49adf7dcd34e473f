import Raft
import RaftConcurrency
import RaftMemoryStore
import RaftStoreTesting

/// Nodes that can be restarted with another state machine or wall clock, over the same stores.
final class MixedCluster: @unchecked Sendable {
  private struct ShiftedClock: NodeClock {
    let base: PatientClock
    let shift: Duration

    func now() -> Instant { self.base.now() }
    func sleep(until deadline: Instant) async { await self.base.sleep(until: deadline) }
    func timestamp() -> Timestamp {
      Timestamp(
        nanoseconds: UInt64(MixedCluster.start + self.now().nanoseconds + self.shift.nanoseconds))
    }
  }

  private static let start: Int64 = 1_800_000_000_000_000_000
  let warnings = Guarded<[String]>([])
  var configuration = TestCluster.configuration
  private let network = InProcessNetwork()
  private let clock = PatientClock()
  private var stores: [NodeID: (log: MemoryLogStore, snapshots: MemorySnapshotStore)] = [:]
  private var runs: [NodeID: Task<Void, any Error>] = [:]

  /// The time on a correct clock.
  var time: Timestamp { ShiftedClock(base: self.clock, shift: .zero).timestamp() }

  /// Runs the body; no node may fail, and only the test starts elections.
  static func with(_ body: (MixedCluster) async throws -> Void) async throws {
    let cluster = MixedCluster()
    cluster.configuration = TestCluster.steady
    cluster.configuration.promise = .milliseconds(50)
    cluster.configuration.backoffMax = .milliseconds(50)
    cluster.configuration.entriesKept = 0
    cluster.configuration.entriesKeptForPeers = 0
    cluster.configuration.electionPriority = .never
    cluster.configuration.isHandoverAtShutdownEnabled = false
    let ticking = Task { await cluster.clock.run() }
    defer {
      for run in cluster.runs.values { run.cancel() }
      ticking.cancel()
    }
    try await body(cluster)
    for id in Array(cluster.runs.keys) { try await cluster.stop(id) }
  }

  /// Starts a node, in place of the one that runs with this ID.
  @discardableResult
  func start<Machine: StateMachine>(_ id: NodeID, _ machine: Machine, shift: Duration = .zero)
    async throws -> RaftNode<Machine>
  {
    try await self.stop(id)
    let stores = self.stores[id] ?? (MemoryLogStore(), MemorySnapshotStore())
    self.stores[id] = stores
    let node = try RaftNode(
      id: id, machine: machine, logStore: stores.log, snapshotStore: stores.snapshots,
      transport: self.network.transport(for: id), configuration: self.configuration,
      clock: ShiftedClock(base: self.clock, shift: shift))
    node.reportWarnings(
      to: NodeLogger { record in
        self.warnings.withLock { $0.append(record.fields["reason"] ?? record.message) }
      })
    self.network.attach(node)
    self.runs[id] = Task { try await node.run() }
    _ = try? await node.read { _ in }
    return node
  }

  func stop(_ id: NodeID) async throws {
    guard let run = self.runs.removeValue(forKey: id) else { return }
    self.network.detach(id)
    run.cancel()
    try await run.value
  }

  /// Bootstraps a cluster of all nodes, and waits until the leader has recorded each.
  func form<Machine>(at leader: RaftNode<Machine>) async throws {
    try await leader.bootstrap(with: self.runs.keys.map(TestCluster.member))
    try await self.elect(leader)
    try await leader.until { metrics in
      metrics.committedMembership.membership?.members.allSatisfy { $0.incarnation != nil } ?? false
    }
  }

  func elect<Machine>(_ node: RaftNode<Machine>) async throws {
    for _ in 0..<100
    where (try? await node.wait(for: .servingLeader, within: .milliseconds(100))) == nil {
      node.triggers.startElection()
    }
    try await node.wait(for: .servingLeader, within: TestCluster.limit)
  }
}

extension RaftNode {
  /// Waits until the metrics meet a condition.
  @discardableResult
  func until(line: Int = #line, _ isMet: @escaping @Sendable (Metrics) -> Bool) async throws
    -> Metrics
  {
    try await self.wait(for: WaitCondition("line \(line)", isMet), within: TestCluster.limit)
  }
}
