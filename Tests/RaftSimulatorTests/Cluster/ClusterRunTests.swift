import TestPace
import Testing

@testable import RaftSimulator

@Suite("Simulated runs of formation and forwarded writes", .longRun, .serialized, .simulatesNodes)
struct ClusterRunTests {
  private static func run(
    _ seed: UInt64, _ profile: Profile, steps: Int, kind: Scenario.Kind = .cluster
  ) -> SimulationReport {
    SimulatedExecutor.install()
    var scenario = Scenario(seed: seed, kind: kind, steps: steps)
    scenario.profile = profile
    return NodeSimulation(scenario).run()
  }

  @Test("Some seeds break no rule, and reach lost disks, retries and fences", .exitsProcess)
  func seeds() async {
    await #expect(processExitsWith: .success) {
      Seeds.run(
        atLeast: TestDepth.count(3, sample: 1),
        untilAbove: TestDepth.isFull
          ? [\.bootstraps: 3, \.wipes: 3, \.majoritiesLost: 0] : [\.bootstraps: 0, \.wipes: 0]
      ) { Self.run($0, .wipes, steps: TestDepth.count(10_000, sample: 5000)) }
      Seeds.run(
        atLeast: TestDepth.count(2, sample: 1),
        untilAbove: TestDepth.isFull
          ? [\.writesAcknowledged: 100, \.requestsDoubled: 50, \.tokensRefused: 0]
          : [\.writesAcknowledged: 20, \.requestsDoubled: 10]
      ) { Self.run($0, .chaos, steps: TestDepth.count(60_000, sample: 10_000)) }
    }
  }

  @Test("Probes, outsiders and rollbacks break no rule", .exitsProcess)
  func orchestration() async {
    await #expect(processExitsWith: .success) {
      Seeds.run(
        atLeast: TestDepth.count(3, sample: 1),
        untilAbove: TestDepth.isFull
          ? [\.replacementsWhenReady: 0, \.outsiders: 0, \.refills: 0] : [\.outsiders: 0]
      ) { Self.run($0, .chaos, steps: TestDepth.count(60_000, sample: 15_000)) }
    }
  }

  @Test("Dead voters are removed and return, and those behind a partition are kept", .exitsProcess)
  func deadVoters() async {
    await #expect(processExitsWith: .success) {
      // Every third run has a policy for dead voters.
      Seeds.run(
        atLeast: TestDepth.count(5, sample: 1),
        untilAbove: [\.deadVotersRemoved: 0, \.longPartitions: 0], where: { $0 % 3 == 1 },
        { Self.run($0, .calm, steps: TestDepth.count(5000, sample: 1000)) })
    }
  }

  @Test("Effects break no rule, also when several are in flight or are discarded", .exitsProcess)
  func effects() async {
    await #expect(processExitsWith: .success) {
      Seeds.run(
        atLeast: TestDepth.count(6, sample: 1),
        untilAbove: [
          \.changesComputed: TestDepth.count(200, sample: 50),
          \.changesOverlapped: TestDepth.count(100, sample: 20),
          \.changesDiscarded: TestDepth.count(5, sample: 0),
        ], within: 18
      ) { Self.run($0, .chaos, steps: TestDepth.count(20_000, sample: 10_000), kind: .effects) }
    }
  }

  @Test(
    "Timers fire, side effects are repeated, and subscribers resume", .exitsProcess,
    arguments: [Scenario.Kind.effects, .cluster].map(\.rawValue))
  func application(kind: String) async {
    await #expect(processExitsWith: .success) { [kind] in
      let kind = Scenario.Kind(rawValue: kind)!
      Seeds.run(
        untilAbove: TestDepth.isFull
          ? [
            \.timersFired: 20, \.timersWithdrawn: 10, \.sideEffectsPerformed: 20,
            \.sideEffectsRepeated: 0, \.eventsDelivered: 10, \.subscribersResumed: 0,
            \.eventGaps: 0,
          ] : [\.timersFired: 0, \.sideEffectsPerformed: 0, \.eventsDelivered: 0],
        where: { Scenario(seed: $0, kind: kind).hasApplication },
        { Self.run($0, .chaos, steps: TestDepth.count(10_000, sample: 5000), kind: kind) })
    }
  }

  @Test("A quiescent group on hosts escapes each trap", .exitsProcess)
  func hosted() async {
    await #expect(processExitsWith: .success) {
      let traps = HostedRun.QuiescentFault.allCases.map { ValueFormatter.split("\($0)") }
      Seeds.run(atLeast: TestDepth.count(6, sample: 1), untilAbove: [:], faults: traps) {
        Self.run($0, .calm, steps: TestDepth.count(60_000, sample: 20_000), kind: .hosted)
      }
    }
  }

  @Test("Nodes repair corruption in every way, and wait if no copy is intact", .exitsProcess)
  func repairs() async {
    await #expect(processExitsWith: .success) {
      var counts: [Seeds.Count: Int] = [:]
      for row in Coverage.rows
      where row.minimums[.repairs, default: 0] > TestDepth.count(0, sample: 5) {
        counts[row.path] = 0
      }
      Seeds.run(atLeast: TestDepth.count(5, sample: 1), untilAbove: counts, within: 500) {
        Self.run($0, .chaos, steps: 10_000, kind: .repairs)
      }
    }
  }

  @Test(
    "The same seed gives the same run", .exitsProcess,
    arguments: [Scenario.Kind.cluster, .effects, .hosted, .repairs].map(\.rawValue))
  func repeatable(kind: String) async {
    await #expect(processExitsWith: .success) { [kind] in
      let kind = Scenario.Kind(rawValue: kind)!
      // With seed 3, the machine of a cluster is an application.
      for seed in TestDepth.count(1, sample: 3)...3 as ClosedRange<UInt64> {
        let steps = TestDepth.count(10_000, sample: 3000)
        let report = Self.run(seed, .chaos, steps: steps, kind: kind)
        #expect(report.violation == nil)
        #expect(report == Self.run(seed, .chaos, steps: steps, kind: kind))
      }
    }
  }
}
