import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// Writes the applied entries of the logs that its server leads to the archive, one file in each round.
///
/// The archive is its only lasting state: each round reads there how far each log is archived. Files of
/// two servers may overlap, and are equal where they do, so nothing needs a lock.
final class LogArchiver: Sendable {
  private typealias Ends = [ClusterID: ArchiveSection]

  /// The last attempt of this server to back up one log.
  private struct Base {
    /// The last entry of the newest that has succeeded, and the number in its name.
    var taken: (index: LogIndex, number: Int)?
    var notBefore: Instant
    /// It grows while gaps follow each other, so that a slow archive is not filled with backups.
    var pause: Duration
  }

  private struct Round {
    /// The replicas of groups that are being removed, which wait for it.
    var ending: [ArchivedReplica] = []
    /// Kept to begin it early.
    let urge = Promise<Void>()
    let end = Promise<Void>()
  }

  private struct State {
    var next = Round()
    /// The file of ends that this process has written last.
    var written: ArchiveName?
    /// The files of ends that are known; they never change.
    var tables: [ArchiveName: ArchiveTable] = [:]
    var bases: [ClusterID: Base] = [:]
    var isTakingBases = false
    /// Through which time the log of each replica here can be restored, or since when it is known.
    var restorable: [ClusterID: Timestamp] = [:]
    /// The earliest of those.
    var oldest: Timestamp?
    var failure: ArchiveFailure?
    var baseFailure: ArchiveFailure?
    /// When a round has last failed; `nil` once the archive has caught up with that time.
    var failedAt: Timestamp?
  }

  let interval: Duration
  private let schedule: BackupSchedule
  private let clock: any NodeClock
  private let volume: BackupVolume
  private let state = Guarded(State())

  init(_ schedule: BackupSchedule, every interval: Duration, on volume: BackupVolume) {
    (self.schedule, self.interval, self.clock) = (schedule, interval, volume.clock)
    self.volume = volume
  }

  /// How far the archive may be behind before that is a problem.
  var ageMax: Duration { .seconds(60) + self.interval * 3 }

  /// Makes a node keep its entries for the archive; call it before the node runs.
  func attach(_ node: RaftNode<some StateMachine>) {
    guard node.configuration.role == .replica else { return }
    node.keepLogForArchive(until: self.clock.now() + self.ageMax) { [state] in
      state.withLock { $0.next.urge }.fulfill(())
    }
  }

  /// Archives the last entries of a group that is being removed, unless that takes long.
  func finishLog(of replica: ArchivedReplica) async {
    let round = self.state.withLock { state in
      state.next.ending.append(replica)
      return state.next
    }
    round.urge.fulfill(())
    _ = await round.end.value(within: .seconds(2), on: self.clock)
  }

  /// The seconds for which some replica's log cannot be restored yet, and the last failure.
  func summary(at now: Timestamp) -> (age: Int, failure: ArchiveFailure?)? {
    self.state.withLock { state in
      state.oldest.map {
        (max(0, Int((now - $0).components.seconds)), state.failure ?? state.baseFailure)
      }
    }
  }

  func run(on server: RaftServer<some StateMachine>) async {
    guard server.node.configuration.role == .replica else { return }
    await withDiscardingTaskGroup { group in
      while !Task.isCancelled {
        let (start, round) = (
          self.clock.now(), self.state.withLock { exchange(&$0.next, with: Round()) }
        )
        var failure: ArchiveFailure?
        do throws(StorageError) {
          failure = try await self.step(on: server, ending: round.ending, &group)
        } catch {
          failure = ArchiveFailure(reason: error.message)
        }
        round.end.fulfill(())
        guard !Task.isCancelled else { return }
        self.endRound(with: failure, server.logger)
        await self.clock.sleep(for: .milliseconds(100))
        if let urge = self.state.withLock({ $0.oldest == nil ? nil : $0.next.urge }) {
          _ = await urge.race { await self.clock.sleep(until: start + self.interval) }
        }
      }
    }
  }

  /// Logs the first of several failures, and when all logs here can be restored to a time after the last.
  ///
  /// A round without a failure proves nothing: the server may have lost its leadership, and after a gap
  /// nothing new can be restored until a base is taken.
  private func endRound(with failure: ArchiveFailure?, _ logger: NodeLogger) {
    let now: Timestamp = self.clock.timestamp()
    let (former, hasCaughtUp): (ArchiveFailure?, Bool) = self.state.withLock { state in
      let former: ArchiveFailure? = exchange(&state.failure, with: failure)
      // The clock may have been set back since.
      state.failedAt = failure == nil ? state.failedAt.map { min($0, now) } : now
      guard failure == nil, let failedAt = state.failedAt, state.oldest ?? .epoch > failedAt else {
        return (former, false)
      }
      state.failedAt = nil
      return (former, true)
    }
    if let failure, former == nil {
      logger.of(group: failure.group).log(.error, "log is not archived", ["reason": failure.reason])
    } else if hasCaughtUp {
      logger.log(.notice, "log is archived again")
    }
  }

