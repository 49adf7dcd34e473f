import Raft

extension CallMonitor {
  /// The metrics of each operation, query and kind of effect, in the text format of Prometheus.
  ///
  /// There is no label for the group, because a host may have very many.
  var prometheusText: String {
    let rows: [(labels: String, figures: CallFigures)] =
      self.figures(of: .sinceStart, groupsMax: 0).names
      .map { (labels: $0.name.labels, figures: $0.figures) }.sorted { $0.labels < $1.labels }
    var running: [String: Double] = [:]
    // Keep the first running call of each name, which is the longest.
    for call in self.slowCalls where call.end == nil && running[call.name.labels] == nil {
      running[call.name.labels] = call.duration / .seconds(1)
    }
    var page = PrometheusText()
    page.family(
      "raft_calls_total", "counter",
      "Operations, queries and attempts of effects that have ended; each counts at one server.",
      rows.map { ($0.labels, $0.figures.count) })
    page.family(
      "raft_call_errors_total", "counter", "Those of them that have thrown or failed.",
      rows.map { ($0.labels, $0.figures.errorCount) })
    page.family(
      "raft_slow_calls_total", "counter", "Those of them that have reached slowCallThreshold.",
      rows.map { ($0.labels, $0.figures.slowCount) })
    page.family(
      "raft_call_seconds_total", "counter", "The time for which they ran.",
      rows.map { ($0.labels, Double($0.figures.nanoseconds) / 1e9) })
    page.family(
      "raft_call_running_seconds", "gauge", "How long a slow call has been running on this server.",
      running.sorted(by: <).map { ($0.key, $0.value) })
    return page.text
  }
}

extension CallName {
  /// The Prometheus labels for this name, with backslashes, quotes and newlines escaped.
  fileprivate var labels: String {
    var name: String = ""
    for scalar in self.text.unicodeScalars {
      switch scalar {
      case "\\", "\"": name += "\\\(scalar)"
      case "\n": name += "\\n"
      default: name.unicodeScalars.append(scalar)
      }
    }
    return "{kind=\"\(self.kind)\",name=\"\(name)\"}"
  }
}
