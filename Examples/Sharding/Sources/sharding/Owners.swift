import Raft

/// Which server owns each shard, and since which epoch.
struct Owners: StateMachine, Codable {
  /// A shard's owner; 0 before it has one.
  struct Shard: Codable, Hashable {
    var epoch: UInt64 = 0
    var owner: UInt64 = 0
  }

  /// The command: if the shard is still in this epoch, this server owns it from the next epoch on.
  ///
  /// Of two commands for the same epoch, the second one in the log changes nothing.
  struct Move: Codable {
    var shard: UInt64
    var epoch: UInt64
    var owner: UInt64
  }

  private(set) var shards = [Shard](repeating: Shard(), count: 3)

  /// Returns whether the shard moved.
  mutating func apply(_ move: Move, in context: ApplyContext) -> Bool {
    guard move.shard < self.shards.count else { return false }
    let index = Int(move.shard)
    guard self.shards[index].epoch == move.epoch else { return false }
    self.shards[index] = Shard(epoch: move.epoch + 1, owner: move.owner)
    return true
  }
}
