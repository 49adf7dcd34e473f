import Raft
import Testing

@Suite("Blank entries as barriers", .timeLimit(.minutes(30)))
struct BarrierTests {
  @Test("A barrier returns its position once everything before it is applied, and changes nothing")
  func waits() async throws {
    try await withSoloLeader(SoloNode()) { solo, _ in
      solo.gate.close()
      try solo.node.submit([1])
      let barrier = outcome { () async throws(WriteError) in try await solo.node.writeBarrier() }
      try await solo.node.until(.committed(atLeast: 3))
      #expect((solo.node.metrics.applied?.index).nextIndex < 3)
      solo.gate.open()
      #expect(
        try await barrier.value.get() == LogID(leader: LeaderID(term: 1, node: 1), index: 3))
      #expect((solo.node.metrics.applied?.index).nextIndex >= 2)
      #expect(try await solo.lines().map(\.command) == [[1]])
    }
  }

  @Test("A follower takes no barrier and says who leads; a node that stopped says so")
  func rejected() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      let follower = cluster.node(others(than: leader.id)[0])
      try await follower.until(.leader(leader.id))
      await #expect(throws: WriteError.notLeader(follower.leader)) {
        try await follower.writeBarrier()
      }
      await cluster.stop(follower.id)
      await #expect(throws: WriteError.stopped(.shutdown)) { try await follower.writeBarrier() }
    }
  }

  @Test("A barrier that no quorum takes has an unknown outcome when the node stops")
  func lost() async throws {
    let solo = try SoloNode(transport: ScriptedTransport.obedient(through: 1))
    try await withSoloLeader(solo, peers: [2, 3]) { solo, _ in
      let barrier = outcome { () async throws(WriteError) in try await solo.node.writeBarrier() }
      try await solo.node.until(.logIndex(atLeast: 2))
      await solo.node.shutdown()
      #expect(await barrier.value.failure == .outcomeUnknown)
    }
  }

  @Test("Barriers count as waiting writes while the machine is stuck")
  func bounded() async throws {
    var configuration = SoloNode.configuration
    configuration.writeBytesMax = 40
    configuration.pendingBytesMax = 64
    try await withSoloLeader(SoloNode(configuration)) { solo, _ in
      solo.gate.close()
      try solo.node.submit([UInt8](repeating: 0, count: 32))
      try await solo.node.until(.committed(atLeast: 2))
      try await solo.turn()
      await #expect(throws: WriteError.overloaded) { try await solo.node.writeBarrier() }
      solo.gate.open()
    }
  }
}
