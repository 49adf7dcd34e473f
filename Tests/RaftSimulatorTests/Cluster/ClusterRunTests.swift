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
    let report = NodeSimulation(scenario).run()
    if let violation = report.violation { fatalError("\(violation)") }
    return report
  }

  @Test("Some seeds break no rule, and reach lost disks, retries and fences", .exitsProcess)
  func seeds() async {
    await #expect(processExitsWith: .success) {
      var met = Coverage()
      // In seed 14 the only log of the first bootstrap is lost.
      for seed: UInt64 in [1, 4, 14] { met.add(Self.run(seed, .wipes, steps: 10_000).coverage) }
      met.add(Self.run(9, .chaos, steps: 20_000).coverage)
      // Only a removed server keeps its disk.
      met.add(Self.run(405, .chaos, steps: 100_000).coverage)
      #expect(met.bootstraps >= 4 && met.wipes > 3 && met.majoritiesLost > 0)
      #expect(met.writesAcknowledged > 100 && met.requestsDoubled > 50 && met.tokensRefused > 0)
    }
  }

  @Test("Probes, outsiders and rollbacks break no rule", .exitsProcess)
  func orchestration() async {
    await #expect(processExitsWith: .success) {
      var met = Self.run(2, .chaos, steps: 60_000).coverage
      met.add(Self.run(3, .chaos, steps: 20_000).coverage)
      for seed: UInt64 in [9, 36, 41] { met.add(Self.run(seed, .chaos, steps: 30_000).coverage) }
      #expect(met.replacementsWhenReady > 0 && met.outsiders > 0 && met.refills > 0)
    }
  }

  @Test("A copy that the network makes of a rejected removal may succeed", .exitsProcess)
  func duplicatedRemoval() async {
    await #expect(processExitsWith: .success) {
      #expect(Self.run(876, .chaos, steps: 12_000).coverage.messagesDuplicated > 0)
    }
  }

  @Test("Dead voters are removed and return, and those behind a partition are kept", .exitsProcess)
  func deadVoters() async {
    await #expect(processExitsWith: .success) {
      var met = Coverage()
      for seed: UInt64 in [1, 4, 7, 10, 13] {
        met.add(Self.run(seed, .calm, steps: 5000).coverage)
      }
      #expect(met.deadVotersRemoved > 0 && met.longPartitions > 0)
    }
  }

  @Test("Effects break no rule, also when several are in flight or are discarded", .exitsProcess)
  func effects() async {
    await #expect(processExitsWith: .success) {
      var met = Coverage()
      for seed: UInt64 in 1...5 {
        met.add(Self.run(seed, .chaos, steps: 20_000, kind: .effects).coverage)
      }
      #expect(met.changesComputed > 200 && met.changesOverlapped > 100 && met.changesDiscarded > 5)
      // This one applies the extension of a lease inline.
      #expect(Self.run(46, .chaos, steps: 10_000, kind: .effects).violation == nil)
      #expect(
        Self.run(5, .chaos, steps: 5000, kind: .effects)
          == Self.run(5, .chaos, steps: 5000, kind: .effects))
    }
  }

  @Test("Timers fire, side effects are repeated, and subscribers resume", .exitsProcess)
  func application() async {
    await #expect(processExitsWith: .success) {
      let effects = Self.run(38, .chaos, steps: 10_000, kind: .effects)
      #expect(effects == Self.run(38, .chaos, steps: 10_000, kind: .effects))
      for kind: Scenario.Kind in [.effects, .cluster] {
        var met = Coverage()
        // Every fifth seed has an application.
        let isReached = stride(from: UInt64(28), to: 100, by: 5).contains { seed in
          met.add(Self.run(seed, .chaos, steps: 10_000, kind: kind).coverage)
          return met.timersFired > 20 && met.timersWithdrawn > 10 && met.sideEffectsPerformed > 20
            && met.sideEffectsRepeated > 0 && met.eventsDelivered > 10 && met.subscribersResumed > 0
            && met.eventGaps > 0
        }
        #expect(isReached)
      }
    }
  }

  @Test("A quiescent group on hosts escapes each trap", .exitsProcess)
  func hosted() async {
    await #expect(processExitsWith: .success) {
      var met = Coverage()
      // The traps are drawn at random, so six seeds may miss one.
      for seed: UInt64 in 1...20 where seed <= 6 || met.faultCounts.count < 11 {
        met.add(Self.run(seed, .calm, steps: 60_000, kind: .hosted).coverage)
      }
      #expect(met.faultCounts.count == 11, "\(met.faultCounts)")
      #expect(
        Self.run(5, .chaos, steps: 5000, kind: .hosted)
          == Self.run(5, .chaos, steps: 5000, kind: .hosted))
    }
  }

  @Test("Nodes repair corruption in every way, and wait if no copy is intact", .exitsProcess)
  func repairs() async {
    await #expect(processExitsWith: .success) {
      let reports = [7, 9, 14, 20, 36].map { Self.run($0, .chaos, steps: 10_000, kind: .repairs) }
      let met = reports.reduce(into: Coverage()) { $0.add($1.coverage) }
      for row in Coverage.rows where row.minimums[.repairs, default: 0] > 0 {
        #expect(met[keyPath: row.path] > 0, "\(row.name)")
      }
      #expect(reports[0] == Self.run(7, .chaos, steps: 10_000, kind: .repairs))
    }
  }

  @Test("The same seed gives the same run", .exitsProcess)
  func repeatable() async {
    await #expect(processExitsWith: .success) {
      #expect(Self.run(5, .chaos, steps: 5000) == Self.run(5, .chaos, steps: 5000))
    }
  }
}
