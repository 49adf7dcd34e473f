import Raft
import RaftConcurrency
import RaftStoreTesting
import TestPace
import Testing

@testable import RaftSimulator

@Suite("The simulated stores keep every rule", .longRun, .serialized)
struct SimulatedStoreConformanceTests {
  @Test(
    "In virtual time, with devices that fail, each rule is kept", .simulatesNodes, .exitsProcess)
  func conforms() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      for (number, rule) in SimulatedStores.cases.enumerated() {
        #expect(SimulatedStores.finding(of: rule, seed: UInt64(number)) == nil)
      }
    }
  }

  @Test("All cases but those that cut the power, corrupt data or run in real time suit them")
  func suits() {
    let names = SimulatedStores.cases.map(\.name)
    #expect(names == (StoreTestSuite.rules + FailureSuite.cases).map(\.name))
  }
}

/// Simulated stores for the conformance suites, each on a server of its own.
private struct SimulatedStores: FailingStoreFactory {
  let world: NodeWorld
  let retention = StoreRetention.acrossReopening

  static var cases: [StoreCase] {
    (StoreTestSuite.rules + StoreTestSuite.trials).filter { [.use, .failure].contains($0.trial) }
  }

  /// What is wrong with the stores, in a run of their own; `nil` if nothing is.
  static func finding(of rule: StoreCase, seed: UInt64) -> String? {
    let executor = SimulatedExecutor(seed: seed)
    let world = NodeWorld(
      executor: executor, trace: NodeTrace(nil), scenario: Scenario(seed: seed, of: .nodes),
      profile: NodeProfile(), guests: nil)
    let stores = SimulatedStores(world: world)
    let found = Guarded<String?>(nil)
    let ending = executor.run(stepsMax: 5_000_000) {
      do {
        try await rule.run(against: stores, waitingAtMost: nil)
      } catch {
        found.withLock { $0 = "\(error)" }
      }
    }
    if let finding = found.withLock({ $0 }) { return finding }
    return ending == .finished ? nil : "\(rule.name): the run ended as \(ending)"
  }

  func makePlace() -> NodeServer {
    let server = NodeServer(id: 1, world: self.world)
    server.disk.latency = 1000...50_000
    return server
  }

  func openStores(at location: NodeServer) -> StorePair {
    StorePair(log: SimulatedLogStore(location), snapshots: SimulatedSnapshotStore(location))
  }

  func removePlace(_ location: NodeServer) {}

  func breakDevice(of location: NodeServer) {
    location.disk.failsNextFlush = true
    location.disk.failsNextSnapshot = true
  }

  func repairDevice(of location: NodeServer) {
    location.disk.failsNextFlush = false
    location.disk.failsNextSnapshot = false
  }
}
