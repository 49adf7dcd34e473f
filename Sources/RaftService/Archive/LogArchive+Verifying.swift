public import Raft
import RaftCluster
import RaftFiles

extension LogArchive {
  /// Reads and checks all files of a schedule's directory, or of one cluster's directory in there.
  ///
  /// The directory may be the copy of a bucket, from which files are deleted by their age.
  ///
  /// - Returns: An archive for each cluster. Corrupt files and gaps are reported in ``faults``, and
  ///   not thrown.
  /// - Throws: `StorageError`, of the kind `missing` if there is no archive.
  public static func verify(_ path: String) async throws(StorageError) -> [LogArchive] {
    var readers: [ArchiveReader] = []
    for directory in try await Self.directories(at: path) {
      let reader = try await ArchiveReader(directory, isChecking: true, files: SystemFileSystem())
      try await reader.readAll(of: nil)
      readers.append(reader)
    }
    var archives: [LogArchive] = []
    for reader in readers {
      // After a restore, a bucket deletes the former cluster's last backup before the log that
      // follows it.
      let isFormer: Bool = readers.contains { other in
        guard other !== reader, let later = other.contents.times else { return false }
        return reader.contents.times?.upperBound ?? 0 <= later.lowerBound
      }
      var archive: LogArchive = reader.archive()
      archive.liveHistories = try await archive.findLiveHistories()
      archive.faults += reader.missingFiles + reader.stalls(of: archive)
      archive.faults += reader.unreachableEnds(of: archive, isFormer: isFormer)
      archives.append(archive)
    }
    return archives
  }

  /// Returns the newest log of the server or registry, and of each group that still exists.
  ///
  /// Existence is judged by the end of the archived registry, or else by the newest backup.
  func findLiveHistories() async throws(StorageError) -> [ArchivedHistory] {
    var registry: GroupRegistry?
    do {
      if self.isOfHost { registry = try await self.registry(at: .end) }
    } catch {
      throw StorageError(.closed, "the task was cancelled")
    }
    let newest: [ArchivedHistory] = Dictionary(grouping: self.histories, by: \.name).values
      .compactMap(\.last).sorted { $0.name < $1.name }
    return newest.filter { history in
      guard history.number > 0 else { return true }
      guard let registry else { return self.newestGroups?.contains(history.name) ?? true }
      // The archived registry may end before the creation or the replacement of a group. The log of
      // a replaced group ends at its replacement, so it stands for a successor of which nothing is
      // archived yet.
      let lineage: UInt64? = (try? registry.group(history.name))?.lineage
      return history.number >= lineage ?? registry.lastNumber + 1
    }
  }
}

extension ArchiveReader {
  /// A fault for each file that a manifest lists but that is missing.
  ///
  /// Backups before the first intact one are exempt, since a bucket may be deleting them.
  fileprivate var missingFiles: [String] {
    func missing(in backup: HostBackup) -> [UInt64] {
      backup.clusters?.keys.filter { !backup.present.contains($0) }.sorted() ?? []
    }
    let firstWhole: Int? = self.hostBackups.firstIndex {
      $0.clusters != nil && missing(in: $0).isEmpty
    }
    return self.hostBackups[(firstWhole ?? 0)...].flatMap { backup in
      missing(in: backup).map {
        FilePath.joining(backup.path, HostBackupInfo.Group.file($0))
          + " is missing, although its manifest names it"
      }
    }
  }

  /// Returns a fault for each log whose last entries follow a gap without a base.
  ///
  /// Logs of removed groups are exempt.
  ///
  /// - Parameter isFormer: Whether a restore has replaced this cluster. Its logs are then exempt
  ///   once all of their backups are gone.
  fileprivate func unreachableEnds(of archive: LogArchive, isFormer: Bool) -> [String] {
    archive.histories.compactMap { history in
      guard let end = history.unreachableEnd, !self.isRemoved(history),
        !isFormer || !history.bases.isEmpty
      else { return nil }
      return (history.number == 0 ? "" : "group '\(history.name)': ")
        + "entry \(end) follows a gap, and no backup has been taken since"
    }
  }

  /// Returns faults for the logs whose archiving has stopped while their scheduled backups
  /// continue.
  fileprivate func stalls(of archive: LogArchive) -> [String] {
    let rounds: [[Int]] = Array(self.contents.roundTimes.values)
    guard let firstRound = rounds.compactMap(\.first).min(),
      let lastRound = rounds.compactMap(\.last).max(), let backup = self.contents.backups.last
    else { return [] }
    let lagMax: Int = self.lagMax
    let faults: [String] = archive.liveHistories.compactMap { history in
      let backups: [Int] = history.bases.map(\.origin.time)
      guard history.endsWithLoneBackup, let first = backups.min(), let last = backups.max() else {
        return nil
      }
      // If a log was never archived, its lag counts from when both its group and the archive
      // existed.
      let end: Int =
        history.loggedThrough == .epoch ? max(first, firstRound) : history.loggedThrough.unixSeconds
      guard last - end > lagMax else { return nil }
      return (history.number == 0 ? "" : "group '\(history.name)': ")
        + "the last backup follows a gap: the log ends \(last - end) seconds before it"
    }
    guard !faults.isEmpty, backup.time - lastRound > lagMax else { return faults }
    return [
      "the last backup follows a gap: the log ends \(backup.time - lastRound) seconds before it; "
        + "if the log is no longer meant to be archived, delete "
        + ArchiveName.directory(beside: self.directory)
    ]
  }

  /// How many seconds a log may lag its backups: a minute and three intervals, as on the servers.
  ///
  /// No file records the interval, and rounds may come early, so it is assumed to be at least ten
  /// minutes. A longer interval is inferred from the spacing of each server's most recent files.
  private var lagMax: Int {
    let intervalMin: Int = 600
    let longestPauses: [Int] = self.contents.roundTimes.values.compactMap { times in
      let recent: Int = (times.last ?? 0) - intervalMin
      return zip(times, times.dropFirst()).filter { $1 > recent }.map { $1 - $0 }.max()
    }
    return 60 + 3 * max(intervalMin, longestPauses.min() ?? 0)
  }

  /// Returns whether a group was removed, as shown by a complete backup that began after its log
  /// ended and does not include it.
  private func isRemoved(_ history: ArchivedHistory) -> Bool {
    guard history.number > 0 else { return false }
    return self.hostBackups.contains { backup in
      guard let began = backup.completeAt, let clusters = backup.clusters,
        clusters[history.number] != history.cluster
      else { return false }
      // A log without timestamps is older than the backup if the backup has a higher group number.
      return history.reach == .epoch
        ? clusters.keys.contains { $0 > history.number } : history.reach < began
    }
  }
}
