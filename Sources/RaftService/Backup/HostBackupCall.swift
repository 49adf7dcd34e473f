import Raft
import RaftCluster

/// The requests by which a ``HostBackupClient`` reaches all groups through one server.
enum HostBackupCall: Hashable, Sendable, Codable {
  case list
  /// Asks for what one server knows and has, which needs no majority.
  case listLocally
  /// With `isReserving`, a missing group is created without founders, so that it takes no writes.
  case locate(String, isReserving: Bool)
  case relay(Step, group: UInt64, to: NodeID)

  /// A request to one replica.
  enum Step: Hashable, Sendable, Codable {
    /// A call of `Backup.download`.
    case download([UInt8])
    case probe
    /// Stores a piece of the backup file with this checksum, if the replica is empty and idle.
    case upload([UInt8], offset: Int, checksum: UInt64)
    /// Restores that file if the replica is empty, and waits for the group's majority.
    case fill(checksum: UInt64)
  }

  /// Where a group is.
  struct Location: Hashable, Sendable, Codable {
    let number: UInt64
    /// The servers of all replicas, the best source of a backup first.
    let servers: [NodeID]
    /// The server that restores it; `nil` if it was created empty.
    let restorer: NodeID?
    /// Whether so many replicas were lost that the others may be empty although it had data.
    let hasLostMajority: Bool
    /// Whether no replica is being moved or replaced; release 0.4.0 does not say.
    var isSettled: Bool?
  }

  enum Response: Hashable, Sendable, Codable {
    /// The description still lacks its groups.
    case listed(HostBackupInfo, names: [String])
    /// The replicas are the numbers of the groups that the server has, by their names.
    case listedLocally(HostBackupInfo, names: [String], replicas: [String: UInt64])
    case located(Location)
    case downloaded([UInt8])
    case empty, filling, filled
    case failed(ClusterError)
  }
}

/// The service call between members for backups.
struct MemberBackupCall: Hashable, Sendable, Codable {
  enum Request: Hashable, Sendable, Codable {
    /// The response is a ``BackupScheduler/Report``, or none without a schedule.
    case report
    /// The response is the incarnation of a host's store; it is asked for before there is a cluster.
    case store
    case step(HostBackupCall.Step, group: UInt64)
  }

  let cluster: ClusterID?
  let receiver: NodeID
  let request: Request
}

/// What backups need of the host that a server belongs to.
protocol BackedUpHost: Sendable {
  var clock: any NodeClock { get }
  var storeIncarnation: Incarnation { get }
  var machineName: String { get }
  var archivedReplicas: [ArchivedReplica] { get }

  func archivedReplica(of group: UInt64) -> ArchivedReplica?
  func respond(to call: HostBackupCall) async -> HostBackupCall.Response
  /// Bootstraps the registry with the groups of a backup, all of them still empty.
  func bootstrap(with members: [Member], reserving backup: HostBackupInfo) async throws
}

extension RaftServer {
  /// Whether this is the server of a host, even if that does not run yet.
  var isRegistry: Bool { Machine.self == GroupRegistry.self }

  func call<Response: Codable & Sendable>(
    _ request: MemberBackupCall.Request, at member: Member, within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> Response {
    let call = MemberBackupCall(
      cluster: self.node.metrics.cluster, receiver: member.id, request: request)
    do {
      guard member.id != self.node.id else { return try await self.respond(to: call).decoded() }
      return try await self.transport.call(
        ServiceCall(Calls.backups), with: call, at: member.address, member: member.id, within: limit
      )
    } catch {
      throw ClusterError(.unavailable, "server \(member.id): \(error)")
    }
  }

  func respond(to call: MemberBackupCall) async throws(ClusterError) -> [UInt8] {
    guard call.receiver == self.node.id,
      call.cluster == self.node.metrics.cluster || call.request == .store
    else { throw ClusterError(.unavailable, "the request is meant for another server") }
    switch (call.request, self.host) {
    case (.report, _):
      return [UInt8](encoding: self.backups?.report)
    case (.store, let host?):
      return [UInt8](encoding: host.storeIncarnation.rawValue)
    case (.step(let step, let group), let host?):
      return [UInt8](encoding: await host.respond(to: .relay(step, group: group, to: self.node.id)))
    case (_, nil):
      throw ClusterError(.unavailable, "the server runs no host")
    }
  }
}
