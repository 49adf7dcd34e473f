import TestPace
import Testing

@testable import RaftSimulator

@Suite("Simulated runs of real nodes", .longRun, .serialized, .simulatesNodes)
struct NodeRunTests {
  @Test("Some seeds break no rule, and reach the expected coverage", .exitsProcess)
  func seeds() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      let steps = TestDepth.count(30_000, sample: 10_000)
      let met = Seeds.run(
        atLeast: TestDepth.count(16, sample: 3),
        untilAbove: TestDepth.isFull
          ? [\.crashesWithLostTail: 0, \.snapshotInstalls: 0, \.membershipChanges: 0]
          : [\.commits: 100, \.crashes: 2, \.leaderChanges: 3]
      ) { NodeSimulation(Scenario(seed: $0, of: .nodes, steps: steps)).run() }
      guard TestDepth.isFull else { return }
      #expect(met.commits > 1000 && met.crashes > 20 && met.leaderChanges > 10)
    }
  }

  @Test(
    "Whatever the profile, nothing is broken and calls succeed", .exitsProcess,
    arguments: Profile.all.indices)
  func profiles(index: Int) async {
    await #expect(processExitsWith: .success) { [index] in
      SimulatedExecutor.install()
      let profile = Profile.all[index]
      Seeds.run(untilAbove: [\.writesAcknowledged: 20], within: TestDepth.count(3, sample: 10)) {
        seed in
        let scenario = Scenario(
          seed: seed, of: .nodes, profile: profile, steps: TestDepth.count(8000, sample: 3000))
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
          Scenario(seed: seed, of: .nodes, steps: TestDepth.count(4000, sample: 2000))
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
        let scenario = Scenario(seed: seed, of: .nodes, steps: TestDepth.count(6000, sample: 3000))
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
          seed: seed, of: .nodes, steps: TestDepth.count(10_000, sample: 5000))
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
