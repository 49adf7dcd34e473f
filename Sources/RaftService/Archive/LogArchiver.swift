import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// Continuously copies the applied entries of the logs that its server leads to the archive.
///
/// The archive must continue across restarts and changes of leader, without waking idle groups and
/// without a lock between servers. The archiver therefore works in periodic rounds, and keeps its
/// progress in the archive itself. Each round writes one file with the new entries of all its logs,
/// if there are any, and then a *file of ends*, which records how far each log is archived. The
/// next round, on any server, continues from all known files of ends. It finds those of other
/// servers in a shared directory or, with an upload, in ``UploadedEnds``.
///
/// A file of ends is written only after the entries that it describes are durable. Two servers may
/// archive the same entries, which is harmless because applied entries are equal on all replicas.
///
/// Replicas keep unarchived entries only up to a limit. If entries are lost to the archive, it
/// records a gap, and `ArchiveBases` takes a backup from which restores can continue.
final class LogArchiver: Sendable {
  private typealias Ends = [ClusterID: ArchiveSection]

  /// The requests for one round, and its signals.
  private struct Round {
    /// The replicas of groups that are being removed, whose removal waits for this round.
    var ending: [ArchivedReplica] = []
    /// Whether the server is stopping, in which case it also archives logs that it does not lead.
    var isLast: Bool = false
    /// Fulfilled to start the round early.
    let urge = Promise<Void>()
    /// Fulfilled when the round has ended, successfully or not.
    let end = Promise<Void>()
  }

  private struct State {
    var next = Round()
    var isRunning: Bool = false
    /// Whether a round has archived the last entries of the stopping server.
    var hasArchivedLastEntries: Bool = false
    /// The last file of ends that this process wrote.
    var written: ArchiveName?
    /// A cache of the files of ends, which never change once they are written.
    var files: EndFiles = [:]
    var encoder = EndEncoder()
    /// When each log in this server's files of ends was first found not to belong here any more.
    var departures: [ClusterID: Instant] = [:]
  }

  let interval: Duration
  /// How far the archive may lag before that is reported as a problem.
  let ageMax: Duration
  /// The uploader of the archive's files, or `nil` if the schedule has no upload.
  let uploads: LogUploads?
  private let storage: BackupStorage
  private let clock: any NodeClock
  private let volume: BackupVolume
  private let progress: ArchiveProgress
  private let bases: ArchiveBases
  private let space: ArchiveSpace
  private let state = Guarded(State())

  init(_ storage: BackupStorage, every interval: Duration, on volume: BackupVolume) {
    let ageMax: Duration = .seconds(60) + interval * 3
    self.interval = interval
    self.ageMax = ageMax
    self.uploads = storage.schedule.upload.map {
      LogUploads($0, storage, on: volume, ageMax: ageMax)
    }
    self.storage = storage
    self.clock = volume.clock
    self.volume = volume
    self.progress = ArchiveProgress(ageMax: ageMax, clock: volume.clock)
    self.space = ArchiveSpace(storage, on: volume)
    self.bases = ArchiveBases(
      storage, pauseMin: interval, on: volume, uploader: self.uploads?.uploader)
  }

  /// Whether archiving is stalled until there are newer backups.
  var needsEarlyBackup: Bool { self.space.needsEarlyBackup }

  /// Makes a node keep its entries for the archive; call it before the node runs.
  func attach(_ node: RaftNode<some StateMachine>) {
    guard node.configuration.role == .replica else { return }
    node.keepLogForArchive(until: self.clock.now() + self.ageMax) { [state] in
      state.withLock { $0.next.urge }.fulfill(())
    }
  }

  /// Returns how far the archive lags and why, or `nil` before the first round.
  func summary(at now: Timestamp) -> ArchiveProgress.Summary? {
    guard var summary = self.progress.summary(at: now) else { return nil }
    summary.failure = summary.failure ?? self.bases.failure ?? self.uploads?.delay
    return summary
  }

  // MARK: Ends of logs

  /// Archives the last entries of a group that is being removed, waiting at most two seconds.
  func finishLog(of replica: ArchivedReplica) async {
    await self.awaitRound(within: .seconds(2)) { $0.ending.append(replica) }
  }

  /// Archives what a stopping server has applied, which includes all writes that it has
  /// acknowledged.
  ///
  /// It waits for half of the remaining time, but at least 500 ms. That leaves time to transfer
  /// leaderships and to upload the files.
  func archiveLastEntries(before deadline: Deadline) async {
    await self.awaitRound(within: max(deadline.remaining / 2, .milliseconds(500))) {
      $0.isLast = true
    }
  }

