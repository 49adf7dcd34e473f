package import Raft
package import RaftConcurrency
package import RaftMemoryStore
package import RaftStoreTesting
import TestPace

/// Nodes in this process, over memory stores that survive a restart of their node.
///
/// Only the task of the test starts nodes. A node may run another type of machine than `Machine`.
package final class InProcessCluster<Machine: StateMachine>: @unchecked Sendable {
  package typealias Node = RaftNode<Machine>

  private struct Server {
    let log: MemoryLogStore
    let snapshots: MemorySnapshotStore
    let disk: GatedLogStore
    let node: Any
    let shutdown: () async -> Void
    let run: Task<Result<Void, NodeFailure>, Never>
  }

  package let network = InProcessNetwork()
  /// The clock of the nodes, which waits for a busy computer.
  package let clock = PatientClock()
  /// What nodes that are started from now on use.
  package var configuration: Configuration
  /// The warnings of the nodes that were asked to report them here.
  package let warnings = Guarded<[String]>([])
  private let ticking: Task<Void, Never>
  private let wrap: @Sendable (any Transport) -> any Transport
  private var servers: [NodeID: Server] = [:]

  /// Timings that leave room for a busy machine.
  package static var configuration: Configuration {
    var configuration = Configuration()
    configuration.heartbeatInterval = .milliseconds(20)
    configuration.electionTimeoutMin = .milliseconds(120)
    configuration.electionTimeoutMax = .milliseconds(240)
    configuration.readTimeout = .seconds(2)
    return configuration
  }

  package static var limit: Duration { .generous }

  package static func member(_ id: NodeID) -> Member { Member(id: id, address: "node-\(id)") }

  package init(
    _ configuration: Configuration = InProcessCluster.configuration,
    through wrap: @escaping @Sendable (any Transport) -> any Transport = { $0 }
  ) {
    self.configuration = configuration
    self.wrap = wrap
    self.ticking = Task { [clock] in await clock.run() }
  }

  deinit {
    self.ticking.cancel()
  }

  /// Runs the body with three bootstrapped nodes; those that were cut off catch up by a snapshot.
  package static func with(
    _ machine: @autoclosure () -> Machine, _ body: (InProcessCluster) async throws -> Void
  ) async throws {
    let cluster = InProcessCluster(Configuration())
    cluster.configuration.heartbeatInterval = .milliseconds(20)
    cluster.configuration.electionTimeoutMin = .milliseconds(200)
    cluster.configuration.electionTimeoutMax = .milliseconds(400)
    cluster.configuration.snapshotAfter = 50
    for id in [1, 2, 3] as [NodeID] { try cluster.start(id, machine: machine()) }
    try await cluster.run {
      try await cluster.node(1).bootstrap(with: cluster.ids.map(Self.member))
      try await body(cluster)
    }
  }

  /// Runs the body, and then stops all nodes even if it throws.
  package func run(_ body: () async throws -> Void) async throws {
    try await withCleanup(body, cleanup: self.stopAll)
  }

  /// Starts a node with what its stores hold from before.
  @discardableResult
  package func start<Other: StateMachine>(
    _ id: NodeID, machine: Other, as role: Member.Role = .replica,
    over store: MemoryLogStore? = nil, transport: (any Transport)? = nil,
    clock: (any NodeClock)? = nil, prepare: (RaftNode<Other>) -> Void = { _ in }
  ) throws -> RaftNode<Other> {
    var configuration = self.configuration
    configuration.role = role
    let log = store ?? self.servers[id]?.log ?? MemoryLogStore()
    let snapshots = self.servers[id]?.snapshots ?? MemorySnapshotStore()
    let disk = GatedLogStore(log)
    let node = try RaftNode(
      id: id, machine: machine, logStore: disk, snapshotStore: snapshots,
      transport: transport ?? self.wrap(self.network.transport(for: id)),
      configuration: configuration, clock: clock ?? self.clock, seed: id.rawValue)
    prepare(node)
    self.network.attach(node)
    self.servers[id] = Server(
      log: log, snapshots: snapshots, disk: disk, node: node, shutdown: { await node.shutdown() },
      run: outcome { () async throws(NodeFailure) in try await node.run() })
    return node
  }

  /// The IDs of all nodes that were started, in order.
  package var ids: [NodeID] { self.servers.keys.sorted() }

  package var nodes: [Node] { self.ids.map(self.node) }

  private subscript(id: NodeID) -> Server {
    guard let server = self.servers[id] else { preconditionFailure("no node \(id)") }
    return server
  }

  package func node(_ id: NodeID) -> Node {
    guard let node = self[id].node as? Node else { preconditionFailure("another machine at \(id)") }
    return node
  }

  /// The node with this ID, or else a random one.
  package func node(preferring id: NodeID?) -> Node {
    let nodes = self.nodes
    return nodes.first { $0.id == id } ?? nodes[Int.random(in: nodes.indices)]
  }

  package func log(of id: NodeID) -> MemoryLogStore { self[id].log }

  package func snapshots(of id: NodeID) -> MemorySnapshotStore { self[id].snapshots }

  /// The disk under a node's log, which may hang, fail or be full.
  package func disk(of id: NodeID) -> GatedLogStore { self[id].disk }

  /// Forgets the stores of a stopped node.
  package func loseDisk(of id: NodeID) { self.servers[id] = nil }

  /// Waits for the end of a node's run.
  package func end(of id: NodeID) async -> Result<Void, NodeFailure> {
    await self.servers[id]?.run.value ?? .success(())
  }

  /// Cancels the task that runs a node.
  package func cancel(_ id: NodeID) { self.servers[id]?.run.cancel() }

  /// Stops a node; its stores stay.
  package func stop(_ id: NodeID) async {
    self.network.detach(id)
    await self[id].shutdown()
    _ = await self.end(of: id)
  }

  package func stopAll() async {
    for id in self.ids { await self.stop(id) }
  }

  /// Waits until one of these nodes serves as leader.
  package func leader(among ids: [NodeID]) async throws -> Node {
    try await servingLeader(among: ids.map(self.node), within: Self.limit)
  }

  /// Isolates the leader repeatedly, each time for long enough that the others elect another.
  package func cutOffLeaders(_ count: Int) async {
    for _ in 0..<count {
      await self.clock.sleep(for: .milliseconds(300))
      if let leader = self.nodes.first(where: \.isLeader) { self.network.isolate(leader.id) }
      await self.clock.sleep(for: .milliseconds(600))
      self.network.heal()
    }
  }
}

/// None of some nodes led in time.
private struct NoLeader: Error, CustomStringConvertible {
  let metrics: [Metrics]
  var description: String { "no leader: \(self.metrics)" }
}

/// Waits until one of these nodes serves as leader.
package func servingLeader<Machine>(
  among nodes: [RaftNode<Machine>], within limit: Duration
) async throws -> RaftNode<Machine> {
  try await withThrowingTaskGroup(of: RaftNode<Machine>?.self) { group in
    defer { group.cancelAll() }
    for node in nodes {
      group.addTask { (try? await node.wait(for: .servingLeader, within: limit)).map { _ in node } }
    }
    for try await case let node? in group { return node }
    throw NoLeader(metrics: nodes.map(\.metrics))
  }
}

/// Runs the body in a task that keeps its result.
package func outcome<Value: Sendable, Failure: Error>(
  _ body: @escaping @Sendable () async throws(Failure) -> Value
) -> Task<Result<Value, Failure>, Never> {
  Task {
    do throws(Failure) {
      return .success(try await body())
    } catch {
      return .failure(error)
    }
  }
}
