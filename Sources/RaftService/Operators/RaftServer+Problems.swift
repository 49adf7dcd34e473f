import Raft
import RaftCluster
import RaftConcurrency
import RaftSockets
import RaftTCPTransport

// Decides what is wrong with a server, for its status and its gauges alike.
extension RaftServer {
  /// The ledger of the disk that has the application's data.
  var disk: DiskLedger { self.host?.disk ?? self.node.disk }

  /// The health, with what only the host knows about its groups.
  func health(readiness: ProbeResult, groups: [ServerHealth.Problem]) async -> ServerHealth {
    let (monitor, now) = (self.shared.monitor, self.node.clock.now())
    let times = WriteMonitor.Stage.allCases.map { monitor.times(of: $0, at: now) }
    let backup = self.backups?.summary(at: self.node.clock.timestamp())
    var problems = self.replicaProblems() + groups + self.failedWrites(at: now)
    problems += self.slowStages(times) + self.placementRisks
    problems += [self.forwarding.application].compactMap(\.self).problems
    let space = self.disk.measurements
    if self.disk.isFilling, !self.disk.isLow, let free = space.leastFree {
      problems.append(.init(.diskFilling, "its disk has only \(free >> 20) MiB of free space"))
    }
    if let failure = self.node.snapshotFailure {
      problems.append(.init(.snapshotFailing, "the last snapshot failed: \(failure)"))
    }
    if let failure = backup?.failure {
      problems.append(.init(.backupFailing, "the last scheduled backup failed: \(failure)"))
    }
    let archive = self.backups?.archiver?.summary(at: self.node.clock.timestamp())
    if let (age, failure) = archive, let limit = self.backups?.archiver?.ageMax,
      failure != nil || .seconds(age) > limit
    {
      problems.append(
        .init(
          .archiveBehind, "the archived log ends \(age) s ago" + (failure.map { ": \($0)" } ?? "")))
    }
    let certificates = self.options.transport.security?.provider
    if certificates?.hasFault == true, self.node.problems[.unfitCertificate] == nil {
      problems.append(.init(.certificate, "its certificate is unusable, or a new one was rejected"))
    }
    if let text = certificates?.expiryWarning { problems.append(.init(.certificateExpiring, text)) }
    let isFull = self.node.problems[.diskFull] != nil && self.node.leader != nil
    if !readiness.passes, !isFull,
      !problems.contains(where: { $0.description == readiness.description })
    {
      let remedy = await self.readinessRemedy
      problems.append(.init(.notReady, readiness.description, remedy: remedy))
    }
    var seen: Set<String> = []
    problems = problems.filter { seen.insert($0.description).inserted }
    return ServerHealth(
      problems: problems.filter(\.affectsWrites) + problems.filter { !$0.affectsWrites },
      sync: .init(times[0]), commit: .init(times[1]), apply: .init(times[2]),
      writeCount: monitor.writeCount,
      failedWriteCount: monitor.failureCounts.values.reduce(0, +),
      lastBackup: backup?.last, backupInterval: backup?.interval, isHost: self.isRegistry,
      dataBytes: space.dataSize, freeBytes: space.leastFree, archiveAge: archive?.age)
  }

  /// What to do about a server that is not ready; `nil` if it lacks a leader.
  private var readinessRemedy: String? {
    get async {
      guard self.replica.stopping.current == nil else {
        return "Start it again when it has stopped."
      }
      guard await self.node.hasLeaderContact else { return nil }
      return "It has a leader, so it may only need time. If this lasts, read its log."
    }
  }

  private func replicaProblems() -> [ServerHealth.Problem] {
    let metrics = self.node.metrics
    let lead = self.node.logLeadSeconds.map { ["the log's time is \($0) s ahead of the clocks"] }
    return self.node.problems.map { .init($0.kind, $0.description) }
      + metrics.divergences.map { .init(.statesDiffer, "\($0)") }
      + (metrics.clockSkews.map { "\($0)" } + (lead ?? [])).map { .init(.clock, $0) }
      + self.repairWarnings.map { .init(.repaired, $0) }
  }

