import RaftCommandLine
import RaftService
import RaftTesting

// The activities of operators, and of a cluster that looks after itself.
extension Deployment {
  /// Transfers the leadership.
  var transfers: Activity {
    Activity("transfers", rounds: 6) { (_: Int) in
      let successor = try await self.follower
      try await successor.transferLeadership(to: successor.member.id)
      try await successor.send(.count)
      try require(try await self.leader.member.id == successor.member.id)
    }
  }

  /// Cuts the leader off until the others have elected a new one.
  var elections: Activity {
    Activity("elections", rounds: 8) { (_: Int) in
      let former = try await self.leader.member.id
      try await self.cluster.isolate(former)
      let leader = try await self.leader
      try require(leader.member.id != former)
      try await leader.send(.count)
      try await self.cluster.heal()
    }
  }

  /// Builds a snapshot on every replica, and purges the logs.
  var snapshots: Activity {
    Activity("snapshots", rounds: 8) { (_: Int) in
      try await self.leader.send(.count)
      try await self.compactLogs()
    }
  }

  /// Writes a backup, and deletes it.
  var backups: Activity {
    Activity("backups", rounds: 6) { (_: Int) in
      try await self.leader.send(.count)
      let directory = try TemporaryDirectory(prefix: "raft-aging-")
      defer { directory.remove() }
      try await self.backUp(to: directory.path + "/backup")
    }
  }

  /// Asks a server for its metrics, its status and its probes.
  var scrapes: Activity {
    Activity("scrapes", rounds: 9) { (round: Int) in
      try await self.scrape(self.cluster.ids[round % self.cluster.ids.count])
    }
  }

  /// Lets a second pass, with all its heartbeats.
  var idleSeconds: Activity {
    Activity("idle-seconds", rounds: 8) { (_: Int) in await self.pass(.seconds(1)) }
  }

  /// Lets an hour pass in a few jumps, for the work that is due only rarely.
  var idleHours: Activity {
    Activity("idle-hours", rounds: 3) { (_: Int) in
      try await self.cluster.advance(by: .seconds(3600))
    }
  }
}
