public import Raft
import RaftFiles

extension LogArchive {
  /// Reads and checks all files of a schedule's directory, or of one cluster's directory in there.
  ///
  /// The directory may be the copy of a bucket, from which files are deleted by their age.
  ///
  /// - Returns: An archive for each cluster. Corrupt files and gaps are no errors: see ``faults``.
  /// - Throws: `StorageError`, of the kind `missing` if there is no archive.
  public static func verify(_ path: String) async throws(StorageError) -> [LogArchive] {
    var readers: [ArchiveReader] = []
    for directory in try await Self.directories(at: path) {
      let reader = try await ArchiveReader(directory, isChecking: true, files: SystemFileSystem())
      try await reader.readAll(of: nil)
      readers.append(reader)
    }
    return readers.map { reader in
      // After a restore, a bucket deletes the former cluster's last backup before the log that follows it.
      let isFormer: Bool = readers.contains { other in
        guard other !== reader, let later = other.contents.times else { return false }
        return reader.contents.times?.upperBound ?? 0 <= later.lowerBound
      }
      var archive: LogArchive = reader.archive()
      archive.faults += reader.missingFiles + reader.stall(of: archive)
      archive.faults += reader.unreachableEnds(of: archive, isFormer: isFormer)
      return archive
    }
  }
}

extension ArchiveReader {
  /// The files that the manifests name in vain, except in the oldest backups, which a bucket is deleting.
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

  /// The logs whose last entries follow a gap, except for those that nobody writes any more.
  fileprivate func unreachableEnds(of archive: LogArchive, isFormer: Bool) -> [String] {
    archive.histories.compactMap { history in
      guard let end = history.unreachableEnd, !self.isRemoved(history),
        !isFormer || !history.bases.isEmpty
      else { return nil }
      return (history.number == 0 ? "" : "group '\(history.name)': ")
        + "entry \(end) follows a gap, and no backup has been taken since"
    }
  }

  /// A fault if the backups go on, but the log has stopped.
  ///
  /// It allows what the servers allow: a minute and three intervals, which the last names show.
  fileprivate func stall(of archive: LogArchive) -> [String] {
    let times: ArraySlice<Int> = self.contents.roundTimes.suffix(10)
    let pauses: [Int] = zip(times, times.dropFirst()).map { $1 - $0 }.sorted()
    guard !pauses.isEmpty, let last = times.last, let backup = self.contents.backups.last,
      backup.time - last > 60 + 3 * pauses[pauses.count / 2],
      archive.histories.contains(where: \.endsWithLoneBackup)
    else { return [] }
    return [
      "the last backup follows a gap: the log ends \(backup.time - last) seconds before it; "
        + "if the log is no longer meant to be archived, delete "
        + ArchiveName.directory(beside: self.directory)
    ]
  }

  /// Whether a backup of all groups lacks this one, although it began after the end of its log.
  private func isRemoved(_ history: ArchivedHistory) -> Bool {
    guard history.number > 0 else { return false }
    return self.hostBackups.contains { backup in
      guard let began = backup.completeAt, let clusters = backup.clusters,
        clusters[history.number] != history.cluster
      else { return false }
      // The first entries of a log have no time, but its number shows whether it is older.
      return history.reach == .epoch
        ? clusters.keys.contains { $0 > history.number } : history.reach < began
    }
  }
}