  /// Does one round, and returns why a log is not archived.
  private func step(
    on server: RaftServer<some StateMachine>, ending: [ArchivedReplica],
    _ tasks: inout DiscardingTaskGroup
  )
    async throws(StorageError) -> ArchiveFailure?
  {
    guard server.node.metrics.cluster != nil, !server.node.metrics.isHeld,
      server.host != nil || !server.isRegistry
    else { return nil }
    let now = self.clock.timestamp()
    self.state.withLock { $0.oldest = $0.oldest ?? now }
    let assigned = await server.assignedLogs(within: min(self.interval / 2, .seconds(2)))
    guard let root = ArchivedReplica(server) else { return nil }
    let ended = Set(ending.map(\.cluster))
    let replicas =
      ending + [root] + (server.host?.archivedReplicas ?? []).filter { !ended.contains($0.cluster) }
    let backups = FilePath.joining(self.schedule.directory, "\(root.cluster)")
    let directory = ArchiveName.directory(beside: backups)
    let (number, tables) = try await self.survey(backups, as: server.node.id)
    var (ends, own, written) = (Ends(), Set<ClusterID>(), self.state.withLock { $0.written })
    for (name, table) in tables where table.cluster == root.cluster {
      for var end in table.sections {
        // A time from clocks that were set back since must not be passed on from file to file.
        if end.completeThrough > now + self.ageMax { end.completeThrough = .epoch }
        ends[end.cluster] = ends[end.cluster]?.merged(with: end) ?? end
      }
      if name.node == server.node.id, written ?? name == name {
        own.formUnion(table.sections.map(\.cluster))
      }
    }
    self.release(replicas, through: ends)
    let led = replicas.filter(\.isLeader)
    guard !led.isEmpty else { return nil }

    let machine = server.host?.machineName ?? server.machineName
    let table = ArchiveTable(cluster: root.cluster, isOfHost: server.isRegistry, machine: machine)
    var name = ArchiveName(number: number, time: now.unixSeconds, node: server.node.id, kind: .log)
    var writer = ArchiveWriter(name, in: directory, table, on: self.volume)
    var obstacle: ArchiveFailure?
    do throws(StorageError) {
      let present = Dictionary(replicas.map { ($0.number, $0.cluster) }) { $1 }
      for (cluster, end) in ends
      where present[end.number].map({ $0 != cluster })
        ?? !(assigned?.contains(end.number) ?? own.contains(cluster))
      {
        // The end of a removed group stays known for as long as its entries.
        if own.contains(cluster) { writer.table.sections.append(end) }
        ends[cluster] = nil
      }
      for replica in led {
        let reason = try await replica.archive(
          after: &ends[replica.cluster], to: &writer, isConnected: assigned != nil)
        obstacle = obstacle ?? reason.map { ArchiveFailure(reason: $0, group: replica.group) }
      }
      if !writer.table.sections.isEmpty { try await writer.finish() }
      for (cluster, base) in self.state.withLock({ $0.bases }) {
        guard let index = base.taken?.index, ends[cluster]?.missingBase ?? index.next <= index
        else { continue }
        ends[cluster]?.missingBase = nil
      }
      name.kind = .end
      writer = ArchiveWriter(name, in: directory, table, on: self.volume)
      writer.table.sections = ends.values.sorted { $0.number < $1.number }
      try await writer.finish()
    } catch {
      await writer.abandon()
      throw error
    }
    self.state.withLock { [name, table = writer.table] in
      ($0.tables[name], $0.written) = (table, name)
    }
    self.release(replicas, through: ends)
    name.kind = .base
    self.takeBases(of: led, ends, as: name, in: directory, server, &tasks)
    try await self.volume.run { [name] files in
      for former in name.supersededEnds(among: tables.keys) {
        try files.remove(former.path(in: directory))
      }
    }
    return obstacle
  }

