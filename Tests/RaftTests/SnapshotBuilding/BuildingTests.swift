import Raft
import RaftMemoryStore
import RaftStoreTesting
import Testing

@Suite("While a snapshot is built", .timeLimit(.minutes(30)))
struct BuildingTests {
  @Test("Commands are stored, applied and read, and the snapshot does not contain them")
  func goesOn() async throws {
    let gate = Gate()
    var configuration = TestCluster.configuration
    configuration.snapshotAfter = nil
    let snapshots = MemorySnapshotStore()
    let machine = GatedLedger(snapshotGate: gate)
    try await withLoneLeader(machine, configuration, snapshots: snapshots) { node in
      let first = try await node.write([1])
      node.triggers.buildSnapshot()
      await gate.reached()
      for number in 2..<20 { _ = try await node.write([UInt8(number)]) }
      #expect(try await node.read(.local) { $0.ledger.lines.count } == 19)
      #expect(node.metrics.snapshot == nil)
      gate.open()
      let metrics = try await node.until(.snapshot(atLeast: first))
      #expect(metrics.snapshot?.index == first)
      #expect(try await snapshots.latest()?.meta.lastLogID.index == first)
    }
  }

  @Test("A machine that puts a snapshot off is asked again when the next is due")
  func deferred() async throws {
    var configuration = TestCluster.configuration
    configuration.snapshotAfter = 10
    try await withLoneLeader(GatedLedger(deferrals: 2), configuration) { node in
      for number in 0..<60 as Range<UInt8> {
        let index = try await node.write([number])
        try await node.until(.applied(atLeast: index))
      }
      let metrics = try await node.until(.snapshot(atLeast: 1))
      // Two attempts of ten entries each came to nothing.
      #expect(try #require(metrics.snapshot).index >= 29)
    }
  }

  @Test("Without a rule no snapshot is built, however much is applied")
  func never() async throws {
    var configuration = TestCluster.configuration
    configuration.snapshotAfter = nil
    try await withLeader(of: [1], configuration) { cluster, leader in
      for number in 0..<50 {
        _ = try await leader.write(contentsOf: Array(repeating: [UInt8(number)], count: 100))
      }
      let metrics = try await leader.until(.applied(atLeast: 5001))
      #expect(metrics.applied?.index == 5001)
      #expect(metrics.snapshot == nil)
      let latest = try await cluster.snapshots(of: 1).latest()
      #expect(latest == nil)
    }
  }
}
