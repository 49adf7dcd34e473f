import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// Writes a scheduled backup, uploads it, and deletes what has expired.
///
/// If the schedule has an upload, a backup counts only once it is uploaded, and until then it
/// expires nothing. It stays *pending*, and further attempts only resume its upload. After one
/// interval a newer backup is written, and replaces the pending one under the same number. An
/// outage of the upload therefore neither fills the volume with backups nor expires the archived
/// log.
final class BackupWriter: Sendable {
  /// The volume was full, and old files were deleted for the next attempt.
  struct RoomWasMade: Error {}

  /// How many attempts in a row may end with ``RoomWasMade`` before a full volume is reported as a
  /// failure.
  ///
  /// Without a limit, retries might never end: each upload of the log leaves more to delete, even
  /// if the backup can never fit.
  private static let retryCountMax: Int = 3

  private let storage: BackupStorage
  private let volume: BackupVolume
  private let uploader: BackupUploader?
  /// The files of the pending backup that are already uploaded, which a retry skips.
  ///
  /// A host's backup may have thousands.
  private let uploadedNames = Guarded<Set<String>>([])
  /// When the pending backup began, or when an attempt to replace it last failed, in seconds since
  /// 1970.
  private let pendingSince = Guarded<Int>(0)
  /// How many attempts in a row have ended with ``RoomWasMade``.
  private let retryCount = Guarded<Int>(0)

  private var schedule: BackupSchedule { self.storage.schedule }

  init(_ storage: BackupStorage, on volume: BackupVolume) {
    self.storage = storage
    self.volume = volume
    self.uploader = storage.schedule.upload.map {
      BackupUploader($0, from: storage.schedule.directory, on: volume)
    }
  }

  /// Writes a backup or resumes the pending one, uploads it if required, and returns it.
  ///
  /// - Parameter time: The current time, in seconds since 1970.
  func backUp(_ server: RaftServer<some StateMachine>, in directory: BackupDirectory, at time: Int)
    async throws -> ScheduledBackup
  {
    try await self.volume.run { try directory.prepare(withLogs: false, $0) }
    let backup: ScheduledBackup = try await self.nextBackup(of: server, in: directory, at: time)
    guard let records = directory.records else { return backup }
    self.storage.pending = backup
    do { try await self.upload(backup, in: directory) } catch let failure as BackupUploader.Failure
      where failure.isFileMissing
    {
      self.storage.pending = nil
      throw failure
    }
    self.storage.pending = nil
    self.storage.noteUploaded([backup])
    // If the record cannot be written now, the scheduler writes it in a later step.
    try? await self.volume.run { try records.noteUploaded(backup: backup, $0) }
    server.logger.log(.notice, "backup uploaded", ["path": directory.path(of: backup)])
    return backup
  }

  /// Deletes the backups and the log that have expired.
  func trim(_ directory: BackupDirectory, _ logger: NodeLogger) async {
    guard let backups = try? await self.volume.run(directory.backups),
      let retention = self.retention(of: backups)
    else { return }
    // A complete backup replaces the incomplete ones before it.
    let newest: ScheduledBackup? = self.storage.uploaded ?? backups.last(where: \.isComplete)
    let replaced: [ScheduledBackup] = backups.filter { backup in
      !backup.isComplete && newest.map { backup < $0 } == true
    }
    await self.delete(retention.expired + replaced, in: directory, logger)
    await self.trimLog(by: retention, in: directory, logger)
  }

  /// Returns the retention for these backups, or `nil` while no backup counts yet.
  private func retention(of backups: [ScheduledBackup]) -> BackupRetention? {
    let uploaded: ScheduledBackup? = self.storage.uploaded
    guard self.uploader == nil || uploaded != nil else { return nil }
    return BackupRetention(self.schedule, backups: backups.filter(\.isComplete), uploaded: uploaded)
  }

  /// Writes a new backup, or returns the pending one if that is recent or the volume has no room
  /// for another.
  private func nextBackup(
    of server: RaftServer<some StateMachine>, in directory: BackupDirectory, at time: Int
  ) async throws -> ScheduledBackup {
    let pending: ScheduledBackup? = self.storage.pending
    let age: Duration = .seconds(time - self.pendingSince.withLock { $0 })
    if let pending, (.zero..<self.schedule.interval).contains(age) { return pending }
    let backup: ScheduledBackup
    do {
      backup = try await self.write(of: server, in: directory, at: time, replacing: pending)
    } catch let error where !(error is RoomWasMade) {
      // Newer backups may go on failing, so the pending one gets another interval for its upload.
      self.pendingSince.withLock { $0 = time }
      guard let pending, (error as? StorageError)?.kind == .full else { throw error }
      return pending
    }
    self.pendingSince.withLock { $0 = time }
    self.uploadedNames.withLock { $0 = [] }
    if let pending { await self.delete([pending], in: directory, server.logger) }
    return backup
  }

