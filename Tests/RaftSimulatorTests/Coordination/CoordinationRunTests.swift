import Raft
import RaftCoordination
import TestPace
import Testing

@testable import RaftSimulator

@Suite("Simulated runs of sessions, locks and watches", .longRun, .serialized, .simulatesNodes)
struct CoordinationRunTests {
  /// Whether some clients of this seed change more keys than the servers remember.
  private static func isCrowded(_ seed: UInt64) -> Bool { seed % 8 == 3 }

  @Test("Some seeds break no rule, and reach the expected coverage", .exitsProcess)
  func seeds() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      func run(_ seed: UInt64) -> SimulationReport {
        NodeSimulation(
          Scenario(seed: seed, kind: .coordination, steps: TestDepth.count(30_000, sample: 15_000))
        ).run()
      }
      Seeds.run(
        atLeast: TestDepth.count(6, sample: 1),
        untilAbove: [
          \.crashes: TestDepth.count(20, sample: 2),
          \.snapshotInstalls: TestDepth.count(5, sample: 0),
          \.clockChanges: TestDepth.count(5, sample: 0),
          \.requestsDoubled: TestDepth.count(200, sample: 20),
          \.changesWatched: TestDepth.count(1000, sample: 100),
          \.permitsHeld: TestDepth.count(100, sample: 10),
          \.leasesLost: TestDepth.count(10, sample: 1), \.tokensRefused: 0,
        ], within: 24, where: { !Self.isCrowded($0) }, run)
      // A crowded run takes as long as ten others.
      if TestDepth.isFull { Seeds.run(untilAbove: [\.watchGaps: 0], where: Self.isCrowded, run) }
    }
  }

  @Test(
    "A planted bug is found by the check that is there for it", .exitsProcess,
    arguments: FaultyCoordination.Bug.allCases.indices)
  func plantedBugs(index: Int) async {
    await #expect(processExitsWith: .success) { [index] in
      SimulatedExecutor.install()
      let bug = FaultyCoordination.Bug.allCases[index]
      let violation = Seeds.first(
        with: "a violation by \(bug)",
        where: { Self.isCrowded($0) == (bug == .concealsGaps && TestDepth.isFull) },
        { seed in
          let scenario = Scenario(seed: seed, kind: .coordination, steps: 30_000)
          return NodeSimulation(scenario) { CoordinationWorkload { FaultyCoordination(bug) } }
            .run().violation
        })
      guard let violation else { return }
      #expect(violation.evidence.contains("\(bug.promise.rawValue): "), "\(violation)")
    }
  }
}
