import Raft
import RaftMemoryStore
import Testing

@Suite("Writes while the quorum is away", .timeLimit(.minutes(30)))
struct QuorumLossTests {
  @Test("A leader without its quorum takes no new writes, and those under way succeed afterwards")
  func comesBack() async throws {
    var configuration = TestCluster.configuration
    configuration.abandonWritesAfter = .seconds(60)
    try await withLeader(of: [1, 2, 3], configuration) { cluster, leader in
      for id in others(than: leader.id) { cluster.node(id).switches.isElectionEnabled = false }
      let last = try await leader.write([1])
      cluster.network.isolate(leader.id)
      let waiting = outcome { () async throws(WriteError) in try await leader.write([2]) }
      try await leader.until(.logIndex(atLeast: last + 1))
      try await leader.until("no quorum") { !$0.hasQuorumContact }
      await #expect(throws: WriteError.noQuorum) { try await leader.write([3]) }
      await #expect(throws: WriteError.noQuorum) { try await leader.writeBarrier() }
      cluster.network.heal()
      #expect(try await waiting.value.get() == last + 1)
      try await leader.until(.servingLeader)
      _ = try await leader.write([4])
      #expect(try await leader.lines().map(\.command) == [[1], [2], [4]])
    }
  }
}