  /// Writes the next backup, and frees space if the volume is full.
  ///
  /// The new backup reuses the number of `pending`, so that an outage of the upload expires no log.
  private func write(
    of server: RaftServer<some StateMachine>, in directory: BackupDirectory, at time: Int,
    replacing pending: ScheduledBackup?
  ) async throws -> ScheduledBackup {
    let former: [ScheduledBackup] = try await self.volume.run { files in
      try? ScheduledBackup.removeDrafts(of: nil, in: directory.path, files)
      return try directory.backups(files).filter { $0 != pending }
    }
    // An operator may have deleted old backups to make room.
    if let retention = self.retention(of: former) {
      await self.trimLog(by: retention, in: directory, server.logger)
    }
    let lastNumber: Int = max(former.last?.number ?? 0, self.storage.uploaded?.number ?? 0)
    let next = ScheduledBackup(number: lastNumber + 1, time: time, node: server.node.id)
    let incomplete: [ScheduledBackup] = former.filter { !$0.isComplete }
    let retryCount: Int = self.retryCount.withLock { exchange(&$0, with: 0) }
    do {
      let content: String = try await self.write(next, of: server, in: directory)
      server.logger.log(
        .notice, "backup taken", ["path": directory.path(of: next), "content": content])
      return next
    } catch let error as HostBackupError where error.incompleteBackup != nil {
      await self.delete(
        incomplete.dropLast(self.schedule.keptCount - 1), in: directory, server.logger)
      // Upload the incomplete backup if possible, since it has the latest data of its groups. The
      // attempt counts as failed either way.
      self.uploadedNames.withLock { $0 = [] }
      try? await self.upload(next.incomplete, in: directory)
      throw error
    } catch let error as StorageError where error.kind == .full {
      let newest: ScheduledBackup? = former.last(where: \.isComplete) ?? former.last
      let hasDeleted: Bool = await self.makeRoom(forOneLike: newest, in: directory, server.logger)
      guard hasDeleted, retryCount < Self.retryCountMax else { throw error }
      self.retryCount.withLock { $0 = retryCount + 1 }
      throw RoomWasMade()
    }
  }

  /// Writes the backup of a server or of all groups of a host, and returns a description of its
  /// content.
  private func write(
    _ backup: ScheduledBackup, of server: RaftServer<some StateMachine>,
    in directory: BackupDirectory
  ) async throws -> String {
    let path: String = directory.path(of: backup)
    guard server.isRegistry else {
      return try await server.backUp(to: path, on: self.volume).description
    }
    guard let host = server.host else {
      throw ClusterError(.unavailable, "the host is not running")
    }
    let client = host.backupClient(retryingFor: min(self.schedule.interval / 2, .seconds(30)))
    return try await client.backUp(
      to: path, ifIncomplete: directory.path(of: backup.incomplete), on: self.volume
    ).description
  }

  /// Uploads the remaining files of a backup, ending with the one that completes it.
  private func upload(_ backup: ScheduledBackup, in directory: BackupDirectory) async throws {
    guard let uploader else { return }
    var names: [String] = try await self.volume.run { try directory.uploadNames(of: backup, $0) }
    let last: String = names.removeLast()
    let uploaded: Set<String> = self.uploadedNames.withLock { $0 }
    let rest: [String] = names.filter { !uploaded.contains($0) }
    try await uploader.upload(rest) { position in
      self.uploadedNames.withLock { _ = $0.insert(rest[position]) }
    }
    try await uploader.upload(last)
  }

  /// Deletes old files until a backup of the size of `backup` would fit, and returns whether it
  /// deleted any.
  private func makeRoom(
    forOneLike backup: ScheduledBackup?, in directory: BackupDirectory, _ logger: NodeLogger
  ) async -> Bool {
    let byteCount: Int? = try? await self.volume.run { files in
      try backup.map { try directory.byteCount(of: $0, files) }
    }
    var hasDeleted: Bool = false
    while !Task.isCancelled,
      case .deleted = await self.storage.makeRoom(
        in: directory, on: self.volume, logger, by: { try $0.makeRoomForBackup() })
    {
      hasDeleted = true
      let free: Int? = try? await self.volume.run { try $0.availableBytes(at: directory.path) }
      if free ?? .max >= byteCount ?? 0 { break }
    }
    return hasDeleted
  }

  private func delete(
    _ backups: [ScheduledBackup], in directory: BackupDirectory, _ logger: NodeLogger
  ) async {
    self.storage.noteExpired(backups)
    for backup in backups where !Task.isCancelled {
      do { try await self.volume.run { try directory.remove(backup, $0) } } catch {
        logger.log(.warning, "old backup is not deleted", ["reason": error])
      }
    }
  }

  private func trimLog(
    by retention: BackupRetention, in directory: BackupDirectory, _ logger: NodeLogger
  ) async {
    do {
      try await self.volume.run { files in
        // A file that waits for its upload is the only copy, however old it is.
        let logs: [ArchiveName] = try directory.allRecords(files).values.flatMap(\.pendingLogs)
        let pending: Set<ArchiveName> = self.storage.pendingBases.union(logs)
        try directory.removeLog(
          before: retention.firstWithLog, keepingSince: retention.logSince, except: pending, files)
      }
    } catch {
      logger.log(.warning, "old log archive is not deleted", ["reason": error])
    }
  }
}
