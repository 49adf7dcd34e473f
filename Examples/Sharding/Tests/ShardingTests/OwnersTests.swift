import RaftTesting
import Testing

@testable import sharding

@Suite("The owners of shards")
struct OwnersTests {
  @Test("An epoch keeps its owner through a failover")
  func failover() async throws {
    try await TestCluster.run(Owners()) { cluster in
      #expect(try await cluster.follower.write(Move(shard: 0, epoch: 0, owner: 3)))
      try await cluster.crash(.leader)
      #expect(try await !cluster.leader.write(Move(shard: 0, epoch: 0, owner: 2)))
      try await assignShards(to: [1, 2], at: cluster.leader)
      #expect(try await cluster.leader.read { $0.shards.map(\.owner) } == [3, 2, 1])
    }
  }

  @Test("An unknown shard does not move", arguments: [-1, 3])
  func unknown(shard: Int) async throws {
    let hasMoved = try await TestCluster.run(Owners()) { cluster in
      try await cluster.leader.write(Move(shard: shard, epoch: 0, owner: 1))
    }
    #expect(!hasMoved)
  }

  @Test("A server that is cut off cannot renew its ownership")
  func isolation() async throws {
    try await TestCluster.run(Owners()) { cluster in
      let former = try await cluster.isolate(.leader)
      var ownership = Ownership()
      await #expect(throws: ClusterError.self) { try await ownership.renew(at: cluster[former]) }
      #expect(!ownership.holds(at: .now))
    }
  }
}
