import RaftCommandLine

/// The measurements of a run as text, as charts and as a table for other programs.
struct EnduranceReport {
  /// The most points of a curve; each is the mean of its rounds.
  private static let pointsMax = 100

  let records: [TrialRecord]

  /// Why the run fails; empty if it passes.
  var findings: [String] { self.records.flatMap(\.findings) }

  /// A section for each old process.
  var text: String { self.records.map { "\n" + Self.section(of: $0) }.joined() + "\n" }

  private static func section(of record: TrialRecord) -> String {
    var text = """
      \(record.name): it outlived \(record.commitCount) separate commits, \
      and performed \(record.effectCount) effects with queues

      """
    var rows = [["", "level", "rise", "allowed"]]
    for resource in Resource.allCases {
      guard let trend = Trend(of: record.series(of: resource)) else { continue }
      let amounts = [trend.level, trend.rise, resource.allowance(at: trend.level)]
      rows.append(["  \(resource.rawValue)"] + amounts.map(resource.text))
    }
    if rows.count > 1 { text += TextTable.aligned(rows, left: 1) }
    if let (first, last) = record.costsAtEnds {
      text += "  CPU for each call: \(first.rounded(to: 0)) us in the first tenth, "
      text += "\(last.rounded(to: 0)) us in the last: \((last / first).rounded(to: 2)) times\n"
    }
    if let ratio = record.comparison.ratio {
      text += "  CPU beside a young process with the same calls: \(ratio.rounded(to: 2)) times, "
      text += "allowed \(CostComparison.ratioMax)\n"
    }
    return text
  }

  /// For each role, a chart for each resource and one for the CPU, with a curve for each cluster.
  var charts: [Chart] { Elder.allCases.flatMap(self.charts) }

  private func charts(of elder: Elder) -> [Chart] {
    let resources = Resource.allCases.map { resource in
      self.chart(resource.rawValue, of: elder, unit: resource.unit.name) { record in
        record.series(of: resource).map { $0 / resource.unit.size }
      }
    }
    return resources + [self.chart("CPU for each call", of: elder, unit: " us") { $0.costs }]
  }

  private func chart(
    _ title: String, of elder: Elder, unit: String, _ series: (TrialRecord) -> [Double]
  ) -> Chart {
    let rounds = self.records.map(\.samples.count).max() ?? 0
    let marks = Chart.marks(through: Double(rounds))
    let curves = self.records.filter { $0.elder == elder }.map { record in
      let values = series(record)
      let points = values.parts(min(values.count, Self.pointsMax)).compactMap(\.mean)
      let labelsPerPoint = Double(values.count) / Double(max(1, points.count)) / marks[1]
      return Chart.Curve(
        name: record.kind.rawValue, values: points,
        indices: points.indices.map { Double($0 + 1) * labelsPerPoint })
    }
    return Chart(
      title: "The old \(elder): \(title)", axis: "rounds", labels: marks.map(Chart.label),
      curves: curves, unit: unit, isLinear: true)
  }

  /// A line for each round of each old process, with amounts in bytes or as counts.
  var csv: String {
    var lines = [["process", "round"] + Resource.allCases.map(\.rawValue) + ["cpu microseconds"]]
    for record in self.records {
      for (index, sample) in record.samples.enumerated() {
        let amounts =
          Resource.allCases.map { sample.levels[$0] ?? 0 }
          + [sample.processorTime / .microseconds(1)]
        lines.append([record.name, "\(index + 1)"] + amounts.map { $0.rounded(to: 0) })
      }
    }
    return lines.map { $0.joined(separator: ",") + "\n" }.joined()
  }
}
