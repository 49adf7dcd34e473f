import Raft
import RaftConcurrency

/// Keeps the archived log from filling its volume permanently.
///
/// ``BackupCleanup`` never deletes the log since the newest backup. If that log fills the volume,
/// only newer backups can replace it, and they need room too. The archiver therefore leaves room
/// for one backup, and asks for backups ahead of schedule when it runs out of space. With an
/// upload, that is unnecessary, because uploaded files can be deleted.
///
/// In either case, the entries that have piled up meanwhile may be too large for the volume. The
/// archive then skips them and continues after a gap.
final class ArchiveSpace: Sendable {
  /// The stage of recovery from a full volume.
  private enum Shortage: Equatable {
    case none
    /// Archiving is stalled until there is a backup with this number.
    case awaitingBackup(Int)
    /// All possible room has been made, and the waiting entries may still not fit, so they are
    /// skipped.
    case relieved
  }

  private struct State {
    var shortage: Shortage = .none
    /// The newest backup and its size, cached because measuring a host's backup takes a system call
    /// for each group.
    var measured: (backup: ScheduledBackup, byteCount: Int)?
    /// How many bytes of entries this server has written since it measured that backup.
    var writtenCount: Int = 0
  }

  private let storage: BackupStorage
  private let volume: BackupVolume
  private let state = Guarded(State())

  init(_ storage: BackupStorage, on volume: BackupVolume) {
    self.storage = storage
    self.volume = volume
  }

  /// Whether archiving is stalled until there are newer backups.
  var needsEarlyBackup: Bool {
    guard case .awaitingBackup = self.state.withLock({ $0.shortage }) else { return false }
    return true
  }

  /// Whether the next round leaves a gap instead of archiving the waiting entries.
  var skipsEntries: Bool { self.state.withLock { $0.shortage == .relieved } }

  /// Records the number of the newest backup, which may end the wait for one.
  func noteBackup(numbered number: Int) {
    self.state.withLock { state in
      guard case .awaitingBackup(let awaited) = state.shortage, number >= awaited else { return }
      state.shortage = .relieved
    }
  }

  func noteWritten(_ byteCount: Int) { self.state.withLock { $0.writtenCount += byteCount } }

  /// Notes that a round has succeeded, or has had nothing to write.
  func endShortage() { self.state.withLock { $0.shortage = .none } }

  /// Returns how many bytes the archiver must leave free for the next backup.
  ///
  /// No reserve is needed with an upload. Unless archiving is stalled, none is needed either while
  /// there are several backups, since the oldest can be deleted, or while a backup is being
  /// written.
  func reserve(in directory: BackupDirectory, after survey: ArchiveSurvey)
    async throws(StorageError) -> Int
  {
    guard directory.records == nil, let backup = survey.newestBackup,
      self.needsEarlyBackup || survey.hasSoleBackup && !survey.hasUnfinishedBackup
    else { return 0 }
    if self.state.withLock({ $0.measured?.backup }) != backup {
      let size: Int = try await self.volume.run { try directory.byteCount(of: backup, $0) }
      self.state.withLock { state in
        state.measured = (backup, size)
        state.writtenCount = 0
      }
    }
    // Assume that the state has grown by half of the bytes that were archived since.
    return self.state.withLock { ($0.measured?.byteCount ?? 0) + $0.writtenCount / 2 + 64 << 10 }
  }

  /// Deletes old files or asks for early backups, and returns whether to retry the round at once.
  ///
  /// - Parameters:
  ///   - byteCount: The length at which writing a file failed, plus the length of any finished file
  ///     that must be written again with it.
  ///   - number: The backup number in the name of the file that failed.
  func makeRoom(
    for byteCount: Int, in directory: BackupDirectory, after number: Int, _ logger: NodeLogger
  ) async -> Bool {
    // While backups are awaited, any freed space must go to them. The scheduler frees it itself.
    guard !self.needsEarlyBackup else { return false }
    let outcome = await self.storage.makeRoom(in: directory, on: self.volume, logger) {
      try $0.makeRoomForLog(byteCount: byteCount)
    }
    self.state.withLock { state in
      switch outcome {
      // A file is unnecessary only after the second backup that follows it; see `removeLog`.
      case .needsBackups: state.shortage = .awaitingBackup(number + 2)
      case .needsGap: state.shortage = .relieved
      case .nothingToDelete: state.shortage = .none
      case .deleted: break
      }
    }
    guard case .deleted = outcome else { return false }
    return true
  }
}
