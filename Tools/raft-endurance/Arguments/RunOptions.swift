import RaftCommandLine

/// The options of `raft-endurance run`.
struct RunOptions: Equatable, Sendable {
  /// The rounds of an hour, which hold a million separate commits.
  static let roundsPerHour = 2000
  /// The fewest rounds whose first third fills all caches, and has each kind of disruption.
  static let roundsMin = 60

  /// The time over which the rounds are spread; a slow computer takes longer.
  let duration: Duration
  let rounds: Int
  let kinds: [ClusterKind]
  /// Where the run makes its own directory; `nil` for the directory of temporary files.
  let directory: String?
  /// The file for the charts.
  let plot: String?
  /// The file for all measurements.
  let samples: String?
  /// The first of the consecutive ports that the servers use; `nil` for any free ones.
  let firstPort: UInt16?

  /// The rounds at the end in which an old cluster and a young one are both measured.
  ///
  /// The CPU time of a round varies by a tenth, so the median of 40 pairs is uncertain by a third of the
  /// allowed difference. A longer run can afford more pairs.
  var comparedRounds: Int { min(max(self.rounds / 10, 40), 200) }

  init(_ arguments: Arguments) throws(UsageError) {
    let minutes = try arguments.number("minutes", in: 2...10_000) ?? 60
    self.duration = .seconds(60 * minutes)
    self.rounds =
      try arguments.magnitude("rounds", in: Self.roundsMin...1_000_000)
      ?? minutes * Self.roundsPerHour / 60
    self.kinds = try Self.kinds(in: arguments)
    self.directory = arguments.value("directory")
    self.plot = arguments.value("plot")
    self.samples = arguments.value("samples")
    self.firstPort = try arguments.number("first-port", in: 1024...65_000)
  }

  private static func kinds(in arguments: Arguments) throws(UsageError) -> [ClusterKind] {
    guard let list = arguments.value("only") else { return ClusterKind.allCases }
    var chosen: Set<ClusterKind> = []
    for word in list.split(separator: ",", omittingEmptySubsequences: false) {
      chosen.insert(try arguments.choice(String(word), for: "only"))
    }
    return ClusterKind.allCases.filter(chosen.contains)
  }
}
