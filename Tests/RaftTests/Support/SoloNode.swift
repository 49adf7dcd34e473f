import Raft
import RaftMemoryStore
import RaftStoreTesting

/// One node over a log store, a machine and peers that the test controls.
final class SoloNode: Sendable {
  typealias Run = Task<Result<Void, NodeFailure>, Never>

  let node: RaftNode<GatedLedger>
  let log: GatedLogStore
  let snapshots = MemorySnapshotStore()
  /// The machine's gate; it is open unless the test closes it.
  let gate: Gate
  private let ticking: Task<Void, Never>

  /// Short limits, so that a test sees them pass.
  static var configuration: Configuration {
    var configuration = TestCluster.configuration
    configuration.shutdownTimeout = .milliseconds(200)
    configuration.snapshotPauseMax = .milliseconds(200)
    configuration.snapshotAfter = nil
    return configuration
  }

  init(
    _ configuration: Configuration = SoloNode.configuration, log: GatedLogStore = GatedLogStore(),
    transport: any Transport = ScriptedTransport(), poison: [UInt8]? = nil
  ) throws {
    let clock = PatientClock()
    self.log = log
    self.gate = Gate(isOpen: true)
    self.ticking = Task { await clock.run() }
    self.node = try RaftNode(
      id: 1, machine: GatedLedger(self.gate, poison: poison), logStore: log,
      snapshotStore: self.snapshots, transport: transport, configuration: configuration,
      clock: clock, seed: 1)
  }

  deinit {
    self.ticking.cancel()
  }

  /// Runs the node in a task of its own.
  func run() -> Run {
    let node = self.node
    return outcome { () async throws(NodeFailure) in try await node.run() }
  }

  /// Founds a cluster of this node and such peers, and waits until the node leads.
  func lead(with peers: [NodeID] = [], until condition: WaitCondition = .servingLeader) async throws
  {
    try await self.node.bootstrap(with: ([1] + peers).map(TestCluster.member))
    try await self.node.until(condition)
  }

  /// Waits until the core takes messages.
  func serve() async {
    _ = try? await self.node.readBarrier()
  }

  func lines() async throws -> [Ledger.Line] {
    try await self.node.read(.local) { $0.ledger.lines }
  }

  /// Waits until the core has handled everything that came before.
  func turn() async throws {
    for _ in 0..<2 { _ = try await self.node.readBarrier() }
  }
}

/// Runs a node that the body controls, and stops it whatever comes of it.
func withSoloNode(
  _ solo: SoloNode, _ body: (SoloNode, SoloNode.Run) async throws -> Void
) async throws {
  let run = solo.run()
  try await withCleanup {
    try await body(solo, run)
  } cleanup: {
    solo.gate.open()
    await solo.node.shutdown()
    _ = await run.value
  }
}

/// Runs the body when the node leads a new cluster with these peers.
func withSoloLeader(
  _ solo: SoloNode, peers: [NodeID] = [], _ body: (SoloNode, SoloNode.Run) async throws -> Void
) async throws {
  try await withSoloNode(solo) { solo, run in
    try await solo.lead(with: peers)
    try await body(solo, run)
  }
}

/// Runs the body when the node takes messages.
func withSoloFollower(
  _ solo: SoloNode, _ body: (SoloNode, SoloNode.Run) async throws -> Void
) async throws {
  try await withSoloNode(solo) { solo, run in
    await solo.serve()
    try await body(solo, run)
  }
}

/// Runs node 1 with any machine and stores beside the body, and returns how its run ended.
@discardableResult
func withLoneNode<Machine: StateMachine>(
  _ machine: Machine, _ configuration: Configuration, log: any LogStore,
  snapshots: any SnapshotStore, transport: any Transport = InProcessNetwork().transport(for: 1),
  _ body: (RaftNode<Machine>) async throws -> Void
) async throws -> Result<Void, NodeFailure> {
  let clock = PatientClock()
  let ticking = Task { await clock.run() }
  defer { ticking.cancel() }
  let node = try RaftNode(
    id: 1, machine: machine, logStore: log, snapshotStore: snapshots, transport: transport,
    configuration: configuration, clock: clock, seed: 1)
  let run = outcome { () async throws(NodeFailure) in try await node.run() }
  try await withCleanup {
    try await body(node)
  } cleanup: {
    await node.shutdown()
    _ = await run.value
  }
  return await run.value
}

/// Runs the body with the leader of a cluster of one node, which must not fail.
func withLoneLeader<Machine: StateMachine>(
  _ machine: Machine, _ configuration: Configuration = TestCluster.configuration,
  log: any LogStore = MemoryLogStore(), snapshots: any SnapshotStore = MemorySnapshotStore(),
  _ body: (RaftNode<Machine>) async throws -> Void
) async throws {
  try await withLoneNode(machine, configuration, log: log, snapshots: snapshots) { node in
    try await node.bootstrapIfNew(with: [TestCluster.member(1)])
    try await node.until(.servingLeader)
    try await body(node)
  }.get()
}

extension NodeFailure {
  var storageError: StorageError? {
    if case .storage(let error) = self { error } else { nil }
  }
}

extension Result {
  var failure: Failure? {
    if case .failure(let failure) = self { failure } else { nil }
  }
}
