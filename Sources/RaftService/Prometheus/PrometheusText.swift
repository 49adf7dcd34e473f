import Raft

/// Metrics in the text format of Prometheus, version 0.0.4.
package struct PrometheusText {
  /// The media type of ``text``.
  package static let contentType = "text/plain; version=0.0.4; charset=utf-8"

  /// The lines so far.
  package private(set) var text = ""

  /// Creates an empty text.
  package init() {}

  /// Whether a request with this `Accept` header comes from a scraper.
  ///
  /// `text/plain` alone does not count: common HTTP clients list it beside JSON.
  package static func isWanted(by accept: String) -> Bool {
    accept.lowercased().filter { $0 != " " }.split(separator: ",").contains {
      $0.hasPrefix("application/openmetrics-text") || $0.hasPrefix("text/plain;version=")
    }
  }

  /// Adds a counter.
  package mutating func counter(_ name: String, _ value: some BinaryInteger, _ help: String) {
    self.family(name, "counter", help, [("", value)])
  }

  /// Adds a gauge, if it has a value.
  package mutating func gauge(_ name: String, _ value: (some BinaryInteger)?, _ help: String) {
    if let value { self.family(name, "gauge", help, [("", value)]) }
  }

  /// Adds the gauge that every running server has, by which alerts know that it is up.
  mutating func addReadiness(_ isReady: Bool) {
    self.gauge("raft_ready", isReady ? 1 : 0, "Whether the server passes its readiness probe.")
  }

  /// Adds a histogram; each count is without those before it, and the last one has no bound.
  mutating func histogram(
    _ name: String, _ help: String, bounds: [String], counts: some Sequence<Int>, sum: String
  ) {
    var total = 0
    let buckets = zip(bounds + ["+Inf"], counts).map { bound, count in
      total += count
      return ("_bucket{le=\"\(bound)\"}", total)
    }
    self.family(name, "histogram", help, buckets)
    self.text += "\(name)_sum \(sum)\n\(name)_count \(total)\n"
  }

  /// Adds a metric, if it has samples; a sample's suffix follows the name, and includes its labels.
  mutating func family<Value: Numeric>(
    _ name: String, _ type: String, _ help: String, _ samples: [(suffix: String, value: Value)]
  ) {
    guard !samples.isEmpty else { return }
    self.text += "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n"
    for (suffix, value) in samples { self.text += "\(name)\(suffix) \(value)\n" }
  }
}

extension Measure.Counter {
  var help: String {
    switch self {
    case .elections: "Campaigns that this node began."
    case .voteRequests: "Vote requests and pre-votes sent."
    case .heartbeats: "Heartbeats sent."
    case .appends: "Requests with entries sent."
    case .snapshotsSent: "Snapshots sent to peers."
    case .snapshotsBuilt: "Snapshots built."
    case .snapshotsInstalled: "Snapshots received and installed."
    case .refusals: "Batches of writes rejected for another reason than overload."
    case .stateDivergences: "Replicas found with a state that differs from that of others."
    }
  }
}

extension Measure.Gauge {
  var help: String {
    switch self {
    case .term: "The current term."
    case .serverState: "The raw value of the node's ServerState."
    case .lastLogIndex: "The index of the last entry in the log."
    case .flushedIndex: "The last index that is durable on this node."
    case .committedIndex: "The last index known to be committed."
    case .appliedIndex: "The last index applied to the state machine."
    case .snapshotIndex: "The last index in a snapshot."
    case .purgedIndex: "The last index purged from the log."
    }
  }
}

extension Measure.Histogram {
  var help: String {
    switch self {
    case .writeBatch: "Commands proposed at once."
    case .appendBatch: "Entries given to the log store at once."
    case .replicationBatch: "Entries in one request to a peer."
    case .applyBatch: "Entries applied at once."
    case .turnEvents: "Events handled in one turn of the core."
    }
  }
}
