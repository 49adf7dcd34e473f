import Raft
import RaftCluster
import RaftConcurrency
import RaftSockets
import RaftTCPTransport

// Decides what is wrong with a server. The status and the gauges both use this one list.
extension RaftServer {
  /// The ledger of the disk that has the application's data.
  var disk: DiskLedger { self.host?.disk ?? self.node.disk }

  /// Returns the server's health, with the problems that affect writes first.
  ///
  /// - Parameter groups: The problems of a host's groups, which only the host knows.
  func health(readiness: ProbeResult, groups: [ServerHealth.Problem]) async -> ServerHealth {
    let monitor = self.shared.monitor
    let now = self.node.clock.now()
    let times = WriteMonitor.Stage.allCases.map { monitor.times(of: $0, at: now) }
    let backup = self.backups?.summary(at: self.node.clock.timestamp())
    var problems = self.replicaProblems() + groups + self.failedWrites(at: now)
    problems += self.slowStages(times) + self.shared.calls.problems + self.placementRisks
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
    for loss in self.backups?.losses ?? [] {
      problems.append(.init(.backupFailing, loss.description, remedy: Remedies.remedy(for: loss)))
    }
    let archive = self.backups?.archiver?.summary(at: self.node.clock.timestamp())
    if let archive, let limit = self.backups?.archiver?.ageMax,
      archive.failure != nil || .seconds(archive.age) > limit
    {
      let state: String =
        archive.hasArchive
        ? "the archived log ends \(archive.age) s ago" : "no archived log is known"
      let text: String = state + (archive.failure.map { ": \($0)" } ?? "")
      let remedy: String? = archive.failure?.isOfOtherHistory == true ? Remedies.otherHistory : nil
      problems.append(.init(.archiveBehind, text, remedy: remedy))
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
      dataBytes: space.dataSize, freeBytes: space.leastFree,
      archiveAge: archive?.hasArchive == true ? archive?.age : nil)
  }

  /// The remedy for a server that is not ready, or `nil` for the usual one, which assumes that it
  /// has no leader.
  private var readinessRemedy: String? {
    get async {
      guard self.replica.stopping.current == nil else { return Remedies.stopping }
      return await self.node.hasLeaderContact ? Remedies.catchingUp : nil
    }
  }

  private func replicaProblems() -> [ServerHealth.Problem] {
    let metrics = self.node.metrics
    let lead = self.node.logLeadSeconds.map { ["the log's time is \($0) s ahead of the clocks"] }
    let differences: [ServerHealth.Problem] = metrics.pastDivergences.map {
      .init(.statesDiffer, $0)
    }
    return self.node.problems.map { .init($0.kind, $0.description) } + differences
      + metrics.clockSkews.map { .init(.clock, "\($0)") }
      + (lead ?? []).map { .init(.clock, $0, remedy: Remedies.logAhead) }
      + self.repairWarnings.map { .init(.repaired, $0) }
  }

  /// Returns a problem for each reason why writes have recently failed.
  ///
  /// Every election makes a few writes fail. A problem therefore counts as affecting writes only
  /// while failures continue, and only after five seconds unless a quota is the cause.
  private func failedWrites(at now: Instant) -> [ServerHealth.Problem] {
    func isPresent(_ cause: WriteMonitor.Cause, _ failures: WriteMonitor.Failures) -> Bool {
      (cause.reason == .quota || failures.first + .seconds(5) <= failures.last)
        && now < failures.last + WriteMonitor.failureGap
    }
    let all = self.shared.monitor.failures(at: now).sorted {
      ($0.0.scope == .groups ? 0 : 1, $0.1.last) > ($1.0.scope == .groups ? 0 : 1, $1.1.last)
    }
    var reasons: Set<WriteMonitor.Reason> = []
    // Name each reason once, preferring failures that continue, and then the latest in a specific
    // group.
    return (all.filter(isPresent) + all).filter { reasons.insert($0.0.reason).inserted }.map {
      cause, failures in
      var group: String?
      if case .node(let number?) = cause.scope { group = self.host?.name(of: number) }
      let location: String = group.map { " in the group '\($0)'" } ?? ""
      let isPresent = isPresent(cause, failures)
      let text =
        "writes \(isPresent ? "fail" : "have failed")\(location): \(failures.message)"
      return .init(
        cause.reason == .quota ? .quota : .writesFailing, text, affectsWrites: isPresent,
        remedy: self.remedy(for: cause.reason, in: group))
    }
  }

  /// Returns a specific remedy for writes that fail for this reason, or `nil` for the usual one.
  private func remedy(for reason: WriteMonitor.Reason, in group: String?) -> String? {
    switch reason {
    case .quota, .storageFull: nil
    case .unsupported: Remedies.unsupported
    case .unavailable, .outcomeUnknown: self.shared.calls.culprit(in: group).map(Remedies.shorten)
    case .overloaded:
      self.shared.calls.culprit(in: group).map(Remedies.shorten)
        ?? self.shared.calls.busiest.map(Remedies.sendFewerWrites)
    }
  }

