/// How much more CPU an old process needs than a young one for the same calls.
///
/// The CPU time of a call depends on what else the computer does, since programs share cores and
/// caches. The last rounds of a run can thus cost far more or less than its first ones, whatever age has
/// done. So the first rounds are repeated at the end: a new cluster performs them while the old one goes
/// on. Both rounds of a pair meet the same load. A few percent of difference can remain without any
/// ageing, since the two clusters may divide the same work differently among their processes.
struct CostComparison: Equatable, Sendable {
  /// The most that the old process may cost, as a multiple of the young one.
  static let ratioMax = 1.1

  private var ratios: [Double] = []

  /// Adds the CPU times of two rounds that ran at the same time.
  mutating func add(old: Duration, young: Duration) { self.ratios.append(old / young) }

  /// The median of the pairs, since a backup falls into a round of only one side; `nil` without pairs.
  var ratio: Double? { self.ratios.median }
}
