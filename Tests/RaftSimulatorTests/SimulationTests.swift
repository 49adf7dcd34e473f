import TestPace
import Testing

@testable import RaftSimulator

@Suite("A simulated run", .longRun)
struct SimulationTests {
  @Test("Breaks nothing and recovers, whatever the profile", arguments: Profile.all)
  func profiles(profile: Profile) {
    let count = TestDepth.count(8, sample: 2)
    Seeds.run(
      atLeast: count, untilAbove: [\.commits: 500 * count / 8, \.writesAcknowledged: 25 * count],
      within: 8
    ) { Simulation(Scenario(seed: $0, profile: profile, steps: 1500)).run() }
  }

  @Test("Two runs of one seed leave the same trace, and another seed leaves another")
  func determinism() {
    func trace(_ seed: UInt64) -> ([TraceRecord], SimulationReport) {
      var records: [TraceRecord] = []
      let report = Simulation(Scenario(seed: seed, steps: 800)).run { records.append($0) }
      return (records, report)
    }
    let (first, report) = trace(3)
    #expect(trace(3) == (first, report))
    #expect(trace(4).1.fingerprint != report.fingerprint)
    #expect(first.filter { $0.kind == .input }.count == report.steps)
    #expect(first.filter { $0.kind == .state }.count == report.steps)
  }

  @Test("A trace changes nothing")
  func traceIsPassive() {
    let scenario = Scenario(seed: 5, steps: 1000)
    #expect(Simulation(scenario).run() == Simulation(scenario).run { _ in })
  }

  @Test("The calm profile commits without one loss")
  func calm() {
    let report = Simulation(Scenario(seed: 1, profile: .calm, steps: 3000, nodeCount: 3)).run()
    let counts = Dictionary(
      uniqueKeysWithValues: report.coverage.counts.map { ($0.name, $0.count) })
    #expect(report.violation == nil)
    #expect(counts["messages lost"] == 0 && counts["crashes"] == 0 && counts["partitions"] == 0)
  }
}
