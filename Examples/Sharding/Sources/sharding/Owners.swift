import RaftService

/// Which server owns each shard, and since which epoch.
struct Owners: ReplicatedState {
  static let operations: Operations<Owners> = ["move": Move.self]

  /// A shard's owner; 0 before it has one.
  struct Shard: Codable, Hashable {
    var epoch: UInt64 = 0
    var owner: UInt64 = 0
  }

  var shards = [Shard](repeating: Shard(), count: 3)
}

/// If the shard is still in this epoch, this server owns it from the next epoch on.
///
/// Of two moves for the same epoch, the second one in the log changes nothing.
struct Move: ReplicatedOperation {
  var shard: Int
  var epoch: UInt64
  var owner: UInt64

  /// Returns whether the shard moved.
  func apply(to owners: inout Owners, in step: Step<Owners>) -> Bool {
    guard owners.shards.indices.contains(self.shard), owners.shards[self.shard].epoch == self.epoch
    else { return false }
    owners.shards[self.shard] = Owners.Shard(epoch: self.epoch + 1, owner: self.owner)
    return true
  }
}
