import Raft
import RaftMemoryStore
import Testing

@Suite("Ended connections of nodes", .timeLimit(.minutes(30)))
struct EndedConnectionTests {
  /// An election timeout that no test waits for.
  private static let slow: Configuration = {
    var configuration = TestCluster.configuration
    configuration.electionTimeoutMin = .seconds(30)
    configuration.electionTimeoutMax = .seconds(60)
    return configuration
  }()

  @Test("Followers whose connections to the leader ended elect another before their timeout")
  func replaced() async throws {
    try await withLeader(of: [1, 2, 3], Self.slow) { cluster, leader in
      let last = try await leader.write([1])
      let followers = others(than: leader.id)
      for id in followers { try await cluster.node(id).until(.applied(atLeast: last)) }
      cluster.network.isolate(leader.id)
      let begin = cluster.now
      for id in followers { cluster.node(id).connectionEnded(with: leader.id) }
      let next = try await cluster.leader(among: followers)
      #expect(begin.nanoseconds(to: cluster.now) < 30_000_000_000)
      _ = try await next.write([2])
    }
  }

  @Test("A healthy leader stays, whatever connections end")
  func stays() async throws {
    try await withLeader(of: [1, 2, 3], Self.slow) { cluster, leader in
      let term = leader.metrics.term
      for value in 1...20 as ClosedRange<UInt8> {
        let last = try await leader.write([value])
        for id in others(than: leader.id) {
          cluster.node(id).connectionEnded(with: leader.id)
          try await cluster.node(id).until(.applied(atLeast: last))
        }
      }
      #expect(leader.metrics.state == .leader && leader.metrics.term == term)
    }
  }
}
