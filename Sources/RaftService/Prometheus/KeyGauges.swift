import RaftCluster

extension KeyService {
  /// The gauges of idempotency keys, in the text format of Prometheus.
  var prometheusText: String {
    var page = PrometheusText()
    let (count, percent) = self.usage
    page.gauge("raft_idempotency_keys", count, "Idempotency keys on this server, in all groups.")
    page.gauge("raft_idempotency_keys_max", self.keysMax, "The limit of keys of each group.")
    page.gauge(
      "raft_idempotency_keys_used_percent", percent,
      "How much of the limit in force the fullest group uses.")
    return page.text
  }
}
