import Raft
import RaftCoordination
import TestPace
import Testing

@testable import RaftSimulator

@Suite("Simulated runs of sessions, locks and watches", .longRun, .serialized, .simulatesNodes)
struct CoordinationRunTests {
  /// A seed under which more changes than the servers remember.
  private static let crowded: UInt64 = 35

  @Test("Some seeds break no rule, and reach the expected coverage", .exitsProcess)
  func seeds() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      var met = Coverage()
      for seed in [1, 2, 4, 5, 6, 7, Self.crowded] {
        let scenario = Scenario(seed: seed, kind: .coordination, steps: 30_000)
        let report = NodeSimulation(scenario).run()
        if let violation = report.violation { fatalError("\(violation)") }
        met.add(report.coverage)
      }
      #expect(met.crashes > 20 && met.snapshotInstalls > 5 && met.clockChanges > 5)
      #expect(met.requestsDoubled > 200 && met.changesWatched > 1000 && met.watchGaps > 0)
      #expect(met.permitsHeld > 100 && met.leasesLost > 10 && met.tokensRefused > 0)
    }
  }

  @Test(
    "A planted bug is found by the check that is there for it", .exitsProcess,
    arguments: FaultyCoordination.Bug.allCases.indices)
  func plantedBugs(index: Int) async {
    await #expect(processExitsWith: .success) { [index] in
      SimulatedExecutor.install()
      let bug = FaultyCoordination.Bug.allCases[index]
      let first = bug == .concealsGaps ? Self.crowded : 1
      for seed in first..<(first + 20) {
        let scenario = Scenario(seed: seed, kind: .coordination, steps: 30_000)
        let run = NodeSimulation(scenario) { CoordinationWorkload { FaultyCoordination(bug) } }
        guard let violation = run.run().violation else { continue }
        #expect(violation.evidence.contains("\(bug.promise.rawValue): "), "\(violation)")
        return
      }
      Issue.record("\(bug) is not found")
    }
  }
}
