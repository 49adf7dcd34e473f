import Raft
import RaftFiles

/// One server's view of the directory with the backups and the archived log of its cluster.
///
/// Its functions block, so they run on a ``BackupVolume``.
struct BackupDirectory: Sendable {
  /// The directory of the schedule, which has a subdirectory for each cluster.
  let root: String
  let cluster: ClusterID
  let node: NodeID
  /// This server's upload records, or `nil` if the schedule has no upload.
  let records: UploadRecords?

  init(of cluster: ClusterID, at node: NodeID, by schedule: BackupSchedule) {
    let path: String = FilePath.joining(schedule.directory, "\(cluster)")
    self.root = schedule.directory
    self.cluster = cluster
    self.node = node
    self.records = schedule.upload.map { _ in UploadRecords(in: path, of: node) }
  }

  var path: String { FilePath.joining(self.root, "\(self.cluster)") }
  /// The directory of the archived log.
  var logs: String { ArchiveName.directory(beside: self.path) }

  func path(of backup: ScheduledBackup) -> String { FilePath.joining(self.path, backup.name) }

  /// The name under which a file of the archive is uploaded.
  func uploadName(of name: ArchiveName) -> String { "\(self.cluster)/log/\(name.relativePath)" }

  /// Returns the upload names of a backup's files.
  ///
  /// The last one completes the backup, and must be uploaded after all others.
  func uploadNames(of backup: ScheduledBackup, _ files: any FileSystem) throws -> [String] {
    let name: String = "\(self.cluster)/\(backup.name)"
    let inner: [String] = try ArchiveName.names(in: self.path(of: backup), files)
    guard !inner.isEmpty else { return [name] }
    let groups: [String] = inner.filter { $0 != HostBackupInfo.fileName }
    return (groups + [HostBackupInfo.fileName]).map { "\(name)/\($0)" }
  }

  /// Creates the cluster's missing directories.
  ///
  /// It does not create the schedule's own directory, whose absence may mean that a volume is not
  /// mounted.
  func prepare(withLogs hasLogs: Bool, _ files: any FileSystem) throws {
    if try files.status(of: self.path) == nil {
      guard try files.status(of: self.root)?.kind == .directory else {
        throw StorageError(.io, "there is no directory \(self.root)")
      }
      try files.createSharedDirectory(self.path)
    }
    if hasLogs, files.lacks(self.logs) { try files.createSharedDirectory(self.logs) }
    try self.records?.prepare(files)
  }

  /// The finished backups, oldest first.
  func backups(_ files: any FileSystem) throws -> [ScheduledBackup] {
    try ScheduledBackup.all(in: self.path, files)
  }

  /// The records of uploads of each server that uses the directory.
  func allRecords(_ files: any FileSystem) throws -> [NodeID: UploadRecords.Listing] {
    var listings: [NodeID: UploadRecords.Listing] = [:]
    for other in try UploadRecords.nodes(in: self.path, files) where other != self.node {
      listings[other] = try? UploadRecords(in: self.path, of: other).read(files)
    }
    listings[self.node] = try self.records?.read(files)
    return listings
  }

  func byteCount(of backup: ScheduledBackup, _ files: any FileSystem) throws -> Int {
    guard let status = try files.status(of: self.path(of: backup)) else { return 0 }
    return status.kind == .directory
      ? files.usage(of: self.path(of: backup)).byteCount : status.size
  }

  func remove(_ backup: ScheduledBackup, _ files: any FileSystem) throws {
    do { try backup.remove(named: backup.name, in: self.path, files) } catch let error as FileError
      where error.code == .notFound
    {
      // Another server that shares the directory has removed it.
    }
  }

  /// Returns the backup numbers that have a subdirectory of entries, in ascending order.
  func logNumbers(_ files: any FileSystem) throws -> [Int] {
    try ArchiveName.names(in: self.logs, files).compactMap(Self.logNumber).sorted()
  }

  /// Deletes the archived log that the backup numbered `oldest` has made unnecessary.
  ///
  /// A file with the number n was written after backup n. Backup n + 1 may have begun before the
  /// file's entries were applied, but backup n + 2 includes them. The decision rests on these
  /// numbers, so a wrong clock cannot delete what a kept backup needs.
  ///
  /// - Parameters:
  ///   - time: Files from this time on are kept regardless, in seconds since 1970.
  ///   - kept: Further files that are kept.
  func removeLog(
    before oldest: Int, keepingSince time: Int = .max, except kept: Set<ArchiveName> = [],
    _ files: any FileSystem
  ) throws {
    let lastNumber: Int = oldest - 2
    // All names begin with their number, and only the few that are old enough need to be parsed.
    let names: [String] = try ArchiveName.names(in: self.logs, files).filter { name in
      Int(name.prefix { $0 != "-" }).map { $0 <= lastNumber } == true
    }
    // Delete bases before the entries that follow them.
    for name in names {
      guard let parsed = ArchiveName(name) ?? ArchiveName(draft: name), parsed.time < time,
        !kept.contains(parsed)
      else { continue }
      try files.removeIfPresent(FilePath.joining(self.logs, name))
    }
    for number in names.compactMap(Self.logNumber) {
      try self.removeEntries(numbered: number, files) { $0.time < time && !kept.contains($0) }
    }
  }

  /// Deletes the chosen files of entries with one backup number, and returns whether there were
  /// any.
  @discardableResult
  func removeEntries(
    numbered number: Int, _ files: any FileSystem, where isChosen: (ArchiveName) -> Bool
  ) throws -> Bool {
    let subdirectory: String = FilePath.joining(self.logs, ScheduledBackup.padded(number))
    let names: [String] = try ArchiveName.names(in: subdirectory, files)
    let chosen: [String] = names.filter { ArchiveName($0).map(isChosen) == true }
    for name in chosen { try files.removeIfPresent(FilePath.joining(subdirectory, name)) }
    try? files.removeDirectory(subdirectory)
    return !chosen.isEmpty
  }

  private static func logNumber(_ name: String) -> Int? {
    Int(name).flatMap { ScheduledBackup.padded($0) == name ? $0 : nil }
  }
}
