import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore

extension RaftHost: BackedUpHost {
  /// Writes all groups and their names to a new directory, at any server, while writes continue.
  ///
  /// The backup has every group that exists throughout the call, with every write that was
  /// acknowledged before it. Each group is copied at a moment of its own: of two writes to
  /// different groups during the call, the backup may have only the later one. Groups that are
  /// created or removed meanwhile may be missing.
  ///
  /// The directory appears only when its files are durable and verified. If some groups cannot be
  /// copied, it has the others and is marked as incomplete, and the call fails.
  ///
  /// - Parameters:
  ///   - path: A path that is not in use, in an existing directory.
  ///   - limit: How long a group is retried after its first failure.
  /// - Throws: ``HostBackupError`` with the groups that could not be copied; `ClusterError` if the
  ///   groups cannot be listed; `StorageError`; `CancellationError`.
  @discardableResult
  public func backUp(to path: String, retryingFor limit: Duration = .seconds(30)) async throws
    -> HostBackupInfo
  {
    try await self.clock.attending {
      try await self.backupClient(retryingFor: limit).backUp(to: path)
    }
  }

  /// Writes a backup of all groups; with `.local`, of what this server has applied, which needs no
  /// majority.
  ///
  /// A local backup may lack acknowledged writes and groups. It is incomplete if this server knows
  /// of a group of which it has no working replica.
  ///
  /// - Throws: The errors of ``backUp(to:retryingFor:)``.
  @discardableResult
  public func backUp(
    to path: String, consistency: ReadConsistency, retryingFor limit: Duration = .seconds(30)
  ) async throws -> HostBackupInfo {
    guard consistency == .local else { return try await self.backUp(to: path, retryingFor: limit) }
    return try await self.clock.attending {
      try await self.backupClient(retryingFor: limit).backUpLocally(to: path)
    }
  }

  var storeIncarnation: Incarnation { self.store.incarnation }
  var machineName: String { BackupHeader.name(of: Machine.self) }

  /// The running replicas as the archiver sees them, except those that a replacement still
  /// withholds.
  var archivedReplicas: [ArchivedReplica] {
    self.releasedReplicas.compactMap { replica in
      replica.server.flatMap { ArchivedReplica($0, number: replica.log.group, name: replica.name) }
    }
  }

  func archivedReplica(of group: UInt64) -> ArchivedReplica? {
    guard let replica = self.replicas[group]?.replica else { return nil }
    return replica.server.flatMap { ArchivedReplica($0, number: group, name: replica.name) }
  }

  /// Handles a request of a `HostBackupClient`, and returns any error as a response.
  func respond(to call: HostBackupCall) async -> HostBackupCall.Response {
    do {
      switch call {
      case .list:
        let createdAt = self.clock.timestamp()
        let names = try await self.groupNames()
        return .listed(try await self.emptyBackup(at: createdAt), names: names)
      case .listLocally:
        guard self.opened.current != nil else {
          throw ClusterError(
            .unavailable,
            "the host has not started its groups: copy its directory while it is stopped")
        }
        // After a restart, the registry here may not have applied the creation of a replica yet.
        let groups = try await self.registry.node.inspect { $0.groups }
        // Omit a replica whose stored name is corrupt; its group then counts as missing.
        let replicas = self.replicas.all.map { ($0.name, $0.log.group) }.filter { name, number in
          guard let group = groups[name] else {
            return !name.isEmpty && !self.replicas.withheld.contains(number)
          }
          guard group.number != number else { return !group.isBeingRemoved }
          return group.number < number && !self.replicas.withheld.contains(number)
        }
        guard self.registry.node.hasClusterState || !replicas.isEmpty else {
          throw ClusterError(.unavailable, "the host is empty: it has not joined its cluster")
        }
        let names = Set(groups.compactMap { $1.isBeingRemoved ? nil : $0 } + replicas.map(\.0))
        return .listedLocally(
          try await self.emptyBackup(at: self.clock.timestamp()), names: names.sorted(),
          replicas: Dictionary(replicas, uniquingKeysWith: max))
      case .locate(let name, let isReserving):
        if isReserving {
          _ = try await self.create(
            name, on: [], isRestored: true,
            until: self.clock.deadline(in: .seconds(5)))
        }
        let group = try await self.lookUp(name, within: .seconds(5))
        var location = self.location(of: group)
        location.isSettled = try await self.registry.node.inspect {
          $0.groups[name] == group && $0.unsettled[name] == nil
        }
        return .located(location)
      case .relay(let step, let group, self.member.id):
        return try await self.perform(step, in: group)
      case .relay(let step, let group, let id):
        guard let server = self.servers.first(where: { $0.id == id }) else {
          throw ClusterError(.unavailable, "server \(id) is not a member")
        }
        return try await self.registry.call(.step(step, group: group), at: server)
      }
    } catch {
      return .failed(error as? ClusterError ?? ClusterError(.unavailable, "\(error)"))
    }
  }

  /// Returns the manifest of a new backup, without any groups yet.
  private func emptyBackup(at time: Timestamp) async throws -> HostBackupInfo {
    HostBackupInfo(
      cluster: self.registry.node.metrics.cluster, node: self.member.id, createdAt: time,
      machineVersion: try await self.registry.node.inspect { $0.machineVersion } ?? 1, groups: [])
  }

  /// Returns the location of a group, with the best sources for a backup first.
  ///
  /// Servers that respond come first, then those with a settled replica, then this one.
  func location(of group: GroupRegistry.Group) -> HostBackupCall.Location {
    let present = self.nodes.present
    let assigned = group.assignments.map(\.server)
    let steady = assigned.filter { !group.arriving.contains($0) && !group.lost.contains($0) }
    func rank(_ id: NodeID) -> (Int, Int, Int) {
      (present.contains(id) ? 0 : 1, steady.contains(id) ? 0 : 1, id == self.member.id ? 0 : 1)
    }
    return HostBackupCall.Location(
      number: group.number,
      servers: (assigned + group.leaving.map(\.server)).sorted { rank($0) < rank($1) },
      restorer: group.founders.isEmpty ? assigned.first : nil,
      hasLostMajority: !Redundancy(of: assigned) { _ in true }.works(margin: group.lost.count))
  }

  /// Performs a step of a backup or restore on the local replica of a group.
  private func perform(_ step: HostBackupCall.Step, in group: UInt64) async throws
    -> HostBackupCall.Response
  {
    let replica = self.replicas[group]?.replica
    guard let replica, let server = replica.server, replica.failure == nil else {
      let state = replica?.failure.map { "has stopped: \($0)" } ?? "is not running"
      throw ClusterError(.unavailable, "the replica on server \(self.member.id) \(state)")
    }
    self.successorUses.withLock { if $0[group] != nil { $0[group] = self.clock.now() } }
    switch step {
    case .download(let body): return .downloaded(try await server.respondToBackup(body))
    case .probe: return try await self.restoreState(of: server, replica.log)
    case .upload(let piece, let offset, let checksum):
      return try await self.store(piece, at: offset, of: checksum, for: server, replica.log)
    case .fill(let checksum): return try await self.fill(server, replica.log, with: checksum)
    }
  }
}

extension BackedUpHost {
  func backupClient(retryingFor limit: Duration = .seconds(30)) -> HostBackupClient {
    HostBackupClient(limit: limit, clock: self.clock) { await self.respond(to: $0) }
  }
}
