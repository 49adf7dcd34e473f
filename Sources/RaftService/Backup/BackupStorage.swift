import Raft
import RaftConcurrency
import RaftFiles

/// Backups that a server no longer has, although the schedule would keep them.
enum BackupLoss: Hashable, Sendable, CustomStringConvertible {
  /// The volume was unmounted, replaced or emptied.
  case vanished(directory: String)
  case deletedForRoom(directory: String)

  var description: String {
    switch self {
    case .vanished(let directory): "the backups in \(directory) have vanished"
    case .deletedForRoom(let directory):
      "the volume of \(directory) was full, so old backups or log were deleted early"
    }
  }
}

/// What the ``BackupScheduler`` and the ``LogArchiver`` of a server share: the directory and what is known of it.
final class BackupStorage: Sendable {
  private struct State {
    var directory: BackupDirectory?
    var uploaded: ScheduledBackup?
    var pending: ScheduledBackup?
    /// The complete backups of the last listing.
    var listed: [ScheduledBackup] = []
    /// Those that were there before they vanished.
    var vanished: [ScheduledBackup] = []
    /// Until when each loss is reported.
    var losses: [BackupLoss: Instant] = [:]
  }

  let schedule: BackupSchedule
  private let clock: any NodeClock
  private let state = Guarded(State())

  init(_ schedule: BackupSchedule, clock: any NodeClock) {
    self.schedule = schedule
    self.clock = clock
  }

  func directory(of cluster: ClusterID, at node: NodeID) -> BackupDirectory {
    self.state.withLock { state in
      if let known = state.directory, known.cluster == cluster { return known }
      let directory = BackupDirectory(of: cluster, at: node, by: self.schedule)
      state = State(directory: directory)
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

  /// Notes uploaded backups, and returns whether one of them is the newest so far.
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

  /// The losses of the last interval; the next backup would otherwise hide them within seconds.
  var losses: [BackupLoss] {
    let now: Instant = self.clock.now()
    return self.state.withLock { $0.losses }.filter { now < $0.value }.keys
      .sorted { $0.description < $1.description }
  }

  /// Compares the complete backups in the directory with those of the last listing, and reports if all are gone.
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
      state.vanished = former
      state.losses[loss] = self.endOfReport
      return true
    }
    if hasVanished { logger.log(.error, "backups have vanished", ["directory": directory.path]) }
  }

  /// Notes that this server is about to delete backups, which therefore do not vanish.
  func noteExpired(_ backups: [ScheduledBackup]) {
    self.state.withLock { $0.listed.removeAll(where: backups.contains) }
  }

  /// Takes a step of the ``BackupCleanup``, and reports what that has deleted.
  func makeRoom(
    in directory: BackupDirectory, on volume: BackupVolume, _ logger: NodeLogger,
    by step: @escaping @Sendable (BackupCleanup) throws -> BackupCleanup.Outcome
  ) async -> BackupCleanup.Outcome {
    let pending: ScheduledBackup? = self.pending
    let outcome: BackupCleanup.Outcome? = try? await volume.run { files in
      try step(BackupCleanup(directory: directory, files: files, pending: pending))
    }
    guard case .deleted(let what)? = outcome else { return outcome ?? .nothingToDelete }
    logger.log(
      .warning, "volume of the backups is full", ["directory": directory.path, "deleted": what])
    // The copies of uploaded files are no loss.
    if self.schedule.upload == nil {
      self.state.withLock {
        $0.losses[.deletedForRoom(directory: directory.path)] = self.endOfReport
      }
    }
    return .deleted(what)
  }

  private var endOfReport: Instant { self.clock.now() + self.schedule.interval }
}
