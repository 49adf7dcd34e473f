import Raft
import RaftCluster
import RaftTCPTransport

extension RaftServer {
  /// Returns the initial state from the backup in ``ServerOptions/restore``, or `nil` unless this
  /// server is empty.
  ///
  /// An unusable backup is not an error if the peers already have a cluster, which the server then
  /// joins.
  func seedAtStart() async throws(StorageError) -> ClusterSeed? {
    guard let path = self.options.restore else { return nil }
    do {
      return try await self.isRegistry ? self.readHostSeed(from: path) : self.readSeed(from: path)
    } catch {
      guard await self.peersHaveCluster() else { throw error }
      self.logger.log(.warning, "backup is ignored", ["path": path, "reason": error])
      // Should that cluster vanish, the server must not bootstrap an empty one.
      return ClusterSeed(checksum: 0) { _ in throw error }
    }
  }

  /// Returns whether a peer has a cluster, asking for a few seconds since the peers may be starting
  /// too.
  private func peersHaveCluster() async -> Bool {
    let peers = ((try? self.options.peerAddresses()) ?? []).filter { $0 != self.member.address }
    let deadline = self.node.clock.deadline(in: .seconds(3))
    while !peers.isEmpty, !Task.isCancelled, !deadline.isOver {
      if await PeerSurvey(of: peers, as: self.member, by: self.transport).hasCluster { return true }
      await self.node.clock.sleep(for: .milliseconds(200))
    }
    return false
  }

  /// Returns whether this replica is empty, so that a backup may be restored into it.
  private func takesBackup(_ path: String) async -> Bool {
    guard let metrics = try? await self.node.withState({ $0 }) else { return false }
    guard metrics.lastLogID == nil, metrics.cluster == nil || metrics.vote.term == 0 else {
      // A host may still have groups to fill, and reports on that itself.
      guard !self.isRegistry else { return false }
      self.logger.log(
        .warning, "backup is ignored", ["path": path, "reason": "the server has data"])
      return false
    }
    return true
  }

  /// Returns an initial registry that reserves the groups of a host's backup, or `nil` unless this
  /// one is empty.
  private func readHostSeed(from path: String) async throws(StorageError) -> ClusterSeed? {
    guard await self.takesBackup(path) else { return nil }
    let backup: HostBackupInfo
    do { backup = try await HostBackupInfo.verify(path) } catch {
      throw StorageError(error.kind == .corrupted ? .foreign : error.kind, error.message)
    }
    let checksum = backup.groups.reduce(backup.createdAt.nanoseconds) { $0 &+ $1.backup.checksum }
    return ClusterSeed(checksum: checksum) { members in
      guard let host = self.host else { throw ClusterError(.unavailable, "the host is starting") }
      try await host.bootstrap(with: members, reserving: backup)
      self.logger.log(.notice, "groups reserved", ["path": path, "content": backup])
    }
  }

  /// Verifies a backup and returns its state for a bootstrap, or `nil` unless this replica is
  /// empty.
  func readSeed(from path: String) async throws(StorageError) -> ClusterSeed? {
    guard await self.takesBackup(path) else { return nil }
    // Avoid the kind `corrupted`, which would start a rebuild of the server's own data.
    @Sendable func kind(of error: StorageError) -> StorageError.Kind {
      error.kind == .corrupted ? .foreign : error.kind
    }
    let backup: BackupFile
    do { backup = try await BackupFile(verifying: path) } catch {
      throw StorageError(kind(of: error), error.message)
    }
    let info = backup.info
    let machine = BackupHeader.name(of: Machine.self)
    let origin = info.machine == machine ? "" : " of \(info.machine) into \(machine)"
    @Sendable func failure(_ error: StorageError) -> StorageError {
      StorageError(kind(of: error), "cannot restore the backup \(path)\(origin): \(error)")
    }
    guard info.machineVersion <= self.node.machineVersionMax else {
      throw failure(
        StorageError(
          .foreign,
          "it needs version \(info.machineVersion) of the state machine, and this server supports "
            + "only version \(self.node.machineVersionMax)"))
    }
    // A type may have been renamed, so a different name is only a warning. Decoding decides.
    if info.machine != machine {
      self.logger.log(
        .warning, "backup is of another type", ["backup": info.machine, "server": machine])
    }
    let holdsWork: Bool = !self.options.resumesAfterRestore && self.forwarding.versions.allowsHolds
    if !holdsWork, !self.options.resumesAfterRestore, self.forwarding.application != nil {
      let reason: String = "a member runs release 0.7.0 of the library, or an older one"
      self.logger.log(.warning, "restored effects and timers are not held", ["reason": reason])
    }
    return ClusterSeed(checksum: info.checksum ^ info.lastLogID.index.rawValue) {
      [node, logger, role] members in
      var backup = backup
      // The new cluster inherits the first half of this ID. Clients identify hosts by the
      // registry's ID, so a group's ID is free to record which backup it came from.
      if case .group = role, var terms = backup.meta.membership.membership?.terms {
        terms.cluster = ClusterID(high: info.checksum, low: 0)
        backup.meta.membership = LoggedMembership(
          logID: info.lastLogID, membership: try Membership(voters: members, terms: terms))
      }
      try await node.bootstrap(
        with: members, restoring: backup, holdsWork: holdsWork, describe: failure)
      logger.log(.notice, "backup restored", ["path": path, "content": info])
    }
  }
}
