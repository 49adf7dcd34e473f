import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// Takes the backups of a ``BackupSchedule`` while its server leads.
///
/// The names in the directories are its only lasting state. Each server reads its own directory and
/// asks the others about theirs, so a new leader knows when the next backup is due.
final class BackupScheduler: Sendable {
  /// What a server tells the others.
  struct Report: Hashable, Sendable, Codable {
    /// When the last backup in its directory began, in seconds since 1970.
    var newest: Int?
    /// Whether it is taking a backup, or has not read its directory yet.
    var isBusy: Bool
  }

  private struct State {
    /// The last backup that each member is known to have, this server included.
    var newest: [NodeID: Int] = [:]
    var id: NodeID?
    /// The server lets the others wait for at most an interval, since its directory may hang.
    var busySince: Instant?
    /// Keeps attempts apart, whatever the time of day does.
    var notBefore: Instant?
    var failureCount = 0
  }

  private let schedule: BackupSchedule
  private let clock: any NodeClock
  private let state: Guarded<State>

  init(_ schedule: BackupSchedule, clock: any NodeClock = SystemClock()) throws(ClusterError) {
    guard !schedule.directory.isEmpty, schedule.keptCount >= 1,
      (.seconds(1) ... .seconds(366 * 86400)).contains(schedule.interval)
    else {
      throw ClusterError(
        .invalid,
        "backups need a directory, an interval of a second to a year, and a keptCount of at least 1"
      )
    }
    (self.schedule, self.clock) = (schedule, clock)
    self.state = Guarded(State(busySince: clock.now()))
  }

  var report: Report {
    self.state.withLock { state in
      Report(
        newest: state.id.flatMap { state.newest[$0] },
        isBusy: state.busySince.map { self.clock.now() < $0 + self.schedule.interval } ?? false)
    }
  }

  func run(on server: RaftServer<some StateMachine>) async {
    while !Task.isCancelled {
      await self.step(on: server, by: server.node.clock)
      let pause = self.state.withLock { $0.id == nil } ? .milliseconds(100) : Duration.seconds(10)
      await server.node.clock.sleep(for: min(pause, self.schedule.interval / 10))
    }
  }

  /// Learns of the last backup, and takes the next one if that is this server's turn.
  func step(on server: RaftServer<some StateMachine>, by clock: any NodeClock) async {
    let (node, interval) = (server.node, self.schedule.interval)
    guard let metrics = try? await node.withState({ $0 }), !metrics.isHeld,
      let cluster = metrics.cluster, let members = metrics.effectiveMembership.membership?.members
    else { return }
    let directory = FilePath.joining(self.schedule.directory, "\(cluster)")
    let isOtherBusy = await self.survey(members, from: server)
    // A directory that cannot be read fails the next backup, which reports it.
    let own = try? await Backup.withFiles { files in
      try? ScheduledBackup.removeDrafts(of: node.id, in: directory, files)
      return try ScheduledBackup.all(in: directory, files).last?.time
    }
    let notBefore = self.state.withLock { state in
      (state.id, state.newest[node.id], state.busySince) = (node.id, own, nil)
      return state.notBefore
    }
    let now = clock.timestamp()
    guard !isOtherBusy, notBefore.map({ $0 <= clock.now() }) ?? true,
      self.newest(at: now).map({ .seconds(now.unixSeconds - $0) >= interval }) ?? true,
      metrics.state == .leader
    else { return }
    // A successor that asks from now on waits; one that has asked before has ended this term.
    self.state.withLock { $0.busySince = self.clock.now() }
    defer { self.state.withLock { $0.busySince = nil } }
    guard node.metrics.state == .leader, node.metrics.term == metrics.term else { return }
    let start = clock.now()
    do {
      try await self.backUp(server, in: directory, at: now.unixSeconds)
      self.state.withLock { $0.notBefore = start + interval / 2 }
    } catch {
      guard !Task.isCancelled, server.replica.stopping.current == nil else { return }
      self.state.withLock {
        $0.notBefore = clock.now() + min(interval / 10, .seconds(300))
        $0.failureCount += 1
      }
      server.logger.log(.error, "backup failed", ["directory": directory, "reason": error])
    }
  }

  /// Notes the last backups of the others; returns whether one of them is busy.
  private func survey(_ members: [Member], from server: RaftServer<some StateMachine>) async -> Bool
  {
    self.state.withLock { state in
      state.newest = state.newest.filter { id, _ in members.contains { $0.id == id } }
    }
    let (cluster, others) = (
      server.node.metrics.cluster, members.filter { $0.id != server.node.id }
    )
    let results = await server.transport.ask(
      ServiceCall<MemberBackupCall, Report?>(Calls.backups),
      of: others.map {
        ($0.id, $0.address, .init(cluster: cluster, receiver: $0.id, request: .report))
      },
      within: .seconds(5))
    for case (let member, .success(let report)) in zip(others, results) {
      self.state.withLock { $0.newest[member.id] = report?.newest }
    }
    return results.contains { (try? $0.get())?.isBusy == true }
  }

  /// When the last known backup began; one from the future had a wrong clock, and does not count.
  private func newest(at now: Timestamp) -> Int? {
    self.state.withLock { $0.newest.values }
      .filter { $0 >= 0 && .seconds($0 - now.unixSeconds) <= self.schedule.interval / 2 }.max()
  }

  private func backUp(_ server: RaftServer<some StateMachine>, in directory: String, at time: Int)
    async throws
  {
    try await Backup.createDirectory(directory)
    let former = try await Backup.withFiles { files in
      try? ScheduledBackup.removeDrafts(of: nil, in: directory, files)
      return try ScheduledBackup.all(in: directory, files)
    }
    let next = ScheduledBackup(
      number: (former.last?.number ?? 0) + 1, time: time, node: server.node.id)
    let path = FilePath.joining(directory, next.name)
    let content: any CustomStringConvertible & Sendable
    if server.isRegistry {
      guard let host = server.host else {
        throw ClusterError(.unavailable, "the host is not running")
      }
      content = try await host.backupClient(
        retryingFor: min(self.schedule.interval / 2, .seconds(30))
      ).backUp(to: path)
    } else {
      content = try await server.backUp(to: path)
    }
    self.state.withLock { $0.newest[next.node] = time }
    server.logger.log(.notice, "backup taken", ["path": path, "content": content])
    for backup in former.dropLast(self.schedule.keptCount - 1) {
      do {
        try await Backup.withFiles { try backup.remove(named: backup.name, in: directory, $0) }
      } catch {
        server.logger.log(.warning, "old backup is not deleted", ["reason": error])
      }
    }
  }

  /// The gauges of the schedule, in the text format of Prometheus.
  func prometheusText(at now: Timestamp) -> String {
    var page = PrometheusText()
    let (isKnown, failures) = self.state.withLock { ($0.id != nil, $0.failureCount) }
    page.gauge(
      "raft_backup_last_success_timestamp_seconds", isKnown ? self.newest(at: now) ?? 0 : nil,
      "When the last scheduled backup of the cluster began; 0 if none is known.")
    page.gauge(
      "raft_backup_interval_seconds", self.schedule.interval.components.seconds,
      "The time between scheduled backups.")
    page.counter(
      "raft_backup_failures_total", failures, "Scheduled backups that failed on this server.")
    return page.text
  }
}

extension Timestamp {
  fileprivate var unixSeconds: Int { Int(self.nanoseconds / 1_000_000_000) }
}