  /// Waits for the remaining uploads of a stopping server, and reports a failure if they take too
  /// long.
  ///
  /// The next start uploads whatever is left.
  func finishUploads(before deadline: Deadline, _ logger: NodeLogger) async {
    guard await self.uploads?.finish(within: max(deadline.remaining, .seconds(1))) == false else {
      return
    }
    let failure = ArchiveFailure(reason: "the server stops before its last upload has ended")
    self.progress.note(failure, of: .uploading, logger)
  }

  /// Adjusts the next round with `prepare`, starts it early, and waits for it to end.
  private func awaitRound(within limit: Duration, preparing prepare: (inout Round) -> Void) async {
    let round: Round? = self.state.withLock { state in
      guard state.isRunning else { return nil }
      prepare(&state.next)
      return state.next
    }
    round?.urge.fulfill(())
    _ = await round?.end.value(within: limit, on: self.clock)
  }

  // MARK: Rounds

  /// Runs rounds and uploads until the task is cancelled.
  func run(on server: RaftServer<some StateMachine>) async {
    guard server.node.configuration.role == .replica else { return }
    self.state.withLock { $0.isRunning = true }
    defer { self.state.withLock { $0.isRunning = false } }
    await withDiscardingTaskGroup { tasks in
      tasks.addTask {
        await self.uploads?.run(on: server) {
          self.releaseUploaded(at: server)
        } report: { failure in
          self.progress.note(failure, of: .uploading, server.logger)
        }
      }
      while !Task.isCancelled {
        let start: Instant = self.clock.now()
        let round: Round = self.state.withLock { exchange(&$0.next, with: Round()) }
        var failure: ArchiveFailure?
        do throws(StorageError) {
          failure = try await self.perform(round, on: server, &tasks)
        } catch {
          failure = ArchiveFailure(reason: error.message)
        }
        round.end.fulfill(())
        guard !Task.isCancelled else { return }
        self.progress.note(failure, of: .writing, server.logger)
        if self.progress.hasBegun { self.uploads?.urge() }
        await self.clock.sleep(for: .milliseconds(100))
        guard self.progress.hasBegun else { continue }
        _ = await self.state.withLock { $0.next.urge }.race {
          await self.clock.sleep(until: start + self.interval)
        }
      }
    }
  }

  /// Fetches the file of ends that a peer has just uploaded, so that all servers report the same
  /// progress.
  func learnOfUpload(by sender: NodeID, at server: RaftServer<some StateMachine>) async {
    let peers: [Member] = server.archivingPeers.filter { $0.id == sender }
    await self.uploads?.ends.fetch(from: peers, at: server, within: .seconds(2))
    self.releaseUploaded(at: server)
  }

  /// Lets the local replicas purge the entries that any server has uploaded.
  private func releaseUploaded(at server: RaftServer<some StateMachine>) {
    guard let uploads, self.progress.hasBegun, let root = ArchivedReplica(server) else { return }
    let limit: Timestamp = self.clock.timestamp() + self.ageMax
    self.progress.release(
      [root] + (server.host?.archivedReplicas ?? []),
      through: uploads.ends.all.ends(of: root.cluster, notAfter: limit))
  }

