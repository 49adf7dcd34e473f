import Raft
import RaftHTTPTransport

/// The state of a node in its cluster, as gauges in the text format of Prometheus; an alert is a
/// comparison of one of them with a number.
struct StandingGauges {
  let standing: NodeStanding
  /// How long the node has had its present state, such as that of the leader.
  let stateAge: Duration

  private var metrics: Metrics { self.standing.metrics }
  private var now: Timestamp { self.standing.now }

  /// All values, one a line; values that this server cannot know are left out.
  var text: String {
    var text = self.gauge("raft_leader_known", self.standing.hasLeaderContact ? 1 : 0)
    if self.standing.hasLeaderContact || self.metrics.lastLogID == nil {
      text += self.gauge(
        "raft_log_lag",
        Self.count(self.metrics.clusterCommitted) - Self.count(self.metrics.committed?.index))
    }
    text += self.gauge("raft_disk_stalled_milliseconds", self.disk.stalled)
    text += self.gauge("raft_disk_short", self.disk.isShort ? 1 : 0)
    text += self.gauge("raft_machine_version", self.metrics.machineVersion)
    text += self.gauge("raft_apply_paused", self.metrics.pause == nil ? 0 : 1)
    guard self.metrics.state == .leader else { return text }
    text += self.gauge("raft_quorum_contact", self.metrics.hasQuorumContact ? 1 : 0)
    if let time = self.metrics.quorumAcknowledgedAt {
      text += self.gauge("raft_quorum_acknowledged_age_milliseconds", self.age(time))
    }
    text += self.gauge("raft_states_diverging", self.metrics.divergences.count)
    text += self.gauges("raft_peer_lag") { peer in
      self.metrics.lastLogID.flatMap { peer.knownLag(behind: $0.index) }
    }
    text += self.gauges("raft_peer_acknowledged_age_milliseconds") { peer in
      // A peer that was down before the election has been silent at least since then.
      peer.acknowledgedAt.map(self.age) ?? Int(self.stateAge / .milliseconds(1))
    }
    text += self.gauges("raft_peer_trouble") { $0.trouble == nil ? 0 : 1 }
    text += self.gauges("raft_peer_replaced") { $0.replacedBy == nil ? 0 : 1 }
    text += self.gauges("raft_peer_machine_version") { peer in
      self.metrics.replication.first { $0.id == peer.id }?.machineVersion
    }
    text += self.gauge("raft_clocks_skewed", self.metrics.clockSkews.count)
    if !self.metrics.clockSkews.isEmpty { text += "# TYPE raft_clock_skew_seconds gauge\n" }
    for skew in self.metrics.clockSkews {
      text += "raft_clock_skew_seconds{node=\"\(skew.node)\"} \(skew.offset.components.seconds)\n"
    }
    return text
  }

  /// How long the disk has stalled, and whether it is nearly full.
  private var disk: (stalled: Int, isShort: Bool) {
    switch self.metrics.storageTrouble {
    case .stalled(let since): (self.age(since), false)
    case .short: (0, true)
    default: (0, false)
    }
  }

  /// The number of entries up to this index.
  private static func count(_ index: LogIndex?) -> Int {
    index.map { Int($0.rawValue) + 1 } ?? 0
  }

  private func age(_ time: Timestamp) -> Int {
    Int((max(self.now, time).nanoseconds - time.nanoseconds) / 1_000_000)
  }

  private func gauge(_ name: String, _ value: Int) -> String {
    "# TYPE \(name) gauge\n\(name) \(value)\n"
  }

  /// A gauge with one value for each peer that has one.
  private func gauges(_ name: String, _ value: (MetricsReport.Peer) -> Int?) -> String {
    let peers = MetricsReport(self.metrics, at: self.now).peers ?? []
    let lines = peers.compactMap { peer in
      value(peer).map { "\(name){peer=\"\(peer.id)\"} \($0)\n" }
    }
    return lines.isEmpty ? "" : "# TYPE \(name) gauge\n" + lines.joined()
  }
}

extension RaftServer {
  /// The server's counters and gauges in the text format of Prometheus, version 0.0.4.
  public var prometheusText: String {
    get async {
      let standing = await self.node.standing
      return self.measures.text
        + StandingGauges(standing: standing, stateAge: self.measures.stateAge).text
    }
  }
}
