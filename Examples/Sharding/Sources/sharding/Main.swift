import Raft
import RaftMemoryStore

/// Three servers in one process: the leader gives each one a shard, and one shard moves.
@main struct Sharding {
  static func main() async throws {
    let network = InProcessNetwork()
    let nodes = try [1, 2, 3].map { id in
      try RaftNode(
        id: id, machine: Owners(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), transport: network.transport(for: id))
    }
    try await withThrowingTaskGroup(of: Void.self) { group in
      for node in nodes {
        network.attach(node)
        group.addTask { try await node.run() }
        group.addTask { await assignShards(node, to: [1, 2, 3]) }
      }
      try await nodes[0].bootstrap(with: nodes.map { Member(id: $0.id, address: "\($0.id)") })
      try await nodes[0].wait(for: .servingLeader, within: .seconds(10))
      while try await nodes[0].read({ $0.shards.contains { $0.owner == 0 } }) {
        try await ContinuousClock().sleep(for: .milliseconds(5))
      }
      try await Self.show(nodes[0])

      // Two operators saw epoch 1; the second command comes too late.
      let first = try await nodes[0].write(Owners.Move(shard: 0, epoch: 1, owner: 2))
      let second = try await nodes[0].write(Owners.Move(shard: 0, epoch: 1, owner: 3))
      print("moved: \(first), moved again: \(second)")
      try await Self.show(nodes[0])

      var ownership = Ownership()
      try await ownership.renew(for: nodes[2], asking: nodes[0])
      let shard = try await nodes[2].read { $0.shards[2] }
      let isActing = shard.owner == 3 && ownership.holds(at: .now)
      print("server 3 acts as the owner of shard 2: \(isActing)")
      let later = ContinuousClock.now + Ownership.waiting
      print("a second later, unless it renews: \(ownership.holds(at: later))")
      group.cancelAll()
    }
  }

  private static func show(_ node: RaftNode<Owners>) async throws {
    let shards = try await node.read { $0.shards }
    for (index, shard) in shards.enumerated() {
      print("shard \(index): server \(shard.owner) in epoch \(shard.epoch)")
    }
  }
}

/// Gives each shard without an owner to a server, under each leadership of this node.
///
/// Writes through the handle are rejected once the leadership has ended.
func assignShards(_ node: RaftNode<Owners>, to servers: [UInt64]) async {
  await node.whileLeading { leadership in
    guard let shards = try? await leadership.read(.readIndex, { $0.shards }) else { return }
    for (index, shard) in shards.enumerated() where shard.owner == 0 {
      let move = Owners.Move(
        shard: UInt64(index), epoch: shard.epoch, owner: servers[index % servers.count])
      _ = try? await leadership.write(move)
    }
  }
}
