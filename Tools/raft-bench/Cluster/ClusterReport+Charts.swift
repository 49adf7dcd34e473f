import RaftCommandLine

extension ClusterReport {
  /// Latency by throughput; with several round trips, latency and throughput by distance.
  var charts: [Chart] {
    guard self.options.roundTrips.count > 1 else { return [self.latencyByThroughput] }
    let (fewest, most) = (self.options.clients.min() ?? 0, self.options.clients.max() ?? 0)
    let labels = self.options.roundTrips.map { "\($0)" }
    let axis = self.withVersions("round trip between the servers, ms")
    let latencies = self.percentiles { rows, name in
      Chart.Curve(values: rows.filter { $0.clients == fewest }.compactMap { $0.inRoundTrips(name) })
    }
    let rates = self.systems.enumerated().map { color, system in
      Chart.Curve(
        name: self.title(of: system),
        values: self.rows.filter { $0.system == system && $0.clients == most }
          .map { $0.median("operationsPerSecond") },
        color: color)
    }
    return [
      Chart(
        title: "Latency in round trips, with \(fewest) clients", axis: axis, labels: labels,
        curves: latencies, unit: "", isLinear: true),
      Chart(
        title: "Requests a second, with \(most) clients and \(self.options.valueBytes)-byte values",
        axis: axis, labels: labels, curves: rates, unit: "", isLinear: true),
    ]
  }

  /// With the number of clients at each point.
  private var latencyByThroughput: Chart {
    let marks = Chart.marks(through: self.rows.map { $0.median("operationsPerSecond") }.max() ?? 0)
    let curves = self.percentiles { rows, name in
      Chart.Curve(
        values: rows.map { $0.median(name) },
        indices: rows.map { $0.median("operationsPerSecond") / marks[1] },
        notes: rows.map { "\($0.clients)" })
    }
    return Chart(
      title: "Latency of a request, by throughput (at each point: clients)",
      axis: self.withVersions("requests a second"), labels: marks.map(Chart.label), curves: curves,
      bottom: 100)
  }

  /// Two curves in one color for each system, made from its rows and the name of a latency.
  private func percentiles(_ make: ([Row], String) -> Chart.Curve) -> [Chart.Curve] {
    self.systems.enumerated().flatMap { color, system in
      ["p50", "p99"].map { percentile in
        var curve = make(self.rows.filter { $0.system == system }, "\(percentile)Microseconds")
        curve.name = "\(self.title(of: system)), \(percentile)"
        (curve.color, curve.isDashed) = (color, percentile == "p99")
        return curve
      }
    }
  }

  private func withVersions(_ text: String) -> String {
    self.versions.isEmpty ? text : "\(text) (\(self.versionsText))"
  }
}
