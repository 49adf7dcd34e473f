import RaftCluster

extension [ApplicationService] {
  /// The sums of their timers and side effects, in the text format of Prometheus.
  var prometheusText: String {
    guard !self.isEmpty else { return "" }
    let counts = self.map(\.counts)
    var page = PrometheusText()
    page.gauge("raft_timers_pending", counts.reduce(0) { $0 + $1.timers }, "Timers that are set.")
    page.gauge(
      "raft_timers_failing", counts.reduce(0) { $0 + $1.failingTimers },
      "Timers that have failed, and are retried.")
    page.gauge(
      "raft_effects_pending", counts.reduce(0) { $0 + $1.effects },
      "Side effects that are not performed yet.")
    page.gauge(
      "raft_effects_failing", counts.reduce(0) { $0 + $1.failing },
      "Pending side effects that have failed.")
    page.gauge(
      "raft_effects_held", self.count { $0.holds != nil },
      "Replicas whose side effects are paused, or held since a restore.")
    return page.text
  }
}
