import RaftService
import RaftTesting

// The activities that consist of calls to a server.
extension Deployment {
  /// Writes at the leader and at a follower: alone, in a batch, and with an error.
  var writes: Activity {
    Activity("writes", rounds: 12) { (_: Int) in
      let follower = try await self.follower
      let first = try await self.leader.send(.count)
      let batch = [Request.count, .reject, .count].map(Machine.command)
      let counts = try await follower.write(contentsOf: batch).map { try? Machine.count(in: $0) }
      try require(counts == [first + 1, nil, first + 2])
    }
  }

  /// Writes with a new idempotency key and repeats that write, while older keys expire.
  var keys: Activity {
    Activity("keys", rounds: 12) { (round: Int) in
      let first = try await self.follower.send(.count, key: uniqueName("key", round))
      let repeated = try await self.leader.send(.count, key: uniqueName("key", round))
      try require(repeated == first)
      await self.pass(SmallLimits.keyLifetime / 8)
    }
  }

  var queries: Activity {
    Activity("queries", rounds: 12) { (_: Int) in
      let leader = try await self.leader
      let count = try await leader.count
      try require(try await self.follower.count == count)
      try require(try await Machine.count(at: leader, .local) == count)
    }
  }

  /// Takes a lock with a new name, writes under it, and holds it until its lease is renewed.
  var locks: Activity {
    Activity("locks", rounds: 6) { (round: Int) in
      let lease: Duration = .milliseconds(600)
      let follower = try await self.follower
      try await follower.withLock(uniqueName("lock", round), lease: lease) { lock in
        _ = try Machine.count(in: try await lock.write(Machine.command(.count)))
        await self.pass(lease / 2)
      }
      try require(try await follower.coordination.holders(of: uniqueName("lock", round)).isEmpty)
    }
  }

  /// Writes through a client that stays, and reads through one that is created and closed.
  var clients: Activity {
    Activity("clients", rounds: 12) {
      let lasting = self.makeClient()
      return { _ in
        let count = try Machine.count(in: try await lasting.write(Machine.command(.count)))
        let passing = self.makeClient()
        try require(try await Machine.count(by: passing) == count)
        await passing.close()
        await self.pass(SmallLimits.keyLifetime / 8)
      }
    }
  }
}
