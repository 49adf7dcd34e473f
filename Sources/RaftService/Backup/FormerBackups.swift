import Raft
import RaftCluster
import RaftFiles

/// Finds the backups of an empty server's own cluster in the directory of its schedule.
///
/// Servers that start without their data, as after a missing mount, look like those of a new cluster.
/// Their backups show that they are not. Other clusters may share the directory, so a backup counts
/// only if its cluster has this server's name or, where one of them has no name, one of its addresses.
struct FormerBackups: Sendable {
  let volume: BackupVolume
  let clusterName: String?
  /// The addresses of the peers, in lower case.
  let addresses: Set<String>

  /// Returns the directory of such backups; `nil` if there is none that can be read.
  func find() async -> String? {
    let root: String = self.volume.directory
    let names: [String]? = try? await self.volume.run { try ArchiveName.names(in: root, $0) }
    for name in names ?? [] where ClusterID(name) != nil {
      let directory: String = FilePath.joining(root, name)
      guard let membership = await self.lastMembership(in: directory) else { continue }
      if let clusterName, let name = membership.name {
        if name == clusterName { return directory }
      } else if membership.members.contains(where: {
        self.addresses.contains($0.address.lowercased())
      }) {
        return directory
      }
    }
    return nil
  }

  /// Returns the members in the newest backup that can be read; for hosts, those of one group or of a base.
  private func lastMembership(in directory: String) async -> Membership? {
    let backups: [ScheduledBackup]? = try? await self.volume.run {
      try ScheduledBackup.all(in: directory, $0)
    }
    // The backup of hosts may be older than their first group, which only their archived log has then.
    let logs: String = ArchiveName.directory(beside: directory)
    let names: [String]? = try? await self.volume.run { try ArchiveName.names(in: logs, $0) }
    let paths: [String] =
      (names ?? []).filter { $0.hasSuffix(".base") }.map { FilePath.joining(logs, $0) }
      + (backups ?? []).map { FilePath.joining(directory, $0.name) }
    for var path in paths.reversed() {
      if let group = try? await HostBackupInfo.read(path, on: self.volume).groups.first {
        path = FilePath.joining(path, group.file)
      }
      if let (meta, _) = try? await BackupFile.describe(path, on: self.volume) {
        return meta.membership.membership
      }
    }
    return nil
  }
}

extension RaftServer {
  /// Returns the directory with the backups of this server's cluster, if the server is empty and restores none.
  func formerBackupsAtStart() async -> String? {
    guard let schedule = self.options.backups, self.options.restore == nil,
      let peers = try? self.options.peerAddresses(), !peers.isEmpty,
      let metrics = try? await self.node.withState({ $0 }), metrics.lastLogID == nil
    else { return nil }
    return await FormerBackups(
      volume: BackupVolume(directory: schedule.directory, clock: self.node.clock),
      clusterName: self.options.clusterName, addresses: Set(peers)
    ).find()
  }
}
