import Raft
import RaftCluster
import RaftConcurrency

/// Takes the *bases* of an archive: backups of single logs, from which the entries after a gap can
/// be restored.
///
/// Archived entries are useful only if they follow a backup without a gap. When the archiver has to
/// leave a gap, it marks the log with `missingBase`, and this type backs up that log. A host's
/// scheduled backup does not include the registry, so the registry also gets a base after each
/// scheduled backup.
///
/// Bases are taken in the background, concurrently with the archiver's rounds. A base closes a gap
/// only once it is written and, if the schedule has an upload, uploaded.
final class ArchiveBases: Sendable {
  /// The last attempt of this server to back up one log.
  private struct Attempt {
    /// The last log index in the newest successful base, and the backup number in its name.
    var taken: (index: LogIndex, number: Int)?
    /// The earliest time for the next attempt.
    var notBefore: Instant
    /// The delay after this attempt.
    ///
    /// It doubles while attempts follow each other closely, so that an archive that keeps getting
    /// gaps is not filled with bases.
    var pause: Duration
  }

  private struct State {
    var attempts: [ClusterID: Attempt] = [:]
    var isBusy: Bool = false
    var failure: ArchiveFailure?
  }

  private let storage: BackupStorage
  private let pauseMin: Duration
  private let volume: BackupVolume
  private let uploader: BackupUploader?
  private let state = Guarded(State())

  private var clock: any NodeClock { self.volume.clock }

  init(
    _ storage: BackupStorage, pauseMin: Duration, on volume: BackupVolume, uploader: BackupUploader?
  ) {
    self.storage = storage
    self.pauseMin = pauseMin
    self.volume = volume
    self.uploader = uploader
  }

  /// Whether bases are being written or uploaded.
  var isBusy: Bool { self.state.withLock { $0.isBusy } }
  /// The last failure, which is kept until no log needs a base.
  var failure: ArchiveFailure? { self.state.withLock { $0.failure } }

  /// Clears the last failure; the archiver calls this when the server leads no log.
  func forgetFailure() { self.state.withLock { $0.failure = nil } }

  /// Forgets all bases; the archiver calls this when the directory was emptied or replaced.
  func forgetAll() { self.state.withLock { $0.attempts = [:] } }

  /// Clears `missingBase` in each end whose gap a base covers, and forgets the logs that are not in
  /// `ends`.
  func closeGaps(in ends: inout [ClusterID: ArchiveSection]) {
    self.state.withLock { [ends] in $0.attempts = $0.attempts.filter { ends[$0.key] != nil } }
    for (cluster, attempt) in self.state.withLock({ $0.attempts }) {
      guard let index = attempt.taken?.index, ends[cluster]?.missingBase ?? index.next <= index
      else { continue }
      ends[cluster]?.missingBase = nil
    }
  }

  /// Starts a task that backs up the logs that need a base, unless one is already running.
  ///
  /// - Parameter model: The name for the files, each of which gets its own random tag.
  func take(
    of replicas: [ArchivedReplica], _ ends: [ClusterID: ArchiveSection], as model: ArchiveName,
    in directory: BackupDirectory, _ server: RaftServer<some StateMachine>,
    _ tasks: inout DiscardingTaskGroup
  ) {
    let now: Instant = self.clock.now()
    let due: [ArchivedReplica] = self.state.withLock { state in
      guard !state.isBusy else { return [] }
      let wanted: [ArchivedReplica] = replicas.filter {
        ends[$0.cluster]?.missingBase != nil
          || server.isRegistry && $0.number == 0
            && state.attempts[$0.cluster]?.taken?.number != model.number
      }
      if wanted.isEmpty { state.failure = nil }
      let due = wanted.filter { state.attempts[$0.cluster]?.notBefore ?? now <= now }
      state.isBusy = !due.isEmpty
      return due
    }
    guard !due.isEmpty else { return }
    tasks.addTask {
      await due.forEach(atOnce: 4) { replica in
        var name: ArchiveName = model
        name.tag = .random(in: 0 ... .max)
        guard !Task.isCancelled else { return }
        await self.take(
          of: replica, as: name, in: directory, server.logger.of(group: replica.group))
      }
      self.state.withLock { $0.isBusy = false }
    }
  }

  /// Writes and uploads one base, and records when the next attempt for its log may start.
  private func take(
    of replica: ArchivedReplica, as name: ArchiveName, in directory: BackupDirectory,
    _ logger: NodeLogger
  ) async {
    let former: Attempt? = self.state.withLock { $0.attempts[replica.cluster] }
    let pause: Duration? = former.flatMap {
      self.clock.now() < $0.notBefore + $0.pause * 2 ? $0.pause * 2 : nil
    }
    var attempt = Attempt(
      taken: nil, notBefore: self.clock.now(),
      pause: min(pause ?? self.pauseMin, self.storage.schedule.interval))
    let path: String = name.path(in: directory.logs)
    self.storage.noteBegun(base: name)
    defer { self.storage.noteEnded(base: name) }
    do {
      let info: BackupInfo = try await replica.backUp(path, self.volume)
      try await self.upload(directory.uploadName(of: name), of: replica)
      attempt.taken = (info.lastLogID.index, name.number)
      logger.log(.info, "base of the log archive taken", ["path": path, "content": info])
    } catch {
      guard !Task.isCancelled else { return }
      self.note(error, of: replica)
      logger.log(.warning, "base of the log archive failed", ["reason": error])
      if (error as? StorageError)?.kind == .full {
        _ = await self.storage.makeRoom(in: directory, on: self.volume, logger) {
          try $0.makeRoomForBackup()
        }
        attempt.pause = self.pauseMin
      }
    }
    attempt.notBefore = self.clock.now() + attempt.pause
    // Read the previous base again instead of using `former`: `forgetAll` may have run meanwhile.
    attempt.taken = attempt.taken ?? self.state.withLock { $0.attempts[replica.cluster]?.taken }
    self.state.withLock { [attempt] in $0.attempts[replica.cluster] = attempt }
  }

  /// Uploads a base, and retries until that succeeds, the file is gone or the task is cancelled.
  ///
  /// Retrying is cheaper than a new base, and the entries that follow this one are kept meanwhile.
  private func upload(_ name: String, of replica: ArchivedReplica) async throws {
    while let uploader {
      do { return try await uploader.upload(name) } catch {
        guard !error.isFileMissing, !Task.isCancelled else { throw error }
        self.note(error, of: replica)
      }
      await self.clock.sleep(for: min(self.pauseMin, .seconds(20)))
    }
  }

  private func note(_ error: any Error, of replica: ArchivedReplica) {
    let failure = ArchiveFailure(
      reason: "a backup for the archive fails: \(error)", group: replica.group)
    self.state.withLock { $0.failure = failure }
  }
}