  /// The number of the newest scheduled backup, and the files of ends.
  private func survey(_ backups: String, as node: NodeID) async throws(StorageError)
    -> (number: Int, tables: [ArchiveName: ArchiveTable])
  {
    let (known, isTakingBases) = self.state.withLock { ($0.tables, $0.isTakingBases) }
    let (directory, parent) = (ArchiveName.directory(beside: backups), self.schedule.directory)
    let (number, tables) = try await self.volume.run { files in
      if try files.status(of: directory) == nil {
        guard try files.status(of: parent)?.kind == .directory else {
          throw StorageError(.io, "there is no directory \(parent)")
        }
        try files.createDirectoryDurably(directory)
      }
      var tables: [ArchiveName: ArchiveTable] = [:]
      let names = try files.listingUntilRead(directory) { text in
        guard let name = ArchiveName(text), name.kind == .end else { return }
        do {
          tables[name] = try known[name] ?? files.archiveTable(at: name.path(in: directory))
        } catch is StorageError {
          // Without its ends, entries are archived again or get a new base.
          if name.node == node { try files.remove(name.path(in: directory)) }
        }
      }
      for text in names {
        guard let name = ArchiveName(draft: text), name.node == node,
          name.kind != .base || !isTakingBases
        else { continue }
        try? files.remove(FilePath.joining(directory, text))
      }
      return (try ScheduledBackup.all(in: backups, files).last?.number ?? 0, tables)
    }
    self.state.withLock { state in
      // The directory was emptied or replaced, and its backups with it.
      if tables.isEmpty || state.written.map({ known[$0] != nil && tables[$0] == nil }) == true {
        state.bases = [:]
      }
      state.tables = tables
    }
    return (number, tables)
  }

  /// Lets the replicas purge what is archived, and notes how far that can be restored.
  private func release(_ replicas: [ArchivedReplica], through ends: Ends) {
    let (now, time) = (self.clock.now(), self.clock.timestamp())
    let former = self.state.withLock { $0.restorable }
    // The rounds before the first that could read the archive count as lost time.
    let start: Timestamp = former.isEmpty ? self.state.withLock { $0.oldest } ?? time : time
    var restorable: [ClusterID: Timestamp] = [:]
    for replica in replicas {
      let (end, known) = (ends[replica.cluster], former[replica.cluster] ?? start)
      // The first entries of a cluster have no time.
      let reach = end.flatMap { $0.reach == .epoch ? nil : $0.reach } ?? known
      restorable[replica.cluster] = end?.missingBase == nil ? reach : known
      guard let end else { continue }
      replica.log.noteArchived(
        before: end.end,
        holdingRestUntil: now + (self.ageMax - min(max(time - reach, .zero), self.ageMax)))
    }
    self.state.withLock { [restorable] state in
      (state.restorable, state.oldest) = (restorable, restorable.values.min())
      state.bases = state.bases.filter { restorable[$0.key] != nil }
    }
  }

  /// Begins to back up the logs that have a gap, unless that is under way; the rounds go on meanwhile.
  ///
  /// The backup of a host lacks its registry, which therefore gets a base after each of them.
  private func takeBases(
    of replicas: [ArchivedReplica], _ ends: Ends, as model: ArchiveName, in directory: String,
    _ server: RaftServer<some StateMachine>, _ tasks: inout DiscardingTaskGroup
  ) {
    let due = self.state.withLock { state -> [ArchivedReplica] in
      guard !state.isTakingBases else { return [] }
      let wanted = replicas.filter {
        ends[$0.cluster]?.missingBase != nil
          || server.isRegistry && $0.number == 0
            && state.bases[$0.cluster]?.taken?.number != model.number
      }
      if wanted.isEmpty { state.baseFailure = nil }
      let due = wanted.filter {
        state.bases[$0.cluster]?.notBefore ?? self.clock.now() <= self.clock.now()
      }
      state.isTakingBases = !due.isEmpty
      return due
    }
    guard !due.isEmpty else { return }
    tasks.addTask {
      await due.forEach(atOnce: 4) { replica in
        var name = model
        name.tag = .random(in: 0 ... .max)
        if !Task.isCancelled {
          await self.takeBase(of: replica, as: name, in: directory, server.logger)
        }
      }
      self.state.withLock { $0.isTakingBases = false }
    }
  }

  private func takeBase(
    of replica: ArchivedReplica, as name: ArchiveName, in directory: String, _ logger: NodeLogger
  ) async {
    let logger: NodeLogger = logger.of(group: replica.group)
    let former = self.state.withLock { $0.bases[replica.cluster] }
    let pause = former.flatMap {
      self.clock.now() < $0.notBefore + $0.pause * 2 ? $0.pause * 2 : nil
    }
    var base = Base(
      taken: nil, notBefore: self.clock.now(),
      pause: min(pause ?? self.interval, self.schedule.interval))
    do {
      let info = try await replica.backUp(name.path(in: directory), self.volume)
      base.taken = (info.lastLogID.index, name.number)
      logger.log(
        .info, "base of the log archive taken", ["path": name.path(in: directory), "content": info])
    } catch {
      guard !Task.isCancelled else { return }
      let failure = ArchiveFailure(
        reason: "the backup after a gap fails: \(error)", group: replica.group)
      self.state.withLock { $0.baseFailure = failure }
      logger.log(.warning, "base of the log archive failed", ["reason": error])
    }
    base.notBefore = self.clock.now() + base.pause
    // The former one is forgotten if the directory was replaced meanwhile.
    base.taken = base.taken ?? self.state.withLock { $0.bases[replica.cluster]?.taken }
    self.state.withLock { [base] in $0.bases[replica.cluster] = base }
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
