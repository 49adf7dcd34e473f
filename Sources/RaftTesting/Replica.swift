import Raft
import RaftCluster
import RaftService

/// A running replica of any machine.
protocol Replica: Sendable {
  var metrics: Metrics { get }
  var application: ApplicationService? { get }
  var readiness: ProbeResult { get async }
  /// The newest version of the machine that it supports, if it is the replica of a host's group.
  var hostedVersion: Int? { get }
  var triggers: Triggers { get }
  func omitSnapshotAtStop()
  func halt(_ error: StorageError)
  func state() async throws -> ReplicaState
}

extension RaftServer: Replica {
  var metrics: Metrics { self.node.metrics }
  var application: ApplicationService? { self.forwarding.application }
  var hostedVersion: Int? { self.node.hosting?.machineVersion }
  var triggers: Triggers { self.node.triggers }
  func omitSnapshotAtStop() { self.node.omitSnapshotAtStop() }
  func halt(_ error: StorageError) { self.node.halt(error) }

  func state() async throws -> ReplicaState {
    try await self.node.inspect { ReplicaState($0, summary: self.application?.summary) }
  }
}

/// One start of a `RaftServer` or a `RaftHost`.
protocol Process: Sendable {
  /// The replica of a server, or that of a host's registry.
  var main: any Replica { get }
  /// The replicas of a host's groups; one that could not start has only its failure.
  var groups: [(group: String, server: (any Replica)?, failure: NodeFailure?)] { get }
  /// The servers that a host reaches; `nil` for a server.
  var present: [NodeID]? { get async }
  func serve(alongside work: @escaping @Sendable () async throws -> Void) async throws
  func shutdown() async
}

extension RaftServer: Process {
  var main: any Replica { self }
  var groups: [(group: String, server: (any Replica)?, failure: NodeFailure?)] { [] }
  var present: [NodeID]? { nil }

  func serve(alongside work: @escaping @Sendable () async throws -> Void) async throws {
    try await self.run(alongside: work)
  }
}

extension RaftHost: Process {
  var main: any Replica { self.registry }

  var present: [NodeID]? {
    get async { await self.status.present }
  }

  var groups: [(group: String, server: (any Replica)?, failure: NodeFailure?)] {
    self.startedReplicas.map { ($0.group, $0.server, $0.failure) }
  }

  func serve(alongside work: @escaping @Sendable () async throws -> Void) async throws {
    try await self.run(alongside: work)
  }
}

/// The running replicas of one group that are not isolated, with their metrics.
struct ReplicaGroup {
  /// `nil` for the group of servers, or the registry of hosts.
  let name: String?
  var replicas: [(replica: any Replica, metrics: Metrics)] = []

  /// What precedes a message about the group.
  var prefix: String { self.name.map { "group '\($0)': " } ?? "" }

  /// The membership of the newest log.
  private var membership: Membership? {
    let logs = self.replicas.map(\.metrics).filter { $0.lastLogID != nil }
    return logs.max { $0.lastLogID.nextIndex < $1.lastLogID.nextIndex }?
      .effectiveMembership.membership
  }

  /// Whether the replicas could elect a leader.
  var hasMajority: Bool {
    self.membership?.isQuorum { id in
      self.replicas.contains { $0.metrics.id == id && $0.metrics.lastLogID != nil }
    } ?? false
  }

  /// The leader that a majority follows, once it has committed an entry of its own.
  var leader: (replica: any Replica, metrics: Metrics)? {
    self.replicas.first { _, own in
      own.state == .leader && own.committed?.leader == own.vote.leader
        && own.effectiveMembership.membership?.isQuorum { id in
          self.replicas.contains { $0.metrics.id == id && $0.metrics.vote == own.vote }
        } == true
    }
  }

  /// The replicas that belong to the leader's membership.
  var members: [(replica: any Replica, metrics: Metrics)] {
    let membership = self.leader?.metrics.effectiveMembership.membership
    return self.replicas.filter { membership?.isMember($0.metrics.id) == true }
  }

  /// Why a replica is out of service, if its state differs from the one in the log.
  var divergence: String? {
    self.members.lazy.compactMap { $0.metrics.problems[.diverged]?.description }.first
  }

  /// What has yet to happen until there is a leader, and all members have applied its whole log.
  var backlog: String? {
    guard let leader = self.leader?.metrics else { return "\(self.prefix)there is no leader" }
    let late = self.members.first {
      $0.metrics.pause == nil && $0.metrics.problems[.diverged] == nil
        && ($0.metrics.applied != leader.lastLogID || $0.metrics.vote != leader.vote)
    }
    if let late {
      return "\(self.prefix)server \(late.metrics.id) has not applied the leader's log"
    }
    // A replica that restarts in a quiescent group says nothing until its host has asked the leader.
    let unknown = self.members.first { replica, metrics in
      guard let version = replica.hostedVersion else { return false }
      return leader.replication.contains { $0.id == metrics.id && $0.machineVersion != version }
    }
    return unknown.map { "\(self.prefix)the leader lacks the version of server \($0.metrics.id)" }
  }
}
