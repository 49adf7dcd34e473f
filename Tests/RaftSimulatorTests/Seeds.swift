import Testing

@testable import RaftSimulator

/// Searches seeds from 1 for an event, since any change of timing gives each seed another run.
enum Seeds {
  /// A count of a run's coverage.
  typealias Count = WritableKeyPath<Coverage, Int>

  /// What the first seed with the event gives; without one within the bound, the test fails.
  ///
  /// - Parameters:
  ///   - bound: The number of runs. Choose many times as many as the event usually takes.
  ///   - isEligible: Selects seeds, for what the simulator derives from the seed's number.
  static func first<Found>(
    with event: @autoclosure () -> String, within bound: Int = 200,
    where isEligible: (UInt64) -> Bool = { _ in true },
    sourceLocation: SourceLocation = #_sourceLocation, _ run: (UInt64) throws -> Found?
  ) rethrows -> Found? {
    var seed: UInt64 = 0
    for _ in 0..<bound {
      repeat { seed += 1 } while !isEligible(seed)
      if let found = try run(seed) { return found }
    }
    Issue.record("\(bound) runs have not reached \(event())", sourceLocation: sourceLocation)
    return nil
  }

  /// Runs seeds until their sums exceed these counts and all these faults have come.
  ///
  /// A violation fails the test and ends the search.
  ///
  /// - Returns: The sums.
  @discardableResult
  static func run(
    atLeast minimum: Int = 1, untilAbove counts: [Count: Int], faults: [String] = [],
    within bound: Int = 200, where isEligible: (UInt64) -> Bool = { _ in true },
    sourceLocation: SourceLocation = #_sourceLocation, _ run: (UInt64) -> SimulationReport
  ) -> Coverage {
    var (met, runs) = (Coverage(), 0)
    var missing: [String] {
      faults.filter { met.faults[$0] == nil }
        + counts.filter { met[keyPath: $0.key] <= $0.value }.map { path, count in
          let name = Coverage.rows.first { $0.path as Count == path }?.name ?? "\(path)"
          return "\(name) (\(met[keyPath: path]) of \(count + 1))"
        }.sorted()
    }
    _ = Self.first(
      with: missing.joined(separator: ", "), within: bound, where: isEligible,
      sourceLocation: sourceLocation
    ) { seed -> SimulationReport? in
      let report = run(seed)
      met.add(report.coverage)
      runs += 1
      guard let violation = report.violation else {
        return runs >= minimum && missing.isEmpty ? report : nil
      }
      Issue.record("\(violation)", sourceLocation: sourceLocation)
      return report
    }
    return met
  }
}
