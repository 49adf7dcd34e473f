import Raft

extension NodeCluster {
  /// Sometimes replaces a fault by one that only runs with effects have, or by none.
  func injectEffectFault(at other: NodeServer) -> Bool {
    // Effects need a leader, so the cluster mostly gets the time to find one.
    guard self.leader?.process?.node.metrics.hasQuorumContact == true else {
      return self.world.happens(750)
    }
    guard self.world.happens(400) else { return false }
    let server = self.world.happens(700) ? self.leader ?? other : other
    switch self.world.draw(0...3) {
    case 0:
      self.world.note(.fault, server.id, "its disk is nearly full")
      let limit = self.world.happens(500) ? 5 * milliseconds : 300 * milliseconds
      server.disk.shortUntil = self.world.now + self.world.draw(0...limit)
    case 1:
      self.world.note(.fault, server.id, "its machine has an obstacle")
      server.effects?.obstruct(for: self.world.draw(0...1000 * milliseconds))
    default:
      // No other leader is elected meanwhile, so this one commits the writes that it gave up.
      self.world.note(.fault, "all links are cut")
      self.world.coverage.partitions += 1
      for one in self.servers {
        for other in self.servers where one !== other {
          self.network[one.id, other.id].isCut = true
        }
      }
      self.world.executor.after(self.world.draw(300 * milliseconds...500 * milliseconds)) {
        self.network.heal()
      }
    }
    return true
  }
}
