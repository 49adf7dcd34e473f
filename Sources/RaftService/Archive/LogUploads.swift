import Raft
import RaftConcurrency
import RaftFiles

/// Uploads the files that a ``LogArchiver`` has written, concurrently with its rounds.
///
/// While uploads fail, the archiver keeps writing to its local directory, so no entry is lost as
/// long as the server keeps leading. Each *pass* reads the ``UploadRecords``, uploads all pending
/// files of entries, and then uploads the newest file of ends that was pending when the pass began.
///
/// Entries count as archived, on this server and on the others, only after that last step. An
/// uploaded file of ends therefore never describes entries that are not uploaded.
final class LogUploads: Sendable {
  /// The signals of one pass.
  private struct Pass {
    /// Fulfilled to start the pass.
    let urge = Promise<Void>()
    /// Fulfilled when the uploads have ended, before the peers are notified.
    let endOfUploads = Promise<Void>()
    let end = Promise<Void>()
  }

  private struct State {
    var next = Pass()
    var isRunning: Bool = false
    /// When the current pass began.
    var passStart: Instant?
    /// The file of ends that the current pass uploads, which the archiver must not delete.
    var claimedEnd: ArchiveName?
    var hasMissedFile: Bool = false
    /// The tables of the uploaded files of ends, cached so that they are read only once.
    var uploaded: EndFiles = [:]
  }

  /// The time after which a pass is reported as slow, unless the archive's interval is longer.
  ///
  /// An upload that hangs would otherwise go unnoticed until its own timeout, which is a minute or
  /// more.
  private static let passTimeMax: Duration = .seconds(30)

  let uploader: BackupUploader
  let ends: UploadedEnds
  private let storage: BackupStorage
  private let volume: BackupVolume
  private let state = Guarded(State())

  init(_ upload: BackupUpload, _ storage: BackupStorage, on volume: BackupVolume, ageMax: Duration)
  {
    self.uploader = BackupUploader(upload, from: storage.schedule.directory, on: volume)
    self.ends = UploadedEnds(keepingFormerMembersFor: ageMax)
    self.storage = storage
    self.volume = volume
  }

  /// The file of ends that the current pass uploads, which the archiver must not delete.
  var claimedEnd: ArchiveName? { self.state.withLock { $0.claimedEnd } }

  /// A failure to report if the current pass is taking too long, or else `nil`.
  var delay: ArchiveFailure? {
    guard let start = self.state.withLock({ $0.passStart }),
      case let time = self.volume.clock.now() - start,
      time > max(Self.passTimeMax, self.storage.schedule.logInterval ?? .zero)
    else { return nil }
    return ArchiveFailure(reason: "its upload has been running for \(time.components.seconds) s")
  }

  /// Returns whether a pending file was found missing since the last call.
  func takeMissedFile() -> Bool { self.state.withLock { exchange(&$0.hasMissedFile, with: false) } }

  /// Requests a pass.
  func urge() { self.state.withLock { $0.next.urge }.fulfill(()) }

  /// Requests a new pass and waits for it, returning `false` if its uploads do not end in time.
  func finish(within limit: Duration) async -> Bool {
    guard let pass = self.state.withLock({ $0.isRunning ? $0.next : nil }) else { return true }
    pass.urge.fulfill(())
    return await pass.end.value(within: limit, on: self.volume.clock) != nil
      || pass.endOfUploads.current != nil
  }

  /// Performs a pass whenever one is requested, until the task is cancelled.
  ///
  /// - Parameters:
  ///   - onEnds: Called when ``ends`` may have changed.
  ///   - report: Called after each pass, with its failure or `nil`.
  func run(
    on server: RaftServer<some StateMachine>, onEnds: () -> Void, report: (ArchiveFailure?) -> Void
  ) async {
    self.state.withLock { $0.isRunning = true }
    defer { self.state.withLock { $0.isRunning = false } }
    while await self.state.withLock({ $0.next.urge }).value() != nil {
      let pass: Pass = self.state.withLock { exchange(&$0.next, with: Pass()) }
      defer { pass.end.fulfill(()) }
      guard let cluster = server.node.metrics.cluster else { continue }
      var failure: ArchiveFailure?
      do {
        try await self.upload(in: self.storage.directory(of: cluster, at: server.node.id)) {
          // The first pass after a start may take long, and the status must not wait for it.
          if self.ends.setOwn($0) { onEnds() }
        }
      } catch {
        failure = ArchiveFailure(reason: (error as? StorageError)?.message ?? "\(error)")
      }
      guard !Task.isCancelled else { return }
      let hasNews: Bool = self.ends.setOwn(self.state.withLock { $0.uploaded })
      onEnds()
      report(failure)
      pass.endOfUploads.fulfill(())
      guard hasNews else { continue }
      // A peer that misses this notice asks for the ends in its next round.
      _ = await server.askArchivers(of: server.archivingPeers, within: .milliseconds(500)) { _ in
        .uploaded(by: server.node.id)
      }
    }
  }

  /// Uploads the pending files of entries, and then the pending file of ends with its baseline.
  ///
  /// - Parameter begin: Called first, with the files of ends that are already uploaded.
  private func upload(in directory: BackupDirectory, begin: (EndFiles) -> Void) async throws {
    guard let records = directory.records else { return }
    self.state.withLock { $0.passStart = self.volume.clock.now() }
    defer { self.state.withLock { $0.passStart = nil } }
    let listing: UploadRecords.Listing = try await self.volume.run(records.read)
    self.state.withLock { $0.claimedEnd = listing.pendingEnd }
    defer { self.state.withLock { $0.claimedEnd = nil } }
    let uploaded: EndFiles = try await self.read(listing.uploadedEnds, in: directory)
    self.state.withLock { $0.uploaded = uploaded }
    begin(uploaded)
    let logs: [ArchiveName] = listing.pendingLogs
    do throws(BackupUploader.Failure) {
      try await self.uploader.upload(logs.map(directory.uploadName)) { position in
        try? await self.volume.run { try records.noteUploaded(log: logs[position], $0) }
      }
    } catch {
      if error.isFileMissing { self.state.withLock { $0.hasMissedFile = true } }
      throw error
    }
    // The archiver may have replaced the file just before it was claimed, and then asks for another
    // pass.
    guard let end = listing.pendingEnd,
      let table = try await self.read([end], in: directory)[end]
    else { return }
    let names: [ArchiveName] = [table.baseline?.name, end].compactMap(\.self)
    let files: EndFiles = try await self.read(names, in: directory)
    for name in names where uploaded[name] == nil {
      do { try await self.uploader.upload(directory.uploadName(of: name)) } catch {
        guard error.isFileMissing else { throw error }
        return
      }
    }
    try await self.volume.run { try records.noteUploaded(ends: names, $0) }
    self.state.withLock { $0.uploaded = files }
  }

  /// Reads the tables of files of ends, omitting those that are missing or corrupt.
  private func read(_ names: [ArchiveName], in directory: BackupDirectory) async throws -> EndFiles
  {
    let known: EndFiles = self.state.withLock { $0.uploaded }
    return try await self.volume.run { files in
      names.reduce(into: [:]) { tables, name in
        tables[name] = known[name] ?? (try? files.archiveTable(at: name.path(in: directory.logs)))
      }
    }
  }
}
