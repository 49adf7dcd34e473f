import RaftTesting
import Testing

@Suite("Timers")
struct TimerTests {
  @Test("A timer fires once and on time, although its leader has crashed (rabbitmq/ra#207)")
  func failover() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      let due = try await cluster.follower.write(Alarms.Arm(name: "a", seconds: 3600))
      let crashed = try await cluster.crash(.leader)
      try await cluster.advance(by: .seconds(3500))
      #expect(try await cluster.leader.read { $0.rung }.isEmpty)
      try await cluster.advance(by: .seconds(200))
      try await cluster.restart(crashed)
      let rung = try await cluster[crashed].read { $0.rung }
      #expect(rung.map(\.name) == ["a"])
      #expect(rung.allSatisfy { $0.time >= due && $0.time - due < .seconds(5) })
    }
  }

  @Test("Timers fire in the order of their times, unless they are replaced or cancelled")
  func order() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      let server = try await cluster.follower
      for (name, seconds) in [("late", 900), ("moved", 100), ("gone", 200), ("early", 50)] {
        try await server.write(Alarms.Arm(name: name, seconds: seconds))
      }
      try await server.write(Alarms.Arm(name: "moved", seconds: 400, repetitions: 2))
      try await server.write(Alarms.Disarm(name: "gone"))
      try await cluster.advance(by: .seconds(3600))
      #expect(try await server.read { $0.names } == ["early", "moved", "moved", "late", "moved"])
    }
  }

  @Test("A leader that is cut off when a timer is due does not fire it again (etcd-io/etcd#7320)")
  func formerLeader() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      try await cluster.leader.write(Alarms.Arm(name: "a", seconds: 0, repetitions: 20))
      let isolated = try await cluster.isolate(.leader)
      try await cluster.advance(by: .seconds(30))
      try await cluster.heal()
      try await cluster.advance(by: .seconds(30))
      #expect(try await cluster[isolated].read { $0.rung.count } == 21)
    }
  }

  @Test("Timers outlast snapshots, restarts and lost disks", arguments: [false, true])
  func snapshots(usesNode: Bool) async throws {
    try await TestCluster.run(Alarms()) {
      $1.configuration.entriesKept = 0
    } body: { cluster in
      for (name, seconds) in [("a", 600), ("b", 1200)] {
        let (leader, alarm) = (try await cluster.leader, Alarms.Arm(name: name, seconds: seconds))
        // The node's own writes have no envelope.
        if usesNode {
          _ = try await leader.node.write(AnyOperation(alarm))
        } else {
          try await leader.write(alarm)
        }
      }
      try await cluster.takeSnapshots()
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      try await cluster.advance(by: .seconds(900))
      try await cluster.empty(1)
      try await cluster[1].waitUntilReady()
      try await cluster[1].transferLeadership(to: 1)
      try await cluster.advance(by: .seconds(900))
      #expect(try await cluster[1].read { $0.names } == ["a", "b"])
    }
  }

  @Test("A group stays silent until its timer is due, also after all hosts have restarted")
  func idleGroup() async throws {
    try await TestCluster.runHosts { _ in
      Alarms()
    } body: { cluster in
      try await cluster[1].createGroup("acme")
      try await cluster.follower(of: "acme").write(Alarms.Arm(name: "a", seconds: 3600))
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      let hosts = try cluster.ids.map { try cluster[$0] }
      func isSilent() async -> Bool {
        for host in hosts {
          guard case let status = await host.status, status.replicaCount == 1,
            status.awakeCount == 0
          else { return false }
        }
        return true
      }
      try await cluster.advance(by: .seconds(60))
      try await cluster.wait { await isSilent() }
      let group = try await hosts[0].group("acme")
      let last = group.node.metrics.lastLogID
      try await cluster.advance(by: .seconds(3000))
      #expect(await isSilent())
      #expect(group.node.metrics.lastLogID == last)
      try await cluster.advance(by: .seconds(600))
      #expect(try await group.read(.local) { $0.names } == ["a"])
      #expect(try await group.pendingEffects().map { $0.id.prefix(5) } == ["acme/"])
      #expect(await hosts[0].prometheusText.contains("raft_effects_pending 1\n"))
    }
  }
}

extension TestCluster {
  /// Has each running server build a snapshot of all acknowledged writes, and purge its log.
  func takeSnapshots<Machine>() async throws where Server == RaftServer<Machine> {
    for id in self.running {
      try await self[id].read { _ in }
      let node = try self[id].node
      let applied = node.metrics.applied
      node.triggers.buildSnapshot()
      try await self.wait { node.metrics.snapshot?.index ?? 0 >= applied?.index ?? 0 }
      if let applied { node.triggers.purgeLog(through: applied.index) }
    }
  }
}
