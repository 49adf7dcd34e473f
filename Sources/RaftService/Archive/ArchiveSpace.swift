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
    /// The sizes of backups, cached because measuring a host's backup takes a system call for each
    /// group.
    var backupSizes: [ScheduledBackup: Int] = [:]
    /// The newest complete backup that a round has found.
    var newestBackup: ScheduledBackup?
    /// How many bytes of entries this server has written since it found that backup.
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
  /// Older backups can be deleted for it, so their size counts as free unless archiving is stalled.
  /// Their number alone would not do, since the state may have grown. No reserve is needed with an
  /// upload. Unless archiving is stalled, none is needed either while a backup is being written.
  func reserve(in directory: BackupDirectory, after survey: ArchiveSurvey)
    async throws(StorageError) -> Int
  {
    let backups: [ScheduledBackup] = survey.completeBackups
    let isStalled: Bool = self.needsEarlyBackup
    guard directory.records == nil, let newest = backups.last,
      isStalled || !survey.hasUnfinishedBackup
    else { return 0 }
    let writtenCount: Int = self.state.withLock { state in
      if state.newestBackup != newest {
        state.newestBackup = newest
        state.writtenCount = 0
        state.backupSizes = state.backupSizes.filter { backups.contains($0.key) }
      }
      return state.writtenCount
    }
    // Two further backups must fit before the log can be deleted. Assume that each is larger than
    // the newest by a quarter of the bytes that were archived since.
    var reserve: Int = try await self.size(of: newest, in: directory) + writtenCount / 2 + 64 << 10
    guard !isStalled else { return reserve }
    for older in backups.dropLast().reversed() where reserve > 0 {
      reserve -= try await self.size(of: older, in: directory)
    }
    return max(reserve, 0)
  }

  private func size(of backup: ScheduledBackup, in directory: BackupDirectory)
    async throws(StorageError) -> Int
  {
    if let known = self.state.withLock({ $0.backupSizes[backup] }) { return known }
    let size: Int = try await self.volume.run { try directory.byteCount(of: backup, $0) }
    self.state.withLock { $0.backupSizes[backup] = size }
    return size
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
