import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// Writes the applied entries of the logs that its server leads to the archive, one file in each round.
///
/// Each round ends with a *file of ends*, which says how far each log is archived. The next round continues from all
/// such files, also after a restart. It finds those of other servers in a shared directory
/// or, with an upload, in ``UploadedEnds``. Files of two servers may overlap, and are equal where they do, so
/// nothing needs a lock.
final class LogArchiver: Sendable {
  private typealias Ends = [ClusterID: ArchiveSection]

  private struct Round {
    /// The replicas of groups that are being removed, which wait for it.
    var ending: [ArchivedReplica] = []
    /// Whether the server is stopping, so that its followers archive their entries too.
    var isLast: Bool = false
    /// Fulfilled to begin the round before its time.
    let urge = Promise<Void>()
    let end = Promise<Void>()
  }

  private struct State {
    var next = Round()
    var isRunning: Bool = false
    /// The file of ends that this process has written last.
    var written: ArchiveName?
    /// The files of ends that are known; they never change.
    var files: EndFiles = [:]
    var encoder = EndEncoder()
    /// Since when the logs in its files of ends which no longer belong on this server are known to be gone.
    var departures: [ClusterID: Instant] = [:]
  }

  let interval: Duration
  /// How far the archive may be behind before that is a problem.
  let ageMax: Duration
  /// `nil` without an upload.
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

  /// Whether the archive stands still until there are newer backups.
  var needsEarlyBackup: Bool { self.space.needsEarlyBackup }

  /// Makes a node keep its entries for the archive; call it before the node runs.
  func attach(_ node: RaftNode<some StateMachine>) {
    guard node.configuration.role == .replica else { return }
    node.keepLogForArchive(until: self.clock.now() + self.ageMax) { [state] in
      state.withLock { $0.next.urge }.fulfill(())
    }
  }

  /// How far the archive is behind, and why; `nil` before the first round.
  func summary(at now: Timestamp) -> ArchiveProgress.Summary? {
    guard var summary = self.progress.summary(at: now) else { return nil }
    summary.failure = summary.failure ?? self.bases.failure ?? self.uploads?.delay
    return summary
  }

  // MARK: Ends of logs

  /// Archives the last entries of a group that is being removed, unless that takes long.
  func finishLog(of replica: ArchivedReplica) async {
    await self.awaitRound(within: .seconds(2)) { $0.ending.append(replica) }
  }

  /// Archives what a stopping server has applied, which includes all writes that it has acknowledged.
  ///
  /// It takes at most half of the time, so that leaders can still hand over and the files be uploaded.
  func archiveLastEntries(before deadline: Deadline) async {
    await self.awaitRound(within: max(deadline.remaining / 2, .milliseconds(500))) {
      $0.isLast = true
    }
  }

  /// Uploads the files that are left, unless that fails; the next start uploads the rest.
  func finishUploads(before deadline: Deadline, _ logger: NodeLogger) async {
    guard await self.uploads?.finish(within: max(deadline.remaining, .seconds(1))) == false else {
      return
    }
    let failure = ArchiveFailure(reason: "the server stops before its last upload has ended")
    self.progress.note(failure, of: .uploading, logger)
  }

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

  /// Fetches the file of ends that a peer has uploaded, so that all servers report the same.
  func learnOfUpload(by sender: NodeID, at server: RaftServer<some StateMachine>) async {
    let peers: [Member] = server.archivingPeers.filter { $0.id == sender }
    await self.uploads?.ends.fetch(from: peers, at: server, within: .seconds(2))
    self.releaseUploaded(at: server)
  }

  private func releaseUploaded(at server: RaftServer<some StateMachine>) {
    guard let uploads, self.progress.hasBegun, let root = ArchivedReplica(server) else { return }
    let limit: Timestamp = self.clock.timestamp() + self.ageMax
    self.progress.release(
      [root] + (server.host?.archivedReplicas ?? []),
      through: uploads.ends.all.ends(of: root.cluster, notAfter: limit))
  }

  /// Does one round, and returns why a log is not archived.
  private func perform(
    _ round: Round, on server: RaftServer<some StateMachine>, _ tasks: inout DiscardingTaskGroup
  ) async throws(StorageError) -> ArchiveFailure? {
    guard server.node.metrics.cluster != nil, !server.node.metrics.isHeld,
      server.host != nil || !server.isRegistry
    else { return nil }
    let now: Timestamp = self.clock.timestamp()
    self.progress.begin(at: now)
    // A shutdown or a removal waits for the round, and other servers may be down.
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
    guard !archived.isEmpty else {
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
    // The finished file of entries, while it is certain to lack the record that its upload needs.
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
      writer = ArchiveWriter(name, in: directory.logs, table, on: self.volume)
      var encoder: EndEncoder = self.state.withLock { $0.encoder }
      // The last time of a removed group must be exact.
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
      // The next round writes that file again, so the cleanup must not count its deletion as room.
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

  /// Takes the logs that no longer belong on this server out of the ends, and returns those that it must preserve.
  ///
  /// The end of a removed group stays known for as long as its entries, so it moves to a file of entries. It
  /// also stays among the ends for a while, since the new leader of a group that has moved continues from there.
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

  /// Removes the files of ends that this one replaces, unless an upload or another file needs them.
  private func removeEnds(before name: ArchiveName, in directory: BackupDirectory)
    async throws(StorageError)
  {
    let known: EndFiles = self.state.withLock { $0.files }
    let superseded = Set(name.supersededEnds(among: known.keys.filter { $0 != name }))
    // An upload writes its record before it gives up its claim, so the claim is read first.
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

  /// The numbers of the logs that belong on this server; `nil` if it reaches no majority.
  fileprivate func assignedLogs(within limit: Duration) async -> Set<UInt64>? {
    guard (try? await self.node.reach(.linearizable, until: self.node.clock.now() + limit)) != nil
    else {
      return nil
    }
    guard let registry = self as? RaftServer<GroupRegistry> else { return [0] }
    guard let groups = try? await registry.node.read({ $0.groups }) else { return nil }
    return Set(groups.compactMap { $1.servers.contains(self.node.id) ? $1.number : nil } + [0])
  }
}
