internal import Raft
internal import RaftConcurrency
internal import RaftPlatform
internal import RaftSockets

/// The state that all connections of a raft port share.
final class PortContext: Sendable {
  let endpoint: NodeEndpoint
  let group: UInt64
  let frameBytesMax: Int
  let idleTimeout: Duration
  let snapshots: IncomingSnapshots
  /// The further groups, if the port is a host's.
  let groups: Guarded<GroupNetwork?>
  let services: ServiceRequest.Handler
  /// How many more clients get frames; unlike their other connections, these never make room for others.
  let clientsLeft: Guarded<Int>
  private let log: ConnectionLog

  init(
    _ endpoint: NodeEndpoint, group: UInt64, frameBytesMax: Int, idleTimeout: Duration,
    _ log: ConnectionLog, groups: Guarded<GroupNetwork?> = Guarded(nil),
    services: @escaping ServiceRequest.Handler = { _ in nil }, connectionsMax: Int = 0
  ) {
    self.clientsLeft = Guarded(min(connectionsMax, Int(clamping: raft_descriptor_limit())) / 8)
    self.services = services
    self.groups = groups
    self.endpoint = endpoint
    self.group = group
    self.frameBytesMax = frameBytesMax
    self.idleTimeout = idleTimeout
    self.snapshots = IncomingSnapshots(install: endpoint.snapshot)
    self.log = log
  }

  /// Counts and logs why a connection was rejected or ended.
  func report(_ address: SocketAddress, _ peer: String, _ reason: String) {
    self.log.note("\(peer) at \(address)", reason)
  }
}
