import RaftFileStore
import RaftMemoryStore
import RaftService
import RaftTesting

/// Three servers or three hosts with one replicated counter, on a virtual clock.
///
/// The activities are extensions of this protocol, so each is written once for both.
protocol Deployment<Machine>: Sendable {
  associatedtype Machine: CounterMachine
  /// A `RaftServer` or a `RaftHost`.
  associatedtype Server: Sendable

  /// Forms a cluster, runs the body, and compares the replicas.
  static func run(_ body: @escaping @Sendable (Self) async throws -> Void) async throws

  var cluster: TestCluster<Server> { get }
  /// The activities that only this kind of deployment has.
  var ownActivities: [Activity] { get }

  /// The replica that leads the counter's group.
  var leader: RaftServer<Machine> { get async throws }
  /// A replica that follows it.
  var follower: RaftServer<Machine> { get async throws }
  /// All replicas of that group.
  var replicas: [RaftServer<Machine>] { get async throws }

  func makeClient() -> RaftClient<Machine>
  func backUp(to path: String) async throws
  /// Asks a server for all that monitoring does, and requires that it is healthy.
  func scrape(_ id: NodeID) async throws
  /// Lets every replica build a snapshot of all that it has applied, and waits for those.
  func compactLogs() async throws
}

extension Deployment {
  /// All activities that this deployment and its machine have.
  var activities: [Activity] {
    let calls = [self.writes, self.keys, self.queries, self.locks, self.clients]
    let actions = [self.timers, self.recurringTimer, self.effects, self.events, self.observers]
    let upkeep = [self.transfers, self.elections, self.snapshots, self.backups, self.scrapes]
    let own = Machine.ownActivities(on: self) + self.ownActivities
    return calls + actions + upkeep + own + [self.idleSeconds, self.idleHours]
  }

  /// Sets the size of the disks, and lets each replica take as many digests of its state as it keeps.
  ///
  /// No option limits the number of digests, and a state in memory gets only one in each period.
  ///
  /// - Parameter write: Writes to the other groups, which keep digests too.
  func warmUp(digestPeriod: Duration, write: () async throws -> Void = {}) async throws {
    for id in self.cluster.ids {
      try self.cluster.disk(Int(id.rawValue)).capacity = Machine.diskCapacity
    }
    for _ in 0..<66 {
      try await self.leader.send(.count)
      try await write()
      try await self.cluster.advance(by: digestPeriod)
    }
  }

  /// Brings the logs, the snapshots and the connections into the same state before each reading.
  ///
  /// A write that fills a segment lets the segments before it go. A host frees them one write later.
  func rest() async throws {
    let padding = String(repeating: "p", count: SmallLimits.store.segmentSize)
    for _ in 0..<3 {
      try await self.leader.send(.pad(padding))
      try await self.leader.send(.count)
      try await self.settle()
      try await self.compactLogs()
    }
    // A database closes its connections for queries when it sleeps or gets a snapshot.
    for replica in try await self.replicas { _ = try await Machine.count(at: replica, .local) }
    try await self.settle()
  }

  /// Waits until nothing is left to do at the present time.
  func settle() async throws {
    try await self.cluster.wait { true }
  }

  /// Lets virtual time pass, with all heartbeats.
  func pass(_ duration: Duration) async {
    await self.cluster.clock.sleep(for: duration)
  }

  /// Lets the node build a snapshot of all that it has applied, and waits for it.
  func compactLog(of node: RaftNode<some StateMachine>) async throws {
    let applied = node.metrics.applied
    node.triggers.buildSnapshot()
    try await self.cluster.wait { node.metrics.snapshot.nextIndex >= applied.nextIndex }
  }
}
