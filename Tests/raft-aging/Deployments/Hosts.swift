import RaftCluster
import RaftFileStore
import RaftService
import RaftTesting
import Synchronization

/// Three hosts with one group that stays.
struct Hosts<Machine: CounterMachine>: Deployment {
  private static var group: String { "lasting" }

  let cluster: TestCluster<RaftHost<Machine>>

  static func run(_ body: @escaping @Sendable (Self) async throws -> Void) async throws {
    GroupRegistry.changesMax.store(8, ordering: .relaxed)
    try await TestCluster.runHosts { replica in
      Machine.make(in: replica.directory)
    } configure: { _, options in
      SmallLimits.apply(to: &options.server)
      SmallLimits.apply(to: &options.configuration)
      options.store = SmallLimits.store
      options.registryStore = SmallLimits.store
      options.registryStore.segmentSize = 1
      // Without seals, a log keeps as many files as it has ever needed at once.
      options.server.configuration.snapshotAfter = 2
      options.server.configuration.entriesKeptForPeers = 0
      options.logBytesMax = 1
    } prepare: { host in
      host.runOnEachReplica { _, replica in try await replica.deliver() }
    } body: { cluster in
      try await cluster.leader.createGroup(Self.group)
      let hosts = Self(cluster: cluster)
      try await hosts.warmUp(digestPeriod: .seconds(70)) { try await cluster[1].resumeServer(1) }
      try await body(hosts)
    }
  }

  var ownActivities: [Activity] { [self.groups] }

  /// Creates a group with a new name, writes to it, and removes it.
  private var groups: Activity {
    Activity("groups", rounds: 6) { (round: Int) in
      let name = uniqueName("group", round)
      let host = try await self.cluster.follower
      try require(try await host.createGroup(name))
      try require(try await host.group(name).send(.setTimers(round: round)) == 1)
      try require(try await host.removeGroup(name))
      // The last timers of its replicas keep them in memory for some seconds.
      try await self.cluster.advance(by: .seconds(10))
    }
  }

  var leader: RaftServer<Machine> {
    get async throws { try await self.cluster.leader(of: Self.group) }
  }

  var follower: RaftServer<Machine> {
    get async throws { try await self.cluster.follower(of: Self.group) }
  }

  var replicas: [RaftServer<Machine>] {
    get async throws {
      var replicas: [RaftServer<Machine>] = []
      for id in self.cluster.ids { replicas.append(try await self.cluster[id].group(Self.group)) }
      return replicas
    }
  }

  func makeClient() -> RaftClient<Machine> { self.cluster.client(group: Self.group) }

  func backUp(to path: String) async throws {
    try await self.cluster.follower.backUp(to: path)
  }

  func scrape(_ id: NodeID) async throws {
    let host = try self.cluster[id]
    try require(await host.prometheusText.contains("raft_groups"))
    try require(await host.status.present.count == 3)
    try require(host.liveness.passes)
    try require(await host.readiness.passes)
    try require(try await host.canStop(id).passes)
  }

  func compactLogs() async throws {
    for id in self.cluster.ids { try await self.compactLog(of: self.cluster[id].registry.node) }
    for replica in try await self.replicas { try await self.compactLog(of: replica.node) }
  }
}
