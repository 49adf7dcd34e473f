import Raft
import TestPace
import Testing

@testable import RaftSimulator

@Suite("A state machine of the user's own", .longRun, .serialized, .simulatesNodes)
struct OwnMachineTests {
  @Test("A correct one breaks nothing, and agrees with its model in the end", .exitsProcess)
  func correct() async {
    await #expect(processExitsWith: .success) {
      Seeds.run(
        atLeast: TestDepth.count(6, sample: 1),
        untilAbove: [
          \.crashes: TestDepth.count(5, sample: 0), \.snapshotsBuilt: 5,
          \.writesAcknowledged: TestDepth.count(500, sample: 50),
        ], within: 18
      ) { OwnMachineTests.run($0) { _ in Ledger() } }
    }
  }

  @Test("One whose effect depends on the node is found by its state", .exitsProcess)
  func divergence() async {
    await #expect(processExitsWith: .success) {
      let found = OwnMachineTests.first { Ledger(.dependsOnNode($0)) }
      #expect(found?.property == .stateMachineSafety)
      #expect(found?.evidence.contains("the machine of node") == true)
    }
  }

  @Test("One that loses something in a snapshot is found", .exitsProcess)
  func lossySnapshot() async {
    await #expect(processExitsWith: .success) {
      let found = OwnMachineTests.first { _ in Ledger(.forgetsInSnapshot) }
      #expect(found?.property == .stateMachineSafety)
    }
  }

  @Test("One that breaks its invariant is found, with the words of the invariant", .exitsProcess)
  func brokenInvariant() async {
    await #expect(processExitsWith: .success) {
      let found = OwnMachineTests.first { _ in Ledger(.makesMoney) }
      #expect(found?.property == .invariant)
      #expect(found?.evidence.contains("401 in all") == true)
    }
  }

  @Test(
    "A violation of nodes shrinks to what it needs, and its scenario runs into it again",
    .exitsProcess)
  func shrinking() async {
    await #expect(processExitsWith: .success) {
      func run(_ scenario: Scenario) -> SimulationReport {
        OwnMachineTests.run(scenario) { _ in Ledger(.makesMoney) }
      }
      // No fault is needed to count wrongly. But shrinking tries only the next seeds, and in these
      // a fault or a second node may be what leads the clients to the bug.
      _ = Seeds.first(with: "the bug, shrunk to one node without faults") { seed -> Violation? in
        let scenario = Scenario(seed: seed, of: .nodes, profile: .elections, steps: 3000)
        guard let violation = run(scenario).violation else { return nil }
        let smallest = Shrinking(violation, attempts: 3, run: run).smallest()
        #expect(smallest.property == .invariant)
        let again = run(smallest.scenario)
        #expect(again.violation == smallest)
        return smallest.scenario.nodeCount == 1 && again.coverage.faultCounts.isEmpty
          ? smallest : nil
      }
    }
  }

  /// The first violation in some seeds.
  static func first(_ machine: @escaping @Sendable (NodeID) -> Ledger) -> Violation? {
    Seeds.first(with: "a violation") { Self.run($0, machine).violation }
  }

  static func run(
    _ seed: UInt64, _ machine: @escaping @Sendable (NodeID) -> Ledger
  ) -> SimulationReport {
    Self.run(Scenario(seed: seed, of: .nodes, profile: .snapshots, steps: 15_000), machine)
  }

  static func run(
    _ scenario: Scenario, _ machine: @escaping @Sendable (NodeID) -> Ledger
  ) -> SimulationReport {
    SimulatedExecutor.install()
    let workload = MachineWorkload(
      machine: machine,
      command: { random in
        Ledger.Transfer(
          from: random.number(in: 0...3), to: random.number(in: 0...3),
          amount: random.number(in: 1...60))
      },
      state: { "\($0.accounts)" },
      invariant: { ledger in
        let sum = ledger.accounts.reduce(0, +)
        return sum == 4 * Ledger.start ? nil : "there is \(sum) in all"
      },
      judgement: { ledger, transfers in
        var model = [Int](repeating: Ledger.start, count: 4)
        for transfer in transfers where model[transfer.from] >= transfer.amount {
          model[transfer.from] -= transfer.amount
          model[transfer.to] += transfer.amount
        }
        return model == ledger.accounts ? nil : "the accounts are \(ledger.accounts), not \(model)"
      })
    return NodeSimulation(scenario, simulating: workload).run()
  }
}
