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
        atLeast: 3,
        untilAbove: [\.bootstraps: 3, \.wipes: 3, \.majoritiesLost: 0]
      ) { Self.run($0, .wipes, steps: 10_000) }
      Seeds.run(
        atLeast: 2,
        untilAbove: [\.writesAcknowledged: 100, \.requestsDoubled: 50, \.tokensRefused: 0]
      ) { Self.run($0, .chaos, steps: 60_000) }
    }
  }

  @Test("Probes, outsiders and rollbacks break no rule", .exitsProcess)
  func orchestration() async {
    await #expect(processExitsWith: .success) {
      Seeds.run(
        atLeast: 3,
        untilAbove: [\.replacementsWhenReady: 0, \.outsiders: 0, \.refills: 0]
      ) { Self.run($0, .chaos, steps: 60_000) }
    }
  }

  @Test("Dead voters are removed and return, and those behind a partition are kept", .exitsProcess)
  func deadVoters() async {
    await #expect(processExitsWith: .success) {
      // Every third run has a policy for dead voters.
      Seeds.run(
        atLeast: 5,
        untilAbove: [\.deadVotersRemoved: 0, \.longPartitions: 0], where: { $0 % 3 == 1 },
        { Self.run($0, .calm, steps: 5000) })
    }
  }

  @Test("Effects break no rule, also when several are in flight or are discarded", .exitsProcess)
  func effects() async {
    await #expect(processExitsWith: .success) {
      Seeds.run(
        atLeast: 6,
        untilAbove: [
          \.changesComputed: 200,
          \.changesOverlapped: 100,
          \.changesDiscarded: 5,
        ]
      ) { Self.run($0, .chaos, steps: 20_000, kind: .effects) }
    }
  }

  @Test(
    "Timers fire, side effects are repeated, and subscribers resume", .exitsProcess,
    arguments: [Scenario.Kind.effects, .cluster].map(\.rawValue))
  func application(kind: String) async {
    await #expect(processExitsWith: .success) { [kind] in
      let kind = Scenario.Kind(rawValue: kind)!
      Seeds.run(
        untilAbove: [
          \.timersFired: 20, \.timersWithdrawn: 10, \.sideEffectsPerformed: 20,
          \.sideEffectsRepeated: 0, \.eventsDelivered: 10, \.subscribersResumed: 0,
          \.eventGaps: 0,
        ],
        where: { Scenario(seed: $0, kind: kind).hasApplication },
        { Self.run($0, .chaos, steps: 10_000, kind: kind) })
    }
  }

  @Test("A quiescent group on hosts escapes each trap", .exitsProcess)
  func hosted() async {
    await #expect(processExitsWith: .success) {
      let traps = HostedRun.QuiescentFault.allCases.map { ValueFormatter.split("\($0)") }
      Seeds.run(atLeast: 6, untilAbove: [:], faults: traps) {
        Self.run($0, .calm, steps: 60_000, kind: .hosted)
      }
    }
  }

  @Test("Nodes repair corruption in every way, and wait if no copy is intact", .exitsProcess)
  func repairs() async {
    await #expect(processExitsWith: .success) {
      var counts: [Seeds.Count: Int] = [:]
      for row in Coverage.rows
      where row.minimums[.repairs, default: 0] > 0 {
        counts[row.path] = 0
      }
      Seeds.run(atLeast: 5, untilAbove: counts, within: 500) {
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
      for seed in 1...3 as ClosedRange<UInt64> {
        let steps = 10_000
        let report = Self.run(seed, .chaos, steps: steps, kind: kind)
        #expect(report.violation == nil)
        #expect(report == Self.run(seed, .chaos, steps: steps, kind: kind))
      }
    }
  }
}
