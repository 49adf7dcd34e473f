import Raft
import RaftConcurrency

/// Keeps the archived log from filling its volume for good.
///
/// The ``BackupCleanup`` never deletes the log since the newest backup. If that log fills the volume, only newer
/// backups can replace it, and they need room too. So the archiver leaves room for one, and asks for backups early.
/// With an upload no backups are needed, since uploaded files can be deleted. In both cases, the entries that have
/// piled up meanwhile may exceed the volume, and the archive then goes on after a gap.
final class ArchiveSpace: Sendable {
  private enum Shortage: Equatable {
    case none
    /// The archive stands still until there is a backup with this number.
    case awaitingBackup(Int)
    /// No more room is to come, and the entries that wait may never fit.
    case relieved
  }

  private struct State {
    var shortage: Shortage = .none
    /// The newest backup with its size; measuring that of a host takes a call for each group.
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

  /// Whether the archive stands still until there are newer backups.
  var needsEarlyBackup: Bool {
    guard case .awaitingBackup = self.state.withLock({ $0.shortage }) else { return false }
    return true
  }

  /// Whether the next round leaves a gap instead of the entries that wait.
  var skipsEntries: Bool { self.state.withLock { $0.shortage == .relieved } }

  func noteBackup(numbered number: Int) {
    self.state.withLock { state in
      guard case .awaitingBackup(let awaited) = state.shortage, number >= awaited else { return }
      state.shortage = .relieved
    }
  }

  func noteWritten(_ byteCount: Int) { self.state.withLock { $0.writtenCount += byteCount } }

  /// Notes that a round has succeeded, or has had nothing to write.
  func endShortage() { self.state.withLock { $0.shortage = .none } }

  /// How many bytes the entries must leave free for the next backup.
  ///
  /// While there are several backups, deleting the oldest makes that room. A backup that is being written has it.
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
    // The entries may have added to the state, though by less than they take in the log.
    return self.state.withLock { ($0.measured?.byteCount ?? 0) + $0.writtenCount / 2 + 64 << 10 }
  }

  /// Deletes old files or asks for backups, and returns whether another round should follow at once.
  ///
  /// - Parameters:
  ///   - byteCount: The length at which a file has failed, plus that of a file that must be written again with it.
  ///   - number: The number in the name of that file.
  func makeRoom(
    for byteCount: Int, in directory: BackupDirectory, after number: Int, _ logger: NodeLogger
  ) async -> Bool {
    // Whatever is deleted now must be left to the backups, and the scheduler deletes that itself.
    guard !self.needsEarlyBackup else { return false }
    let outcome = await self.storage.makeRoom(in: directory, on: self.volume, logger) {
      try $0.makeRoomForLog(byteCount: byteCount)
    }
    self.state.withLock { state in
      switch outcome {
      // The second backup after a file makes that file unnecessary.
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