  /// Performs one round, and returns the first reason why a log could not be archived, if any.
  private func perform(
    _ round: Round, on server: RaftServer<some StateMachine>, _ tasks: inout DiscardingTaskGroup
  ) async throws(StorageError) -> ArchiveFailure? {
    guard server.node.metrics.cluster != nil, !server.node.metrics.isHeld,
      server.host != nil || !server.isRegistry
    else { return nil }
    let now: Timestamp = self.clock.timestamp()
    self.progress.begin(at: now)
    // Keep the timeouts short if a shutdown or a removal waits for the round, since other servers
    // may be down.
    let isAwaited: Bool = round.isLast || !round.ending.isEmpty
    let limit: Duration = min(self.interval / 2, .seconds(2))
    let fetchLimit: Duration = isAwaited ? min(limit, .milliseconds(200)) : limit
    async let fetched: Void? = self.uploads?.ends.fetch(
      from: server.archivingPeers, at: server, within: fetchLimit)
    let assigned: Set<UInt64>? = await server.assignedLogs(
      within: round.isLast ? fetchLimit : limit)
    await fetched
    guard let root = ArchivedReplica(server) else { return nil }
    let ended = Set(round.ending.map(\.cluster))
    let groups: [ArchivedReplica] = server.host?.archivedReplicas ?? []
    let replicas = round.ending + [root] + groups.filter { !ended.contains($0.cluster) }
    let directory: BackupDirectory = self.storage.directory(of: root.cluster, at: server.node.id)
    let survey: ArchiveSurvey = try await self.survey(directory)
    let files: EndFiles = survey.usableFiles.merging(self.uploads?.ends.all ?? [:]) { own, _ in own
    }
    var ends: Ends = files.ends(of: root.cluster, notAfter: now + self.ageMax)
    if self.uploads == nil { self.progress.release(replicas, through: ends) }
    let archived = replicas.filter { $0.isLeader || round.isLast && $0.continues(ends[$0.cluster]) }
    // A host that has archived before says that it stops, even if it has nothing to add.
    let announcesStop: Bool =
      round.isLast && server.isRegistry && self.state.withLock { $0.written != nil }
    guard !archived.isEmpty || announcesStop else {
      self.space.endShortage()
      self.bases.forgetFailure()
      return nil
    }

    let machine: String = server.host?.machineName ?? server.machineName
    let table = ArchiveTable(cluster: root.cluster, isOfHost: server.isRegistry, machine: machine)
    let number: Int = max(survey.number, self.storage.uploaded?.number ?? 0)
    var name = ArchiveName(number: number, time: now.unixSeconds, node: server.node.id, kind: .log)
    var writer = ArchiveWriter(name, in: directory.logs, table, on: self.volume)
    writer.reserve = try await self.space.reserve(in: directory, after: survey)
    writer.table.sections = self.takeFormerLogs(
      from: &ends, replicas: replicas, assigned: assigned, survey.usableFiles, at: server.node.id)
    let skipsEntries: Bool = self.space.skipsEntries
    let peers = PeerLogs(of: server)
    var obstacle: ArchiveFailure?
    // The file of entries while it is finished but certainly has no upload record yet.
    var unrecorded: ArchiveWriter?
    do throws(StorageError) {
      for replica in archived {
        let reason: String? = try await replica.archive(
          after: &ends[replica.cluster], to: &writer, isConnected: assigned != nil, peers: peers,
          skipsEntries: skipsEntries && replica.isLeader)
        obstacle = obstacle ?? reason.map { ArchiveFailure(reason: $0, group: replica.group) }
      }
      let log: ArchiveName? = writer.table.sections.isEmpty ? nil : name
      if log != nil {
        try await writer.finish()
        if directory.records != nil { unrecorded = writer }
      }
      self.space.noteWritten(writer.byteCount)
      self.bases.closeGaps(in: &ends)
      name.kind = .end
      let isStopping: Bool = self.state.withLock { state in
        if round.isLast, obstacle == nil { state.hasArchivedLastEntries = true }
        return state.hasArchivedLastEntries
      }
      let hostState: ArchiveName.HostState = isStopping ? .stopping : .running
      if server.isRegistry { name.tag = .random(in: hostState.tags) }
      writer = ArchiveWriter(name, in: directory.logs, table, on: self.volume)
      var encoder: EndEncoder = self.state.withLock { $0.encoder }
      // Write a full baseline if a group is ending, since a delta would round its last time down.
      // Also do so if a peer cannot read deltas, or the baseline is gone.
      if !ended.isEmpty || !server.forwarding.versions.allowsBaselines
        || !encoder.hasBaseline(among: survey.usableFiles)
      {
        encoder = EndEncoder()
      }
      encoder.encode(ends, leading: Set(archived.map(\.cluster)), as: name, into: &writer.table)
      try await writer.finish()
      if let records = directory.records {
        unrecorded = nil
        try await self.volume.run { [name] in try records.notePending(log: log, end: name, $0) }
      }
      self.state.withLock { [name, encoder, table = writer.table] state in
        state.files[name] = table
        state.written = name
        state.encoder = encoder
      }
      self.space.endShortage()
    } catch {
      await writer.abandon()
      self.state.withLock { $0.departures = [:] }
      guard error.kind == .full else { throw error }
      // The next round writes this file again, so remove it now. Otherwise the cleanup would count
      // its deletion as freed space.
      await unrecorded?.removeFinished()
      let byteCount: Int = writer.byteCount + (unrecorded?.byteCount ?? 0)
      if await self.space.makeRoom(for: byteCount, in: directory, after: number, server.logger) {
        self.state.withLock { $0.next.urge }.fulfill(())
      }
      throw error
    }
    if self.uploads == nil { self.progress.release(replicas, through: ends) }
    try await self.removeEnds(before: name, in: directory)
    name.kind = .base
    self.bases.take(
      of: archived.filter(\.isLeader), ends, as: name, in: directory, server, &tasks)
    return obstacle
  }

