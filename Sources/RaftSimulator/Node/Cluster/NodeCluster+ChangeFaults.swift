import Raft

extension NodeCluster {
  /// Sometimes replaces a fault by one that only runs with changes have, or by none.
  func injectChangeFault(at other: NodeServer) -> Bool {
    // Changes need a leader, so the cluster mostly gets the time to find one.
    guard self.leader?.process?.node.metrics.hasQuorumContact == true else {
      return self.world.happens(750)
    }
    guard self.world.happens(400) else { return false }
    let server = self.world.happens(700) ? self.leader ?? other : other
    switch self.world.draw(0...5) {
    case 0:
      self.world.note(.fault, server.id, "its disk is nearly full")
      let limit = self.world.happens(500) ? 5 * milliseconds : 300 * milliseconds
      server.disk.shortUntil = self.world.now + self.world.draw(0...limit)
    case 1:
      self.world.note(.fault, server.id, "its machine has an obstacle")
      server.changes?.obstruct(for: self.world.draw(0...1000 * milliseconds))
    case 2, 3: self.crashLeaderOfSlowDisks()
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

  /// The next leader then gets writes before it has committed the changes of this one.
  private func crashLeaderOfSlowDisks() {
    self.world.note(.fault, "all disks are slow")
    for server in self.servers { server.disk.latency = 20 * milliseconds...70 * milliseconds }
    self.world.executor.after(150 * milliseconds) {
      guard self.world.isChaotic, let leader = self.leader else { return }
      self.crash(leader)
      self.world.executor.after(700 * milliseconds) {
        if leader.process == nil, self.world.isChaotic { self.start(leader) }
      }
    }
    self.world.executor.after(900 * milliseconds) {
      for server in self.servers { server.disk.latency = self.world.profile.diskLatency }
    }
  }
}
