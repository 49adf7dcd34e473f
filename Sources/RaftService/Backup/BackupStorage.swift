import Raft
import RaftConcurrency
import RaftFiles

/// Backups that a server no longer has, although the schedule would keep them.
enum BackupLoss: Hashable, Sendable, CustomStringConvertible {
  /// The volume was unmounted, replaced or emptied.
  case vanished(directory: String)
  /// The volume was full, so backups or log were deleted before they expired.
  case deletedForRoom(directory: String)

  var description: String {
    switch self {
    case .vanished(let directory): "the backups in \(directory) have vanished"
    case .deletedForRoom(let directory):
      "the volume of \(directory) was full, so old backups or log were deleted early"
    }
  }
}

/// The knowledge about the backup directory that a server's ``BackupScheduler`` and ``LogArchiver``
/// share.
///
/// It tracks which files wait for an upload, so that a cleanup by one of the two does not delete
/// what the other needs. It also compares successive listings of the directory. A volume that is
/// unmounted or emptied would otherwise go unnoticed, because the next backup simply succeeds.
final class BackupStorage: Sendable {
  private struct State {
    var directory: BackupDirectory?
    var uploaded: ScheduledBackup?
    var pending: ScheduledBackup?
    var pendingBases: Set<ArchiveName> = []
    /// The complete backups in the last listing, which may date from before a restart.
    var listed: [ScheduledBackup] = []
    /// The backups that were listed before all of them vanished; if one returns, the loss is
    /// withdrawn.
    var vanished: [ScheduledBackup] = []
    /// Until when each loss is reported.
    var losses: [BackupLoss: Instant] = [:]
  }

  let schedule: BackupSchedule
  private let clock: any NodeClock
  private let listingFile: ListingFile?
  private let state = Guarded(State())

  init(_ schedule: BackupSchedule, clock: any NodeClock, listingFile: ListingFile? = nil) {
    self.schedule = schedule
    self.clock = clock
    self.listingFile = listingFile
  }

  /// Returns the directory of a cluster, and resets the state if that cluster differs from the last
  /// one.
  func directory(of cluster: ClusterID, at node: NodeID) -> BackupDirectory {
    self.state.withLock { state in
      if let known = state.directory, known.cluster == cluster { return known }
      let directory = BackupDirectory(of: cluster, at: node, by: self.schedule)
      let stored: BackupListing? = self.listingFile?.listing(of: directory.path)
      state = State(directory: directory)
      state.listed = stored?.listed.compactMap(ScheduledBackup.init) ?? []
      state.vanished = stored?.vanished.compactMap(ScheduledBackup.init) ?? []
      return directory
    }
  }

  // MARK: Uploads

  /// The newest complete backup that any server is known to have uploaded.
  var uploaded: ScheduledBackup? { self.state.withLock { $0.uploaded } }

  /// The backup of this server that waits for its upload.
  var pending: ScheduledBackup? {
    get { self.state.withLock { $0.pending } }
    set { self.state.withLock { $0.pending = newValue } }
  }

  /// The bases of the archive that this server is writing or uploading.
  var pendingBases: Set<ArchiveName> { self.state.withLock { $0.pendingBases } }

  func noteBegun(base: ArchiveName) { self.state.withLock { _ = $0.pendingBases.insert(base) } }
  func noteEnded(base: ArchiveName) { self.state.withLock { _ = $0.pendingBases.remove(base) } }

  /// Records uploaded backups, and returns whether one of them is newer than all known before.
  @discardableResult
  func noteUploaded(_ backups: [ScheduledBackup]) -> Bool {
    self.state.withLock { state in
      guard let newest = backups.max(), state.uploaded.map({ $0 < newest }) ?? true else {
        return false
      }
      state.uploaded = newest
      return true
    }
  }

  // MARK: Losses

  /// The losses within the last backup interval.
  ///
  /// They are reported for that long because the next backup would otherwise hide them within
  /// seconds.
  var losses: [BackupLoss] {
    let now: Instant = self.clock.now()
    return self.state.withLock { $0.losses }.filter { now < $0.value }.keys
      .sorted { $0.description < $1.description }
  }

  /// Compares the complete backups in the directory with those of the last listing, and reports if
  /// all are gone.
  func noteListing(
    _ backups: [ScheduledBackup], of directory: BackupDirectory, _ logger: NodeLogger
  ) {
    let loss: BackupLoss = .vanished(directory: directory.path)
    let hasVanished: Bool = self.state.withLock { state in
      let former: [ScheduledBackup] = exchange(&state.listed, with: backups)
      if state.vanished.contains(where: backups.contains) {
        state.vanished = []
        state.losses[loss] = nil
        return false
      }
      // Retention deletes a backup only for a newer one.
      guard let last = former.last, !former.contains(where: backups.contains),
        backups.last?.number ?? 0 <= last.number
      else { return false }
      // A backup that waits for its upload is replaced under the same number, possibly by another
      // server.
      guard self.isSoleCopy || !backups.contains(where: { last < $0 }) else { return false }
      // If the numbering has restarted and enough newer backups exist, the missing ones would have
      // expired anyway.
      guard backups.count(where: { $0.time > last.time }) < self.schedule.keptCount else {
        return false
      }
      state.vanished = former
      if self.isSoleCopy { state.losses[loss] = self.endOfReport }
      return true
    }
    guard hasVanished else { return }
    logger.log(
      self.isSoleCopy ? .error : .warning, "backups have vanished", ["directory": directory.path])
  }

  /// Saves the current listing, so that the first one after a restart can be compared with it.
  func storeListing() {
    let listing: BackupListing? = self.state.withLock { state in
      state.directory.map {
        BackupListing(of: $0.path, listed: state.listed, vanished: state.vanished)
      }
    }
    if let listing { self.listingFile?.store(listing) }
  }

  /// Records that this server is about to delete backups, so that they are not reported as
  /// vanished.
  func noteExpired(_ backups: [ScheduledBackup]) {
    self.state.withLock { $0.listed.removeAll(where: backups.contains) }
  }

  /// Runs one step of a ``BackupCleanup``, and reports any deletion in the log output and in
  /// `losses`.
  func makeRoom(
    in directory: BackupDirectory, on volume: BackupVolume, _ logger: NodeLogger,
    by step: @escaping @Sendable (BackupCleanup) throws -> BackupCleanup.Outcome
  ) async -> BackupCleanup.Outcome {
    let outcome: BackupCleanup.Outcome? = try? await volume.run { files in
      try step(BackupCleanup(directory: directory, files: files, storage: self))
    }
    guard case .deleted(let what)? = outcome else { return outcome ?? .nothingToDelete }
    logger.log(
      .warning, "volume of the backups is full", ["directory": directory.path, "deleted": what])
    if self.isSoleCopy {
      self.state.withLock {
        $0.losses[.deletedForRoom(directory: directory.path)] = self.endOfReport
      }
    }
    return .deleted(what)
  }

  /// Whether the directory has the only copy of its files.
  ///
  /// With an upload, deleting local files is not a loss.
  private var isSoleCopy: Bool { self.schedule.upload == nil }

  private var endOfReport: Instant { self.clock.now() + self.schedule.interval }
}
