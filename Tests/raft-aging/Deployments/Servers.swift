import RaftService
import RaftTesting

/// Three standalone servers.
struct Servers<Machine: CounterMachine>: Deployment {
  let cluster: TestCluster<RaftServer<Machine>>

  static func run(_ body: @escaping @Sendable (Self) async throws -> Void) async throws {
    try await TestCluster.stage(peers: 3) { directory in
      Machine.make(in: directory)
    } alongside: { server in
      try await server.deliver()
    } body: { cluster in
      for number in 1...3 {
        try await cluster.start(number, store: SmallLimits.store) { SmallLimits.apply(to: &$0) }
      }
      for id in cluster.ids { try await cluster[id].waitUntilReady() }
      let servers = Self(cluster: cluster)
      try await servers.warmUp(digestPeriod: .milliseconds(1100))
      try await body(servers)
    }
  }

  var ownActivities: [Activity] { [] }

  var leader: RaftServer<Machine> {
    get async throws { try await self.cluster.leader }
  }

  var follower: RaftServer<Machine> {
    get async throws { try await self.cluster.follower }
  }

  var replicas: [RaftServer<Machine>] {
    get throws { try self.cluster.ids.map { try self.cluster[$0] } }
  }

  func makeClient() -> RaftClient<Machine> { self.cluster.client() }

  func backUp(to path: String) async throws {
    try await self.follower.backUp(to: path)
  }

  func scrape(_ id: NodeID) async throws {
    let server = try self.cluster[id]
    try require(await server.prometheusText.contains("raft_"))
    try require(await server.status.members.count == 3)
    try require(server.liveness.passes)
    try require(await server.readiness.passes)
    try require(try await server.canStop(id).passes)
  }

  func compactLogs() async throws {
    for replica in try self.replicas { try await self.compactLog(of: replica.node) }
  }
}
