import RaftCommandLine

/// The figures of an old process after one round.
struct Sample: Sendable {
  /// What it holds.
  let levels: [Resource: Double]
  /// The CPU time that it used for the round, and in the pause after it.
  let processorTime: Duration
}

/// All that was measured of one old process, and the verdict on it.
struct TrialRecord: Sendable {
  let kind: ClusterKind
  let elder: Elder
  /// One for each round.
  var samples: [Sample] = []
  /// The effects that have succeeded in the process.
  var effectCount = 0
  var comparison = CostComparison()

  /// The cluster and the role.
  var name: String { "\(self.kind.rawValue) \(self.elder)" }

  /// The writes that had a commit of their own.
  var commitCount: Int { self.samples.count * self.kind.mix.commits }

  /// The level of a resource after each round.
  func series(of resource: Resource) -> [Double] { self.samples.compactMap { $0.levels[resource] } }

  /// The microseconds of CPU for each call, in each round.
  var costs: [Double] {
    self.samples.map { $0.processorTime / .microseconds(self.kind.mix.callCount) }
  }

  /// The microseconds of CPU for each call in the first and in the last tenth of the rounds.
  var costsAtEnds: (first: Double, last: Double)? {
    let tenths = self.costs.parts(10)
    guard let first = tenths[0].mean, let last = tenths[9].mean else { return nil }
    return (first, last)
  }

  /// One sentence for each figure that has risen too much, or was not measured.
  var findings: [String] {
    (Resource.allCases.map(self.finding) + [self.costFinding]).compactMap { finding in
      finding.map { "\(self.name): \($0)" }
    }
  }

  private func finding(about resource: Resource) -> String? {
    guard let trend = Trend(of: self.series(of: resource)) else {
      return "too few measurements of \(resource.rawValue)"
    }
    let allowance = resource.allowance(at: trend.level)
    guard trend.rise > allowance else { return nil }
    return "\(resource.rawValue) rose by \(resource.text(of: trend.rise)), "
      + "and may rise by \(resource.text(of: allowance))"
  }

  private var costFinding: String? {
    guard let ratio = self.comparison.ratio else { return "it was not compared with a young one" }
    guard ratio > CostComparison.ratioMax else { return nil }
    return "a call costs \(ratio.rounded(to: 2)) times the CPU that it costs a young process, "
      + "and may cost \(CostComparison.ratioMax) times"
  }

  /// One line about the latest round.
  func progress(of rounds: Int) -> String {
    let levels = [Resource.heap, .stack, .descriptors, .files].compactMap { resource in
      self.samples.last?.levels[resource].map { "\(resource.rawValue) \(resource.text(of: $0))" }
    }
    return "\(self.name): round \(self.samples.count) of \(rounds), "
      + levels.joined(separator: ", ")
  }
}