  /// Reads the directory at the start of a round, and updates the state that depends on it.
  private func survey(_ directory: BackupDirectory) async throws(StorageError) -> ArchiveSurvey {
    let known: EndFiles = self.state.withLock { $0.files }
    let keepsBases: Bool = self.bases.isBusy
    let hasMissedFile: Bool = self.uploads?.takeMissedFile() == true
    let survey: ArchiveSurvey = try await self.volume.run { files in
      if hasMissedFile { try directory.records?.forgetMissingFiles(in: directory.logs, files) }
      return try ArchiveSurvey(of: directory, known: known, keepsBases: keepsBases, files)
    }
    let written: ArchiveName? = self.state.withLock { state in
      state.files = survey.files
      return state.written
    }
    let isReplaced: Bool =
      survey.files.isEmpty || written.map { known[$0] != nil && survey.files[$0] == nil } == true
    self.space.noteBackup(numbered: survey.number)
    // The directory was emptied or replaced, and its bases with it.
    if isReplaced { self.bases.forgetAll() }
    return survey
  }

  /// Removes from `ends` the logs that no longer belong on this server.
  ///
  /// The end of a removed group must stay known for as long as its entries are kept, so it moves to
  /// a file of entries. It also stays in `ends` for `ageMax`, because the group may only have
  /// moved, and its new leader continues from there.
  ///
  /// - Returns: The ends to preserve in this round's file of entries.
  private func takeFormerLogs(
    from ends: inout Ends, replicas: [ArchivedReplica], assigned: Set<UInt64>?, _ files: EndFiles,
    at node: NodeID
  ) -> [ArchiveSection] {
    let written: ArchiveName? = self.state.withLock { $0.written }
    let ownNames: [ArchiveName] = files.keys.filter { $0.node == node && written ?? $0 == $0 }
    let own = Set(ownNames.flatMap { files.resolved($0)?.sections.map(\.cluster) ?? [] })
    let present = Dictionary(replicas.map { ($0.number, $0.cluster) }) { $1 }
    let absent: Ends = ends.filter { cluster, end in
      present[end.number].map { $0 != cluster }
        ?? !(assigned?.contains(end.number) ?? own.contains(cluster))
    }
    let now: Instant = self.clock.now()
    let known: [ClusterID: Instant] = self.state.withLock { $0.departures }
    var departures: [ClusterID: Instant] = [:]
    for cluster in absent.keys {
      let time: Instant = known[cluster] ?? now
      if own.contains(cluster), now < time + self.ageMax {
        departures[cluster] = time
      } else {
        ends[cluster] = nil
      }
    }
    self.state.withLock { [departures] in $0.departures = departures }
    return absent.values.filter { own.contains($0.cluster) && known[$0.cluster] == nil }
  }

  /// Deletes this server's files of ends that `name` supersedes, unless an upload or another file
  /// needs them.
  private func removeEnds(before name: ArchiveName, in directory: BackupDirectory)
    async throws(StorageError)
  {
    let known: EndFiles = self.state.withLock { $0.files }
    let superseded = Set(name.supersededEnds(among: known.keys.filter { $0 != name }))
    // Read the claim before the records. An upload writes its record before it releases its claim,
    // so the file is seen in at least one of them.
    let claimed: [ArchiveName] = [self.uploads?.claimedEnd].compactMap(\.self)
    try await self.volume.run { files in
      let uploaded: [ArchiveName] = try directory.records?.read(files).uploadedEnds ?? []
      let kept = known.including(
        known.keys.filter { !superseded.contains($0) } + claimed + uploaded)
      for former in superseded where kept[former] == nil {
        try files.removeIfPresent(former.path(in: directory.logs))
      }
    }
  }
}

extension RaftServer {
  var machineName: String { BackupHeader.name(of: Machine.self) }

  /// Returns the numbers of the logs that belong on this server, or `nil` if it cannot reach a
  /// majority.
  fileprivate func assignedLogs(within limit: Duration) async -> Set<UInt64>? {
    guard (try? await self.node.reach(.linearizable, until: self.node.clock.now() + limit)) != nil
    else {
      return nil
    }
    guard let registry = self as? RaftServer<GroupRegistry> else { return [0] }
    guard let groups = try? await registry.node.inspect({ $0.groups }) else { return nil }
    return Set(groups.compactMap { $1.servers.contains(self.node.id) ? $1.number : nil } + [0])
  }
}
