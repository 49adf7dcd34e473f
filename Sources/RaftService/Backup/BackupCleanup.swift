import Raft
import RaftFiles

/// Frees space on a full volume of backups, without writing anything.
///
/// Retention runs after a backup has succeeded, and on a full volume none does. So whoever meets a full volume
/// deletes the least valuable files, one step at a time: first old incomplete backups, then old log, then old
/// complete backups.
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
    /// All is uploaded and deleted, and the entries that have piled up still do not fit, but a base would.
    case needsGap
    case nothingToDelete
  }

  let directory: BackupDirectory
  let files: any FileSystem
  /// Knows which backups and bases wait for their upload.
  let storage: BackupStorage

  /// Takes one step for a backup that does not fit.
  func makeRoomForBackup() throws -> Outcome {
    if let outcome = try self.deleteOldestIncomplete() { return outcome }
    // A schedule with backups alone cannot fill its volume by a burst of writes, and keeps its complete ones.
    guard self.storage.schedule.logInterval != nil || self.directory.records != nil else {
      return .nothingToDelete
    }
    let backups: [ScheduledBackup] = try self.completeBackups()
    let outcome: Outcome? =
      try self.directory.records == nil
      ? self.deleteOldestLog(before: backups.last) : self.deleteUploadedLog(isBetweenRounds: false)
    return try outcome ?? self.deleteOldest(of: backups) ?? .nothingToDelete
  }

  /// Takes one step for a file of the archive that does not fit, and has at least this length.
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
    // Where the log takes more room than a backup, deleting backups would only delay its replacement.
    let logBytes: Int = self.files.usage(of: self.directory.logs).byteCount + byteCount
    let backupBytes: Int = try self.directory.byteCount(of: backups[0], self.files)
    guard logBytes < backupBytes else { return .needsBackups }
    return try self.deleteOldest(of: backups) ?? .nothingToDelete
  }

  // MARK: Backups

  /// The complete backups that wait for no upload, neither here nor at a server that shares the directory.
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

  /// Keeps the newest incomplete backup, which has the latest data of its groups.
  private func deleteOldestIncomplete() throws -> Outcome? {
    try self.deleteOldest(of: self.directory.backups(self.files).filter { !$0.isComplete })
  }

  /// Returns `nil` if only the newest is left.
  private func deleteOldest(of backups: [ScheduledBackup]) throws -> Outcome? {
    guard backups.count > 1 else { return nil }
    try self.directory.remove(backups[0], self.files)
    return .deleted("the backup \(backups[0].name)")
  }

  // MARK: The log

  /// Returns `nil` if all of the log is needed.
  private func deleteOldestLog(before newest: ScheduledBackup?) throws -> Outcome? {
    guard let number = try self.directory.logNumbers(self.files).first, let newest,
      number + 2 <= newest.number
    else { return nil }
    try self.directory.removeLog(before: number + 2, self.files)
    // A directory with foreign files stays, and must not keep the cleanup from going on.
    guard try !self.directory.logNumbers(self.files).contains(number) else { return nil }
    return .deleted("the log after backup \(number)")
  }

  /// Deletes the oldest entries that wait for no upload, or else this server's bases; `nil` if there are none.
  ///
  /// - Parameter isBetweenRounds: Whether this server writes no entries now. A file of its own without a record
  ///   is then left over from a round that was cut short, and is never uploaded.
  private func deleteUploadedLog(isBetweenRounds: Bool) throws -> Outcome? {
    // For each server that has uploaded an end: the time of that end, and the files that wait.
    var uploads: [NodeID: (time: Int, pending: Set<ArchiveName>)] = [:]
    for (node, listing) in try self.directory.allRecords(self.files) {
      guard let time = listing.uploadedEnds.map(\.time).max() else { continue }
      // A file from after the last uploaded end may wait for its upload, and only lack its record yet.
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
    // Until an end is uploaded, the files from before the upload was set may be the only restorable ones.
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

  /// Whether no upload will make room for a file of this length, while a base has room.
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
