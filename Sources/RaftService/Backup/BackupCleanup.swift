import Raft
import RaftFiles

/// Frees space on a full backup volume, without writing anything.
///
/// Retention runs only after a backup has succeeded, and on a full volume none does. A writer that
/// finds the volume full therefore deletes the least valuable files, one step at a time: first old
/// incomplete backups, then old parts of the archived log, then old complete backups.
///
/// The last restorable range is always preserved: the newest complete backup stays, and so does the
/// log after it unless it has been uploaded. Files that wait for their upload stay too.
struct BackupCleanup {
  /// The result of a step.
  enum Outcome: Equatable, Sendable {
    /// Something was deleted, which the text describes.
    case deleted(String)
    /// The log since the newest backup fills the volume, and only newer backups can replace it.
    case needsBackups
    /// Everything is uploaded and deleted, and the waiting entries still do not fit, but a base
    /// would.
    case needsGap
    case nothingToDelete
  }

  let directory: BackupDirectory
  let files: any FileSystem
  /// The source for which backups and bases wait for their upload.
  let storage: BackupStorage

  /// Takes one step to free space for a backup that does not fit.
  func makeRoomForBackup() throws -> Outcome {
    if let outcome = try self.deleteOldestIncomplete() { return outcome }
    // Without an archived log or an upload, complete backups are never deleted early. A burst of
    // writes cannot fill the volume of such a schedule.
    guard self.storage.schedule.logInterval != nil || self.directory.records != nil else {
      return .nothingToDelete
    }
    let backups: [ScheduledBackup] = try self.completeBackups()
    let outcome: Outcome? =
      try self.directory.records == nil
      ? self.deleteOldestLog(before: backups.last) : self.deleteUploadedLog(isBetweenRounds: false)
    return try outcome ?? self.deleteOldest(of: backups) ?? .nothingToDelete
  }

  /// Takes one step to free space for an archive file of at least `byteCount` bytes.
  ///
  /// No round of this server's archiver may run meanwhile.
  func makeRoomForLog(byteCount: Int) throws -> Outcome {
    if let outcome = try self.deleteOldestIncomplete() { return outcome }
    let backups: [ScheduledBackup] = try self.completeBackups()
    guard self.directory.records == nil else {
      return try self.deleteUploadedLog(isBetweenRounds: true) ?? self.deleteOldest(of: backups)
        ?? (self.neverFits(byteCount, beside: backups.last) ? .needsGap : .nothingToDelete)
    }
    if let outcome = try self.deleteOldestLog(before: backups.last) { return outcome }
    guard backups.count > 1 else { return .needsBackups }
    // Where the log takes more room than a backup, deleting backups would only delay its
    // replacement.
    let logBytes: Int = self.files.usage(of: self.directory.logs).byteCount + byteCount
    let backupBytes: Int = try self.directory.byteCount(of: backups[0], self.files)
    guard logBytes < backupBytes else { return .needsBackups }
    return try self.deleteOldest(of: backups) ?? .nothingToDelete
  }

  // MARK: Backups

  /// Returns the complete backups, except those that any server in this directory may still have to
  /// upload.
  private func completeBackups() throws -> [ScheduledBackup] {
    let backups: [ScheduledBackup] = try self.directory.backups(self.files).filter(\.isComplete)
    guard self.directory.records != nil else { return backups }
    // Only a server's newest backup can wait, and only until that or a newer one is uploaded.
    var waiting: [NodeID: ScheduledBackup] = [:]
    for backup in backups where self.storage.uploaded.map({ $0 < backup }) ?? true {
      waiting[backup.node] = backup
    }
    waiting[self.directory.node] = self.storage.pending
    return backups.filter { waiting[$0.node] != $0 }
  }

  /// Deletes the oldest incomplete backup, but never the newest, which has the latest data of its
  /// groups.
  private func deleteOldestIncomplete() throws -> Outcome? {
    try self.deleteOldest(of: self.directory.backups(self.files).filter { !$0.isComplete })
  }

  /// Deletes the oldest of `backups`, or returns `nil` if at most one is left.
  private func deleteOldest(of backups: [ScheduledBackup]) throws -> Outcome? {
    guard backups.count > 1 else { return nil }
    try self.directory.remove(backups[0], self.files)
    return .deleted("the backup \(backups[0].name)")
  }

  // MARK: The log

  /// Deletes the oldest part of the log that `newest` has made unnecessary, or returns `nil` if
  /// there is none.
  private func deleteOldestLog(before newest: ScheduledBackup?) throws -> Outcome? {
    guard let number = try self.directory.logNumbers(self.files).first, let newest,
      number + 2 <= newest.number
    else { return nil }
    try self.directory.removeLog(before: number + 2, self.files)
    // Foreign files may keep the directory from being removed. Report no progress then, so that the
    // cleanup moves on to other files.
    guard try !self.directory.logNumbers(self.files).contains(number) else { return nil }
    return .deleted("the log after backup \(number)")
  }

  /// Deletes the oldest uploaded files of entries, or else one of this server's uploaded bases.
  ///
  /// Returns `nil` if there is nothing to delete.
  ///
  /// - Parameter isBetweenRounds: Whether this server's archiver is idle. Any of its files without
  ///   a record was then left by an interrupted round, will never be uploaded, and can be deleted
  ///   too.
  private func deleteUploadedLog(isBetweenRounds: Bool) throws -> Outcome? {
    // For each server that has uploaded an end: the time of that end, and the files that wait.
    var uploads: [NodeID: (time: Int, pending: Set<ArchiveName>)] = [:]
    for (node, listing) in try self.directory.allRecords(self.files) {
      guard let time = listing.uploadedEnds.map(\.time).max() else { continue }
      // A file that is newer than the last uploaded end may need an upload but have no record yet.
      let isComplete: Bool = isBetweenRounds && node == self.directory.node
      uploads[node] = (isComplete ? .max : time, Set(listing.pendingLogs))
    }
    for number in try self.directory.logNumbers(self.files) {
      let hasDeleted: Bool = try self.directory.removeEntries(numbered: number, self.files) {
        name in
        uploads[name.node].map { name.time <= $0.time && !$0.pending.contains(name) } == true
      }
      if hasDeleted { return .deleted("the uploaded log after backup \(number)") }
    }
    // Until an end is uploaded, files from before the upload was configured may be the only
    // restorable ones.
    guard uploads[self.directory.node] != nil else { return nil }
    let bases: [ArchiveName] = try ArchiveName.names(in: self.directory.logs, self.files)
      .compactMap { ArchiveName($0) }
      .filter { $0.kind == .base && $0.node == self.directory.node }
    guard let base = bases.first(where: { !self.storage.pendingBases.contains($0) }) else {
      return nil
    }
    try self.files.removeIfPresent(base.path(in: self.directory.logs))
    return .deleted("the uploaded base \(base.text)")
  }

  /// Returns whether a file of `byteCount` bytes cannot fit even after all uploads, while a base
  /// would.
  private func neverFits(_ byteCount: Int, beside backup: ScheduledBackup?) throws -> Bool {
    guard let listing = try self.directory.records?.read(self.files), listing.pendingLogs.isEmpty,
      listing.pendingEnd == nil, self.storage.pending == nil, self.storage.pendingBases.isEmpty,
      try !self.files.names(in: self.directory.path).contains(where: { $0.hasSuffix(".partial") })
    else { return false }
    let free: Int = try self.files.availableBytes(at: self.directory.path)
    let baseBytes: Int = try backup.map { try self.directory.byteCount(of: $0, self.files) } ?? 0
    return baseBytes + 64 << 10 <= free && free < byteCount
  }
}
