import RaftService
import RaftTesting

/// Three servers in one process: each one gets a shard, and one shard moves.
@main struct Sharding {
  static func main() async throws {
    try await TestCluster.run(Owners()) { cluster in
      try await assignShards(to: [1, 2, 3], at: cluster[1])
      try await Self.show(cluster[1])

      // Two operators saw epoch 1; the second move comes too late.
      let first = try await cluster[2].write(Move(shard: 0, epoch: 1, owner: 2))
      let second = try await cluster[3].write(Move(shard: 0, epoch: 1, owner: 3))
      print("moved: \(first), moved again: \(second)")
      try await Self.show(cluster[1])

      var ownership = Ownership()
      let shards = try await ownership.renew(at: cluster[3])
      let isActing = shards[2].owner == 3 && ownership.holds(at: .now)
      print("server 3 acts as the owner of shard 2: \(isActing)")
      let later = ContinuousClock.now + Ownership.waiting
      print("a second later, unless it renews: \(ownership.holds(at: later))")
    }
  }

  private static func show(_ server: RaftServer<Owners>) async throws {
    let shards = try await server.read { $0.shards }
    for (index, shard) in shards.enumerated() {
      print("shard \(index): server \(shard.owner) in epoch \(shard.epoch)")
    }
  }
}

/// Gives each shard without an owner to one of these servers; several servers may call it at once.
func assignShards(to owners: [UInt64], at server: RaftServer<Owners>) async throws {
  let shards = try await server.read { $0.shards }
  for (index, shard) in shards.enumerated() where shard.owner == 0 {
    let owner = owners[index % owners.count]
    try await server.write(Move(shard: index, epoch: shard.epoch, owner: owner))
  }
}
