import RaftJSON
import RaftService

// What dashboard.js reads. Times are seconds, and node IDs are strings, as JavaScript rounds large numbers.
extension ClusterPicture {
  func state(groups: JSONFields?, time: Timestamp) -> JSONFields {
    let (responding, leader) = (self.responding, self.leader)
    let problems = self.problems.map { problem -> JSONFields in
      [
        "critical": problem.isCritical, "text": problem.text, "remedy": problem.remedy,
        "nodes": problem.reporters.map(\.description),
      ]
    }
    let age = self.servers.values.map { self.now - $0.time }.min()
    let tolerated = leader == nil ? [] : responding.compactMap(\.status.failuresTolerated)
    return [
      "cluster": self.cluster?.description, "host": self.isHost, "live": !responding.isEmpty,
      "name": self.servers.values.compactMap(\.status.clusterName).min(),
      "unreached_leader": responding.map(\.status).unreachedLeader?.id.description,
      "age": age?.json, "leader": leader?.id.description, "term": leader?.term.rawValue,
      "failures_tolerated": tolerated.min(), "problems": problems,
      "members": self.members.map(self.row), "samples": self.samples.map(self.row),
      "groups": groups, "effects": self.effects(at: time), "timers": self.timers(at: time),
      "backup": self.backup(at: time), "calls": self.calls,
    ]
  }

  private func row(_ peer: ServerStatus.MemberState) -> JSONFields {
    let (member, silence) = (peer.member, self.silence(of: peer.member))
    let server = self.responding.first { $0.status.id == member.id }
    let (status, host) = (server?.status, server?.details?.host)
    let seen = self.leader?.members.first { $0.member.id == member.id }
    let stages = status?.health.map { [$0.sync, $0.commit, $0.apply] } ?? []
    return [
      "id": member.id.description, "address": member.address, "zone": member.zone,
      "voter": peer.isVoter, "witness": member.role == .witness,
      "state": status.map { "\($0.state)".lowercased() }, "silent": silence != nil,
      "ready": status?.readiness.passes, "drained": host?.isDraining,
      "note": status?.readiness.passes == false ? status?.readiness.description : seen?.trouble,
      "age": self.servers[member.id].map { (self.now - $0.time).json },
      "lag": seen?.lag, "applied": status?.applied?.rawValue, "build": status?.build,
      "replicas": host?.replicaCount, "leads": host?.leaderCount,
      "data_bytes": status?.health?.dataBytes, "free_bytes": status?.health?.freeBytes,
      "percentiles": stages.map { $0.percentile99?.json },
    ]
  }

  /// Each stage has the mean of all batches, and that of the slowest server.
  private func row(_ sample: Sample) -> JSONFields {
    func sum(_ values: [Double]) -> Double? { values.isEmpty ? nil : values.reduce(0, +) }
    let stages = (0..<3).map { stage -> [JSONNumber?] in
      let busy = sample.flows.compactMap { $0.stages.dropFirst(stage).first }.filter {
        $0.count > 0
      }
      let count = busy.reduce(0) { $0 + Double($1.count) }
      let slowest = busy.map { $0.seconds / Double($0.count) }.max()
      return [sum(busy.map { $0.seconds / count })?.json, slowest?.json]
    }
    let rates = [sample.flows.compactMap(\.writes), sample.flows.compactMap(\.failures)]
    return [
      "age": (self.now - sample.time).json, "leader": sample.leader?.description,
      "rate": rates.map { sum($0)?.json }, "sync": stages[0], "commit": stages[1],
      "apply": stages[2],
    ]
  }

  /// The failing effects; `nil` if no server has an application.
  private func effects(at time: Timestamp) -> JSONFields? {
    let lists = self.responding.compactMap { $0.details?.effects }
    guard !lists.isEmpty else { return nil }
    var seen: Set<String> = []
    let failing = lists.flatMap(\.effects).filter { $0.failureCount > 0 || $0.isGivenUp == true }
      .sorted { ($1.failureCount, $0.id) < ($0.failureCount, $1.id) }
      .filter { seen.insert($0.id).inserted }
    let rows = failing.prefix(Self.effectsMax).map { effect -> JSONFields in
      let wait = effect.nextAttempt.map { Double($0.nanoseconds) - Double(time.nanoseconds) }
      return [
        "id": effect.id, "content": effect.content, "failures": effect.failureCount,
        "failure": effect.lastFailure, "running": effect.isRunning,
        "wait": wait.map { ($0 / 1e9).json }, "queue": effect.queue, "limit": effect.attemptsMax,
        "ended": effect.isGivenUp == true,
      ]
    }
    var names: Set<String> = []
    let queues = lists.flatMap { $0.queues ?? [] }.filter { $0.count > 0 }.sorted {
      ($1.count, $0.name) < ($0.count, $1.name)
    }
    .filter { names.insert($0.name).inserted }.prefix(20).map { queue -> JSONFields in
      [
        "name": queue.name, "count": queue.count, "running": queue.runningCount,
        "failing": queue.failingCount,
      ]
    }
    // Hosts have different groups, so the number is known only if every list is complete.
    let count = max(failing.count, lists.map(\.failingCount).max() ?? 0)
    let isExact = !self.isHost || lists.allSatisfy { $0.failingCount <= $0.effects.count }
    return ["count": count, "exact": isExact, "rows": rows, "queues": queues]
  }

  /// The next timers.
  private func timers(at time: Timestamp) -> [JSONFields] {
    var seen: Set<String> = []
    let timers = self.responding.flatMap { $0.details?.timers?.timers ?? [] }.sorted {
      ($0.due, $0.id) < ($1.due, $1.id)
    }
    return timers.filter { seen.insert($0.id).inserted }.prefix(Self.timersMax).map { timer in
      [
        "name": timer.name ?? timer.id, "command": timer.command,
        "wait": ((Double(timer.due.nanoseconds) - Double(time.nanoseconds)) / 1e9).json,
        "interval": timer.interval.map { (Double($0) / 1e9).json },
      ]
    }
  }

  /// `nil` if no server is of a release that reports backups.
  private func backup(at time: Timestamp) -> JSONFields? {
    let reports = self.servers.values.compactMap(\.status.health)
    guard !reports.isEmpty else { return nil }
    let last = reports.compactMap(\.lastBackup).max()
    return [
      "time": last, "age": last.map { (Double(time.nanoseconds) / 1e9 - Double($0)).json },
      "interval": reports.compactMap(\.backupInterval).min(),
      "archive_age": reports.compactMap(\.archiveAge).max(),
    ]
  }
}