  /// A few failures in a row are part of each election, so only lasting ones affect writes.
  private func failedWrites(at now: Instant) -> [ServerHealth.Problem] {
    func isPresent(_ cause: WriteMonitor.Cause, _ failures: WriteMonitor.Failures) -> Bool {
      (cause.reason == .quota || failures.first + .seconds(5) <= failures.last)
        && now < failures.last + WriteMonitor.failureGap
    }
    let all = self.shared.monitor.failures(at: now).sorted {
      ($0.0.scope == .groups ? 0 : 1, $0.1.last) > ($1.0.scope == .groups ? 0 : 1, $1.1.last)
    }
    var reasons: Set<WriteMonitor.Reason> = []
    // Each reason is named once, with the group where it is worst.
    return (all.filter(isPresent) + all).filter { reasons.insert($0.0.reason).inserted }.map {
      cause, failures in
      var location = ""
      if case .node(let group?) = cause.scope, let name = self.host?.name(of: group) {
        location = " in the group '\(name)'"
      }
      let isPresent = isPresent(cause, failures)
      let text =
        "writes \(isPresent ? "fail" : "have failed")\(location): \(failures.message)"
      guard cause.reason == .unsupported else {
        return .init(
          cause.reason == .quota ? .quota : .writesFailing, text, affectsWrites: isPresent)
      }
      return .init(
        .writesFailing, text, affectsWrites: isPresent,
        remedy: "Finish the upgrade of all servers, or hold back the writes that need it.")
    }
  }

  /// A cluster whose servers are far apart has longer timeouts, and so a higher limit.
  private func slowStages(_ times: [WriteMonitor.Times]) -> [ServerHealth.Problem] {
    let limit = max(0.25, self.node.configuration.electionTimeoutMin / .seconds(4))
    let stages: [(kind: ServerHealth.Kind, limit: Double, subject: String)] = [
      (.slowDisk, 0.1, "its disk is slow: a sync"),
      (.slowCommits, limit, "writes are slow: a commit"),
      (.slowMachine, limit, "its state machine is slow: applying a batch"),
      (.slowMachine, limit, "its SQL commands are slow: running a batch"),
    ]
    return zip(stages, times).compactMap { stage, times in
      // One long batch is no trend, and very long ones are never many.
      guard times.recent.count >= (times.recent.seconds < 10 ? 4 : 2),
        let median = times.recent.quantile(0.5), median > stage.limit
      else { return nil }
      let mean = Int(times.recent.seconds * 1000) / times.recent.count
      return .init(stage.kind, "\(stage.subject) takes \(mean) ms on average")
    }
  }

  private var placementRisks: [ServerHealth.Problem] {
    let metrics = self.node.metrics
    guard metrics.state == .leader, let membership = metrics.effectiveMembership.membership else {
      return []
    }
    let voters = membership.members.filter { membership.isVoter($0.id) }
    let (zones, known) = (voters.map(\.zone), Set(membership.members.compactMap(\.zone)).sorted())
    var risks: [String] = []
    if known.count > 1, zones.hasZoneMajority,
      let zone = known.first(where: { zone in 2 * zones.count { $0 == zone } > zones.count })
    {
      risks.append("the zone '\(zone)' has most voters, so its loss stops the cluster")
    }
    if !known.isEmpty, let voter = voters.first(where: { $0.zone == nil }) {
      risks.append("server \(voter.id) has no zone, unlike others")
    }
    if let zone = try? ServerOptions.zone(self.options.preferredZone), !zones.contains(zone) {
      risks.append("no voter is in the preferred zone '\(zone)'; the zones are \(known)")
    }
    return risks.map { .init(.placement, $0) }
  }
}

extension [ApplicationService] {
  var problems: [ServerHealth.Problem] {
    let failing = self.reduce(0) { $0 + $1.counts.failing }
    let timers = self.reduce(0) { $0 + $1.counts.failingTimers }
    let first = self.lazy.compactMap { application in
      application.timerFailure.map {
        (application.name.map { "in the group '\($0)', " } ?? "") + $0
      }
    }
    var late: [ServerHealth.Problem] = []
    for application in self where late.isEmpty {
      guard let wait = application.timerWait else { continue }
      let location: String = application.name.map { "in the group '\($0)', " } ?? ""
      late.append(.init(.timersFailing, "timers wait; \(location)\(wait)"))
    }
    return self.lazy.compactMap(\.mistake).prefix(3).map { .init(.application, $0) } + late
      + first.prefix(1).map { .init(.timersFailing, "timers that have failed: \(timers); \($0)") }
      + (failing == 0 ? [] : [.init(.effectsFailing, "effects that have failed: \(failing)")])
  }
}

