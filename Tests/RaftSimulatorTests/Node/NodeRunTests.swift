import TestPace
import Testing

@testable import RaftSimulator

@Suite("Simulated runs of real nodes", .longRun, .serialized, .simulatesNodes)
struct NodeRunTests {
  @Test("Some seeds break no rule, and reach the expected coverage", .exitsProcess)
  func seeds() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      Seeds.run(
        atLeast: 16,
        untilAbove: [
          \.commits: 1000, \.crashes: 20,
          \.leaderChanges: 10, \.crashesWithLostTail: 0,
          \.snapshotInstalls: 0, \.membershipChanges: 0,
        ], within: 16
      ) {
        NodeSimulation(
          Scenario(seed: $0, of: .nodes, steps: 30_000)
        ).run()
      }
    }
  }

  @Test(
    "Whatever the profile, nothing is broken and calls succeed", .exitsProcess,
    arguments: Profile.all.indices)
  func profiles(index: Int) async {
    await #expect(processExitsWith: .success) { [index] in
      SimulatedExecutor.install()
      let profile = Profile.all[index]
      Seeds.run(untilAbove: [\.writesAcknowledged: 20], within: 10) { seed in
        let scenario = Scenario(
          seed: seed, of: .nodes, profile: profile, steps: 8000)
        let report = NodeSimulation(scenario).run()
        #expect((report.pieces[.fault] == 0) == (profile == .calm))
        return report
      }
    }
  }

  @Test("A seed gives the same run again, and another seed another one", .exitsProcess)
  func again() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      func run(_ seed: UInt64) -> ([TraceRecord], SimulationReport) {
        var records: [TraceRecord] = []
        let report = NodeSimulation(
          Scenario(seed: seed, of: .nodes, steps: 4000)
        )
        .run { records.append($0) }
        return (records, report)
      }
      let (first, report) = run(5)
      #expect(run(5) == (first, report))
      #expect(run(6).1.fingerprint != report.fingerprint)
    }
  }

  @Test(
    "A trace changes nothing, and shows nodes, messages, faults, clients and timers",
    .exitsProcess)
  func trace() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      var kinds = Set(TraceRecord.Kind.allCases)
      var inputs: Set<Substring> = [
        "elapsed", "proposed", "read requested", "peer failed", "flushed",
      ]
      _ = Seeds.first(with: "the records \(kinds) and the inputs \(inputs)") { seed -> UInt64? in
        let scenario = Scenario(seed: seed, of: .nodes, steps: 6000)
        let report = NodeSimulation(scenario).run { record in
          kinds.remove(record.kind)
          if record.kind == .input { inputs.remove(record.text.split(separator: " (")[0]) }
          #expect((record.kind == .state) == (record.state != nil))
        }
        #expect(NodeSimulation(scenario).run() == report)
        return kinds.isEmpty && inputs.isEmpty ? seed : nil
      }
    }
  }

  @Test(
    "The calm profile has no faults, and faults that are left out do not come", .exitsProcess)
  func leftOut() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      let report = Seeds.first(with: "a run with several kinds of faults") {
        seed -> SimulationReport? in
        var scenario = Scenario(
          seed: seed, of: .nodes, steps: 10_000)
        guard NodeSimulation(scenario).run().coverage.faultCounts.count > 3 else { return nil }
        scenario.faults = .only(NumberSet([2]))
        let report = NodeSimulation(scenario).run()
        // Without the first fault, the steps may be used up before the second.
        return report.pieces[.fault] > 2 ? report : nil
      }
      #expect(report?.violation == nil)
      #expect(report?.coverage.faultCounts.map(\.count) == [1])
    }
  }
}
