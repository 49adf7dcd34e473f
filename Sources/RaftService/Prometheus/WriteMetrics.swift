import Raft

extension WriteMonitor {
  /// The histograms of the stages and the counters of writes, in the text format of Prometheus.
  func prometheusText(at now: Instant) -> String {
    var page = PrometheusText()
    let helps = [
      "From giving a batch to the log store until it is durable.",
      "From appending a batch as the leader until it is committed.",
      "From the commit of a batch until it is applied.",
      "Running a batch of SQL commands as the leader.",
    ]
    let bounds = Histogram.bounds.map { "\(Double($0) / 1e6)" }
    for (stage, help) in zip(Stage.allCases, helps) {
      let total = self.times(of: stage, at: now).total
      page.histogram(
        "raft_\(stage)_seconds", help,
        bounds: bounds, counts: total.buckets, sum: "\(total.seconds)")
    }
    page.counter("raft_writes_committed_total", self.writeCount, "Commands committed as a leader.")
    let failures = self.failureCounts
    page.family(
      "raft_writes_failed_total", "counter", "Valid writes that have failed at this server.",
      Reason.allCases.map { ("{reason=\"\($0.rawValue)\"}", failures[$0] ?? 0) })
    return page.text
  }
}

extension ServerHealth {
  /// A sample for each kind of problem that is present, and the use of the disk.
  var prometheusText: String {
    var page = PrometheusText()
    let samples = Set(self.problems.map(\.kind)).sorted().map { kind in
      ("{kind=\"\(kind)\"}", self.problems.count { $0.kind == kind })
    }
    page.family("raft_server_problem", "gauge", "The problems that the status lists.", samples)
    page.gauge("raft_data_bytes", self.dataBytes, "The size of the data directory.")
    page.gauge("raft_disk_free_bytes", self.freeBytes, "The free space on its disk.")
    return page.text
  }
}