extension ServerHealth {
  /// The problems besides those of a replica; their names label a gauge.
  enum Kind: String {
    case quota, placement, clock, repaired, application, certificate
    case notReady = "not_ready"
    case certificateExpiring = "certificate_expiring"
    case writesFailing = "writes_failing"
    case diskFilling = "disk_filling"
    case slowDisk = "slow_disk"
    case slowCommits = "slow_commits"
    case slowMachine = "slow_machine"
    case statesDiffer = "states_differ"
    case timersFailing = "timers_failing"
    case effectsFailing = "effects_failing"
    case snapshotFailing = "snapshot_failing"
    case backupFailing = "backup_failing"
    case archiveBehind = "archive_behind"
    case groupsUnavailable = "groups_unavailable"
    case groupsTroubled = "groups_troubled"
  }
}

extension ServerHealth.Problem {
  init(
    _ kind: ServerHealth.Kind, _ description: String, affectsWrites: Bool = false,
    remedy: String? = nil
  ) {
    let usual =
      switch kind {
      case .quota: "Delete data, or raise the quota."
      case .placement: "Correct the zones, or spread the servers and replicas over three zones."
      case .clock: "Synchronize the clocks of the servers."
      case .certificate: "Replace its files; the server's log has the reason."
      case .certificateExpiring: "Renew it and replace its files, which needs no restart."
      case .repaired: "Check the disk, and replace it if this recurs."
      case .application: "Correct the application, or return to its former build."
      case .notReady:
        "Start the servers that are down, and read this one's log. If a majority is lost for good, see 'raftctl recover --help'."
      case .writesFailing: "Mend the other problems first; if there are none, reduce the load."
      case .diskFilling: "Enlarge the disk or delete data, before writes fail."
      case .slowDisk: "Find what else uses the disk, or move the data to a faster one."
      case .slowCommits: "Check the disks of the voters, and the network between them."
      case .slowMachine: "Make the commands shorter, or give the server more processor time."
      case .statesDiffer: "Make the state machine deterministic, and rebuild the replica."
      case .timersFailing: "Run 'raftctl timers', and remove the cause or cancel the timer."
      case .effectsFailing: "Run 'raftctl effects' for their errors, and check their receivers."
      case .snapshotFailing: "Remove the cause; the log grows until a later snapshot succeeds."
      case .backupFailing: "Check the volume of the backups."
      case .archiveBehind:
        "Check that all servers share the volume of the backups, and that it works."
      case .groupsUnavailable, .groupsTroubled: "Run 'raftctl groups' for the details."
      }
    let affects = affectsWrites || [.slowCommits, .slowMachine, .groupsUnavailable].contains(kind)
    self.init(
      kind: kind.rawValue, affectsWrites: affects, description: description, remedy: remedy ?? usual
    )
  }

  init(_ kind: ReplicaProblem.Kind, _ description: String) {
    let remedy =
      switch kind {
      case .failed: "Remove the cause, and restart the server."
      case .filesMissing: "Put the files back, or restart the server."
      case .rivalCluster: "Stop the servers of one of the two clusters."
      case .diverged: "Make the state machine deterministic, and rebuild this replica."
      case .paused: "Deploy a build that can apply the entry, or use 'raftctl skip'."
      case .unfitMachine: "Give the server the same SQLite and extensions as the others."
      case .unfitCertificate: "Replace the certificate before you restart another server."
      case .migrationFailed:
        "Return to the former build, or correct the rows; see 'raftctl migrate --help'."
      case .copy: "Start the server at its own address, or empty its directory."
      // The groups of a host may be the only copies of some writes.
      case .leftBehind:
        "Stop it, move its directory aside (on a host only the subdirectory 'directory'), and start it."
      case .removed:
        "Empty its directory and restart it; if it has no peers, also add it to the cluster again."
      case .diskStalled: "Check the disk."
      case .rolledBack: "Start the other servers, which refill this one."
      case .corrupt: "Start the other servers, which supply the data."
      case .diskFull: "Free some space, or delete data."
      }
    let affects =
      kind.withheld.contains(.requests)
      || [.diskStalled, .diskFull, .unfitCertificate].contains(kind)
    self.init(kind: kind.rawValue, affectsWrites: affects, description: description, remedy: remedy)
  }
}
