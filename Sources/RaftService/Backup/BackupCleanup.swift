import RaftFiles

/// Frees space on a full volume of backups, without writing anything.
///
/// Retention runs after a backup has succeeded, and on a full volume none does. So whoever meets a full volume
/// deletes the least valuable files, one step at a time: first old log, then old backups.
///
/// The last restorable range always stays: the newest complete backup, and the log after it. Files that wait
/// for their upload stay, too.
struct BackupCleanup {
  /// The result of a step.
  enum Outcome: Equatable, Sendable {
    /// Something was deleted, as the text says.
    case deleted(String)
    /// The log since the newest backup fills the volume, and only newer backups can replace it.
    case needsBackups
    case nothingToDelete
  }

  let directory: BackupDirectory
  let files: any FileSystem
  /// The backup that waits for its upload.
  var pending: ScheduledBackup?

  /// Takes one step for a backup that does not fit.
  func makeRoomForBackup() throws -> Outcome {
    let backups: [ScheduledBackup] = try self.completeBackups()
    return try self.deleteOldestLog(before: backups.last) ?? self.deleteOldest(of: backups)
  }

  /// Takes one step for a file of the archive that does not fit, and has at least this length.
  func makeRoomForLog(byteCount: Int) throws -> Outcome {
    let backups: [ScheduledBackup] = try self.completeBackups()
    if let outcome = try self.deleteOldestLog(before: backups.last) { return outcome }
    guard self.directory.records == nil else { return try self.deleteOldest(of: backups) }
    guard backups.count > 1 else { return .needsBackups }
    // Where the log takes more room than a backup, deleting backups would only delay its replacement.
    let logBytes: Int = self.files.usage(of: self.directory.logs).byteCount + byteCount
    let backupBytes: Int = try self.directory.byteCount(of: backups[0], self.files)
    return try logBytes >= backupBytes ? .needsBackups : self.deleteOldest(of: backups)
  }

  private func completeBackups() throws -> [ScheduledBackup] {
    try self.directory.backups(self.files).filter { $0.isComplete && $0 != self.pending }
  }

  /// Returns `nil` if all of the log is needed.
  private func deleteOldestLog(before newest: ScheduledBackup?) throws -> Outcome? {
    let numbers: [Int] = try self.directory.logNumbers(self.files)
    guard let records = self.directory.records else {
      guard let number = numbers.first, let newest, number + 2 <= newest.number else { return nil }
      try self.directory.removeLog(before: number + 2, self.files)
      // A directory with foreign files stays, and must not keep the cleanup from going on.
      guard try !self.directory.logNumbers(self.files).contains(number) else { return nil }
      return .deleted("the log after backup \(number)")
    }
    let listing: UploadRecords.Listing = try records.read(self.files)
    let pending = Set(listing.pendingLogs)
    // A file from after the last uploaded end may wait for its upload, and only lack its record yet.
    guard let time = listing.uploadedEnds.map(\.time).max() else { return nil }
    for number in numbers {
      let hasDeleted: Bool = try self.directory.removeEntries(numbered: number, self.files) {
        $0.node == self.directory.node && $0.time <= time && !pending.contains($0)
      }
      if hasDeleted { return .deleted("the uploaded log after backup \(number)") }
    }
    return nil
  }

  private func deleteOldest(of backups: [ScheduledBackup]) throws -> Outcome {
    guard backups.count > 1 else { return .nothingToDelete }
    try self.directory.remove(backups[0], self.files)
    return .deleted("the backup \(backups[0].name)")
  }
}