  /// Returns a problem for each stage of a write whose median time is too high.
  ///
  /// Except for syncs, the limit grows with the election timeout, which is longer for distant
  /// servers.
  private func slowStages(_ times: [WriteMonitor.Times]) -> [ServerHealth.Problem] {
    let limit = max(0.25, self.node.configuration.electionTimeoutMin / .seconds(4))
    let stages: [(kind: ServerHealth.Kind, limit: Double, subject: String)] = [
      (.slowDisk, 0.1, "its disk is slow: a sync"),
      (.slowCommits, limit, "writes are slow: a commit"),
      (.slowMachine, limit, "its state machine is slow: applying a batch"),
      (.slowMachine, limit, "its SQL commands are slow: running a batch"),
    ]
    return zip(stages, times).compactMap { stage, times in
      // Require several samples, but fewer if they are very long, since few of those fit into the
      // period.
      guard times.recent.count >= (times.recent.seconds < 10 ? 4 : 2),
        let median = times.recent.quantile(0.5), median > stage.limit
      else { return nil }
      let mean = Int(times.recent.seconds * 1000) / times.recent.count
      let busiest: String? = stage.kind == .slowMachine ? self.shared.calls.busiest : nil
      return .init(
        stage.kind, "\(stage.subject) takes \(mean) ms on average",
        remedy: busiest.map(Remedies.shortenCommands))
    }
  }

  /// On the leader, the ways in which the zones of the voters endanger availability.
  private var placementRisks: [ServerHealth.Problem] {
    let metrics = self.node.metrics
    guard metrics.state == .leader, let membership = metrics.effectiveMembership.membership else {
      return []
    }
    let voters = membership.members.filter { membership.isVoter($0.id) }
    let zones = voters.map(\.zone)
    let known = Set(membership.members.compactMap(\.zone)).sorted()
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
  /// The application mistakes, failing timers, and failing or held effects of these replicas.
  var problems: [ServerHealth.Problem] {
    var problems: [ServerHealth.Problem] = self.lazy
      .compactMap { application in application.mistake.map(application.located) }
      .prefix(3).map { .init(.application, $0) }
    let timerWait: String? = self.lazy
      .compactMap { application in application.timerWait.map(application.located) }.first
    if let timerWait { problems.append(.init(.timersFailing, "timers wait; \(timerWait)")) }
    let timerFailure: String? = self.lazy
      .compactMap { application in application.timerFailure.map(application.located) }.first
    if let timerFailure {
      let count: Int = self.reduce(0) { $0 + $1.counts.failingTimers }
      problems.append(.init(.timersFailing, "timers that have failed: \(count); \(timerFailure)"))
    }
    let failing: [(group: String?, count: Int)] = self.map { ($0.name, $0.counts.failing) }
    if let worst = failing.max(by: { $0.count < $1.count }), worst.count > 0 {
      let count: Int = failing.reduce(0) { $0 + $1.count }
      let share: String = worst.group.map { "; \(worst.count) in the group '\($0)'" } ?? ""
      problems.append(.init(.effectsFailing, "effects that have failed: \(count)\(share)"))
    }
    let held: [String] = self.compactMap { application in
      application.holds.map { application.located($0.text) }
    }
    if let first = held.first {
      let others: String = held.count > 1 ? "; groups with a hold: \(held.count)" : ""
      problems.append(.init(.effectsHeld, first + others))
    }
    return problems
  }
}

extension ApplicationService {
  /// Prefixes a text with the name of the application's group, if it has one.
  fileprivate func located(_ text: String) -> String {
    self.name.map { "in the group '\($0)', \(text)" } ?? text
  }
}

extension ServerHealth {
  /// The kinds of problems other than those in `ReplicaProblem.Kind`.
  ///
  /// The raw values label a gauge.
  enum Kind: String, CaseIterable {
    case quota, placement, clock, repaired, application, certificate
    case notReady = "not_ready"
    case certificateExpiring = "certificate_expiring"
    case writesFailing = "writes_failing"
    case diskFilling = "disk_filling"
    case slowDisk = "slow_disk"
    case slowCommits = "slow_commits"
    case slowMachine = "slow_machine"
    case slowCalls = "slow_calls"
    case statesDiffer = "states_differ"
    case timersFailing = "timers_failing"
    case effectsFailing = "effects_failing"
    case effectsHeld = "effects_held"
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
    let affects = affectsWrites || [.slowCommits, .slowMachine, .groupsUnavailable].contains(kind)
    self.init(
      kind: kind.rawValue, affectsWrites: affects, description: description,
      remedy: remedy ?? Remedies.usual(for: kind))
  }

  init(_ kind: ReplicaProblem.Kind, _ description: String) {
    let affects =
      kind.withheld.contains(.requests)
      || [.diskStalled, .diskFull, .unfitCertificate].contains(kind)
    self.init(
      kind: kind.rawValue, affectsWrites: affects, description: description,
      remedy: Remedies.usual(for: kind))
  }
}
