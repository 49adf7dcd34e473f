import RaftService
import RaftTesting

/// What runs beside each replica.
///
/// As a member of the protocol, Swift 6.3.1 fails to resolve it in some incremental builds.
typealias ReplicaWork<Machine: JournalMachine> =
  @Sendable (_ group: String, RaftServer<Machine>) async throws -> Void

/// What the application and the operator of a ``FaultRun`` do with a server or a host.
protocol DeployedServer: AnyObject, Sendable {
  associatedtype Machine: JournalMachine

  /// The names of the journals; that of a server is empty.
  static var groups: [String] { get }

  /// Runs a test in which no server is started yet, and the work runs beside each replica.
  static func stage(
    peers: Int, configure: @escaping @Sendable (inout Configuration) -> Void,
    alongside work: @escaping ReplicaWork<Machine>,
    body: @Sendable (TestCluster<Self>) async throws -> Void
  ) async throws

  var readiness: ProbeResult { get async }
  /// Those of the server, or of the host's registry.
  var metrics: Metrics { get }
  var incarnation: Incarnation? { get }
  /// The worst problem of a host's groups.
  var groupProblem: String? { get async }

  func replica(of group: String) async throws -> RaftServer<Machine>
  /// Those of its replica of a group, if it has started one.
  func metrics(of group: String) -> Metrics?
  func canStop(_ id: NodeID, within limit: Duration) async throws(ClusterError) -> ProbeResult
  func remove(_ id: NodeID) async throws
  func writeBackup(to path: String) async throws
  static func verifyBackup(at path: String) async throws
}

extension DeployedServer {
  /// Those of its running replicas.
  func incarnations() async -> [Incarnation] {
    var all: [Incarnation?] = []
    for group in Self.groups {
      all.append(try? await self.replica(of: group).node.identity?.incarnation)
    }
    return all.compactMap { $0 }
  }
}

extension RaftServer: DeployedServer where Machine: JournalMachine {
  static var groups: [String] { [""] }

  static func stage(
    peers: Int, configure: @escaping @Sendable (inout Configuration) -> Void,
    alongside work: @escaping ReplicaWork<Machine>,
    body: @Sendable (TestCluster<RaftServer>) async throws -> Void
  ) async throws {
    try await TestCluster.stage(
      peers: peers, machine: { Machine.make(in: $0) }, alongside: { try await work("", $0) },
      body: body)
  }

  var metrics: Metrics { self.node.metrics }
  var incarnation: Incarnation? { self.node.identity?.incarnation }
  var groupProblem: String? { nil }

  func replica(of group: String) -> RaftServer<Machine> { self }
  func metrics(of group: String) -> Metrics? { self.node.metrics }
  func remove(_ id: NodeID) async throws { try await self.removeMember(id) }
  func writeBackup(to path: String) async throws { try await self.backUp(to: path) }
  static func verifyBackup(at path: String) async throws { _ = try await BackupInfo.verify(path) }
}

extension RaftHost: DeployedServer where Machine: JournalMachine {
  static var groups: [String] { ["busy", "idle"] }

  static func stage(
    peers: Int, configure: @escaping @Sendable (inout Configuration) -> Void,
    alongside work: @escaping ReplicaWork<Machine>,
    body: @Sendable (TestCluster<RaftHost>) async throws -> Void
  ) async throws {
    try await TestCluster.stageHosts(
      peers: peers, machine: { Machine.make(in: $0.directory) },
      configure: { _, options in
        configure(&options.configuration)
        options.logBytesMax = 256 << 10
      }, prepare: { $0.runOnEachReplica(work) }, body: body)
  }

  var metrics: Metrics { self.registry.node.metrics }
  var incarnation: Incarnation? { self.registry.node.identity?.incarnation }

  var groupProblem: String? {
    get async { await self.status.groups.lazy.compactMap(\.problem).first }
  }

  func replica(of group: String) async throws -> RaftServer<Machine> {
    try await self.group(group, within: .seconds(1))
  }

  func metrics(of group: String) -> Metrics? {
    self.startedReplicas.first { $0.group == group }?.server?.node.metrics
  }

  func remove(_ id: NodeID) async throws {
    try await self.drainServer(id, within: .seconds(60))
    try await self.removeServer(id)
  }

  func writeBackup(to path: String) async throws {
    try await self.backUp(to: path, retryingFor: .seconds(5))
  }

  static func verifyBackup(at path: String) async throws {
    _ = try await HostBackupInfo.verify(path)
  }
}
