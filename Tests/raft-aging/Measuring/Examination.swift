import RaftCommandLine

/// Finds out whether an activity makes the process grow.
///
/// The examination does N rounds, which fill the caches, and reads the counts. It goes on to 10 N
/// rounds, and reads them again. A count that has grown beyond its limit is a suspect: it may be a
/// leak, but also a pool that has started one more thread because the computer was busy. So the
/// examination then goes on to 30 N rounds and to 100 N, for as long as the suspect exceeds its limit
/// anew. A leak does that each time, and a count that only varies between bounds does not.
struct Examination {
  private let activity: Activity
  /// N, the number of rounds before the first reading.
  private let unit: Int
  /// Brings the cluster into the same state before each reading.
  private let rest: () async throws -> Void

  /// - Parameter scale: Multiplies the activity's rounds, so that slower growth exceeds the limits.
  init(of activity: Activity, scale: Int, rest: @escaping () async throws -> Void) {
    self.activity = activity
    self.unit = activity.rounds * scale
    self.rest = rest
  }

  /// Prints each comparison, and returns the counts that keep growing.
  func run() async throws -> [Growth] {
    let round = try await self.activity.begin()
    var young = try await self.age(from: 0, through: self.unit, by: round)
    var suspects: [Growth.Quantity] = Growth.Quantity.allCases
    var findings: [Growth] = []
    for multiple in [10, 30, 100] where !suspects.isEmpty {
      let old = try await self.age(from: young.rounds, through: multiple * self.unit, by: round)
      findings = self.compare(young, old).filter {
        $0.isExcessive && suspects.contains($0.quantity)
      }
      suspects = findings.map(\.quantity)
      young = old
    }
    return findings
  }

  /// Does further rounds, of which the last N give the work, and reads the counts.
  private func age(from done: Int, through last: Int, by round: Activity.Round) async throws
    -> Reading
  {
    Census.resetDeepestStack()
    let unmeasured = last - self.unit
    for number in stride(from: done + 1, through: unmeasured, by: 1) { try await round(number) }
    let before = Census().allocations
    for number in unmeasured + 1...last { try await round(number) }
    let allocations = Census().allocations - before
    try await self.rest()
    return Reading(rounds: last, census: Census(), allocationsPerRound: allocations / self.unit)
  }

  private func compare(_ young: Reading, _ old: Reading) -> [Growth] {
    let all = Growth.Quantity.allCases.map { Growth(of: $0, from: young, to: old) }
    let figures = all.map(\.description).joined(separator: ", ")
    Output.write("\(self.activity.name), rounds \(young.rounds) to \(old.rounds): \(figures)\n")
    return all
  }
}
