import Raft
import RaftCluster
import RaftHTTPTransport
import RaftSockets
import RaftTCPTransport

/// The state of a node in its cluster, as gauges in the text format of Prometheus; an alert is a
/// comparison of one of them with a number.
struct NodeStateGauges {
  let standing: NodeStanding
  /// How long the node has had its present state, such as that of the leader.
  let stateAge: Duration
  let isReady: Bool
  var failuresTolerated: Int?
  var problems: [ReplicaProblem] = []
  var logLeadSeconds: Int?
  /// The fault of the disk that holds a host's groups, if any.
  var hostFault: StorageTrouble?

  private var metrics: Metrics { self.standing.metrics }
  private var now: Timestamp { self.standing.now }

  /// All values, one a line; values that this server cannot know are left out.
  var text: String {
    var page = PrometheusText()
    page.addReadiness(self.isReady)
    page.gauge(
      "raft_problem", counting: self.problems.map(\.kind), "Whether the replica has this problem.")
    page.gauge(
      "raft_leader_known", self.standing.hasLeaderContact ? 1 : 0,
      "Whether the node has contact with a leader.")
    if self.standing.hasLeaderContact || self.metrics.lastLogID == nil {
      page.gauge(
        "raft_log_lag",
        Self.count(self.metrics.clusterCommitted) - Self.count(self.metrics.committed?.index),
        "Committed entries that this node lacks.")
    }
    page.gauge(
      "raft_disk_stalled_milliseconds", self.disk.stalled, "How long the log's disk has stalled.")
    page.gauge("raft_disk_short", self.disk.isShort ? 1 : 0, "Whether the disk is nearly full.")
    page.gauge(
      "raft_machine_version", self.metrics.machineVersion, "The state machine's version in force.")
    page.gauge(
      "raft_apply_paused", self.metrics.problems[.paused] == nil ? 0 : 1,
      "Whether applying has paused.")
    page.gauge(
      "raft_failures_tolerated", self.failuresTolerated,
      "How many more voters may fail before a group that this server leads stops.")
    if self.metrics.state == .leader { self.addLeadership(to: &page) }
    return page.text
  }

  private func addLeadership(to page: inout PrometheusText) {
    page.gauge(
      "raft_quorum_contact", self.metrics.hasQuorumContact ? 1 : 0,
      "Whether the leader has contact with a quorum.")
    page.gauge(
      "raft_quorum_acknowledged_age_milliseconds", self.metrics.quorumAcknowledgedAt.map(self.age),
      "The age of the last message that a quorum acknowledged.")
    page.gauge(
      "raft_states_diverging", self.metrics.divergences.count, "Replicas whose state differs.")
    let peers = MetricsReport(self.metrics, at: self.now).peers ?? []
    func gauges(_ name: String, _ help: String, _ value: (MetricsReport.Peer) -> Int?) {
      let samples = peers.compactMap { peer in value(peer).map { ("{peer=\"\(peer.id)\"}", $0) } }
      page.family(name, "gauge", help, samples)
    }
    gauges("raft_peer_lag", "Entries that the peer lacks.") { peer in
      self.metrics.lastLogID.flatMap { peer.knownLag(behind: $0.index) }
    }
    gauges(
      "raft_peer_acknowledged_age_milliseconds",
      "The age of the last message that the peer acknowledged."
    ) { peer in
      // A peer that was down before the election has been silent at least since then.
      peer.acknowledgedAt.map(self.age) ?? Int(self.stateAge / .milliseconds(1))
    }
    gauges("raft_peer_trouble", "Whether replication fails.") { $0.trouble == nil ? 0 : 1 }
    gauges("raft_peer_replaced", "Whether the peer lost its data.") { $0.replacedBy == nil ? 0 : 1 }
    gauges("raft_peer_machine_version", "The newest version that the peer supports.") { peer in
      self.metrics.replication.first { $0.id == peer.id }?.machineVersion
    }
    page.gauge(
      "raft_log_time_ahead_seconds", self.logLeadSeconds ?? 0,
      "How far the log is ahead of the clocks.")
    let skews = self.metrics.clockSkews
    page.gauge("raft_clocks_skewed", skews.count, "Members whose clock is off.")
    page.family(
      "raft_clock_skew_seconds", "gauge", "How far the member's clock is off.",
      skews.map { ("{node=\"\($0.node)\"}", $0.offset.components.seconds) })
  }

  /// How long the disk has stalled, and whether it is nearly full.
  private var disk: (stalled: Int, isShort: Bool) {
    [self.metrics.storageTrouble, self.hostFault].reduce(into: (0, false)) { disk, fault in
      if case .stalled(let since) = fault { disk.0 = max(disk.0, self.age(since)) }
      if case .short = fault { disk.1 = true }
    }
  }

  /// The number of entries up to this index.
  private static func count(_ index: LogIndex?) -> Int {
    index.map { Int($0.rawValue) + 1 } ?? 0
  }

  private func age(_ time: Timestamp) -> Int {
    Int((max(self.now, time).nanoseconds - time.nanoseconds) / 1_000_000)
  }
}

extension PrometheusText {
  /// Adds a gauge with a sample for each kind of problem.
  mutating func gauge(_ name: String, counting problems: [ReplicaProblem.Kind], _ help: String) {
    let samples = ReplicaProblem.Kind.allCases.map { kind in
      ("{kind=\"\(kind.rawValue)\"}", problems.count { $0 == kind })
    }
    self.family(name, "gauge", help, samples)
  }
}

extension RaftServer {
  /// The server's counters and gauges in the text format of Prometheus, version 0.0.4.
  @concurrent public var prometheusText: String {
    get async { await self.prometheusText(groups: self.host?.problems ?? []) }
  }

  /// Returns the server's metrics, including the given problems of a host's groups.
  func prometheusText(groups: [ServerHealth.Problem]) async -> String {
    // The groups of a host are not measured one by one.
    let measures: MetricsCollector? =
      if case .standalone(let lifecycle) = self.role { lifecycle.measures } else { nil }
    let readiness = await self.readiness
    let gauges = await NodeStateGauges(
      standing: self.node.standing, stateAge: measures?.stateAge ?? .zero,
      isReady: readiness.passes, failuresTolerated: self.failuresTolerated,
      problems: self.node.problems, logLeadSeconds: self.node.logLeadSeconds,
      hostFault: self.host?.storageFault)
    let parts: [String?] = [
      measures?.text, gauges.text, self.shared.monitor.prometheusText(at: self.node.clock.now()),
      await self.health(readiness: readiness, groups: groups).prometheusText,
      self.shared.calls.prometheusText, self.shared.repairs.prometheusText,
      self.forwarding.keys?.prometheusText,
      [self.forwarding.application].compactMap(\.self).prometheusText,
      self.backups?.prometheusText(at: self.node.clock.timestamp()),
      self.options.transport.security?.prometheusText,
    ]
    return parts.compactMap(\.self).joined()
  }
}
