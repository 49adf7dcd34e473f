import RaftFileStore
import RaftFiles
import RaftStoreTesting
import RaftTesting
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

@Suite("The health of a server")
struct HealthTests {
  private struct Tally: SynchronousStateMachine, Codable {
    var count = 0

    mutating func apply(_ command: Int, in context: ApplyContext) { self.count += command }
  }

  private static func machine(for replica: HostedReplica) -> Tally { Tally() }

  private static func problems(of server: RaftServer<some StateMachine>) async -> [String: Bool] {
    let problems = await server.status.health?.problems ?? []
    return Dictionary(problems.map { ($0.kind, $0.affectsWrites) }) { $0 || $1 }
  }

  @Test("Each batch is timed, and a healthy cluster has no problem")
  func healthy() async throws {
    try await TestCluster.run(Tally()) { cluster in
      let (leader, follower) = try await (cluster.leader, cluster.follower)
      for _ in 0..<5 { try await follower.write(1) }
      try await follower.write(contentsOf: [1, 1, 1])
      let (own, other) = try await (
        #require(leader.status.health), #require(follower.status.health)
      )
      #expect(own.problems == [] && other.problems == [])
      #expect(own.commit.count == 6 && own.writeCount == 8 && other.commit.median == nil)
      #expect(other.apply.count >= 6 && other.sync.count >= 6)
      #expect(await leader.prometheusText.contains("raft_commit_seconds_bucket{le=\"+Inf\"} 6\n"))
      try await cluster.advance(by: .seconds(45))
      #expect(await leader.status.health?.commit.median == nil)
    }
  }

  @Test("A transfer to a dead or stalled voter holds up no write", arguments: [false, true])
  func failingTransfer(isDead: Bool) async throws {
    try await TestCluster.run(Tally()) { cluster in
      let server = try cluster[1]
      try await server.transferLeadership(to: 1)
      if isDead { try await cluster.crash(2) } else { cluster.hangDisk(of: 2, limit: .seconds(1)) }
      try await server.write(1)
      let transfer = cluster.task {
        try await server.transferLeadership(to: 2, within: .seconds(3))
      }
      for _ in 0..<10 {
        // `advance` would wait for the stalled voter until long after the transfer.
        await cluster.clock.sleep(for: .milliseconds(200))
        try await server.write(1, within: .milliseconds(100))
      }
      await #expect(throws: ClusterError.self) {
        try await cluster.clock.attending { try await transfer.value }
      }
      cluster.hangDisk(of: nil)
    }
  }

  @Test("A failed snapshot is named until another succeeds")
  func failedSnapshot() async throws {
    try await TestCluster.run(Tally()) { cluster in
      let server = try cluster[1]
      try await server.write(1)
      // The second snapshot has the index of the first.
      for build in [server.node.triggers.buildSnapshot, server.node.core.rebuildSnapshot] {
        try cluster.disk(1).failNext(.rename, with: .noSpace)
        for problems in [["snapshot_failing": false], [:]] {
          build()
          try await cluster.advance(by: .seconds(1))
          #expect(await Self.problems(of: server) == problems)
        }
      }
    }
  }

  @Test("A host names the failed snapshot of a group")
  func failedSnapshotOfGroup() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { hosts in
      try await hosts[1].createGroup("a")
      let group = try await hosts[1].group("a")
      try await group.write(1)
      try await hosts.advance(by: .seconds(1))
      try hosts.disk(1).failNext(.rename, with: .noSpace)
      for problems in [["snapshot_failing": false], [:]] {
        group.node.triggers.buildSnapshot()
        try await hosts.advance(by: .seconds(2))
        #expect(try await Self.problems(of: hosts[1].registry) == problems)
      }
    }
  }

  @Test("A server does not report free space in the name of another")
  func spaceOfAnother() async throws {
    try await TestCluster.run(Tally()) { cluster in
      let request = ServiceRequest(name: Calls.space.name, body: [UInt8](message: 2 as NodeID))
      #expect(try await cluster[2].replica.calls.respond(to: request) != nil)
      let other = try cluster[3].replica.calls
      await #expect(throws: ClusterError.self) { try await other.respond(to: request) }
    }
  }

  @Test("A slow disk is named while it is slow")
  func slowDisks() async throws {
    try await TestCluster.run(Tally()) { cluster in
      let leader = try await cluster.leader
      try await cluster.advance(by: .seconds(45))
      let now = leader.node.clock.now()
      for _ in 0..<5 {
        for stage in [WriteMonitor.Stage.sync, .commit] {
          leader.shared.monitor.record(stage, from: now + .milliseconds(-700), to: now)
        }
      }
      #expect(await Self.problems(of: leader) == ["slow_disk": false, "slow_commits": true])
      #expect(await leader.prometheusText.contains("raft_server_problem{kind=\"slow_disk\"} 1\n"))
      for _ in 0..<20 { try await leader.write(1) }
      #expect(await Self.problems(of: leader) == [:])
    }
  }

  @Test("Failed writes affect the status only while they go on")
  func failedWrites() async throws {
    try await TestCluster.run(Tally()) { cluster in
      let server = try await cluster[cluster.isolate(.follower)]
      _ = try? await server.write(1, within: .seconds(2))
      #expect(await Self.problems(of: server)["writes_failing"] == false)
      for _ in 0..<5 { _ = try? await server.write(1, within: .seconds(2)) }
      #expect(await Self.problems(of: server)["writes_failing"] == true)
      #expect(await server.status.health?.failedWriteCount == 6)
      try await cluster.heal()
      try await cluster.advance(by: .seconds(16))
      #expect(await Self.problems(of: server) == ["writes_failing": false])
      try await cluster.advance(by: .seconds(60))
      #expect(await Self.problems(of: server) == [:])
      try await cluster.isolate(server.node.id)
      for _ in 0..<2 { _ = try? await server.write(1) }
      #expect(await Self.problems(of: server)["writes_failing"] == true)
      try await cluster.heal()
    }
  }

  @Test("Rare timeouts among good writes do not affect the status")
  func rareTimeouts() async throws {
    try await TestCluster.run(Tally()) { cluster in
      let leader = try await cluster.leader
      for _ in 0..<2 {
        leader.node.noteFailedWrite(.outcomeUnknown, "timeout")
        for _ in 0..<12 { try await leader.write(1) }
        try await cluster.advance(by: .seconds(6))
      }
      #expect(await Self.problems(of: leader) == ["writes_failing": false])
      // The good writes between them do not hide a later outage.
      for _ in 0..<50 { try await leader.write(1) }
      for _ in 0..<4 {
        leader.node.noteFailedWrite(.outcomeUnknown, "timeout")
        try await cluster.advance(by: .seconds(2))
      }
      #expect(await Self.problems(of: leader) == ["writes_failing": true])
    }
  }

  @Test("A busy group does not hide one whose writes all fail")
  func failingGroup() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { hosts in
      for name in ["busy", "bad"] { try await hosts[1].createGroup(name) }
      let (busy, bad) = try await (hosts[1].group("busy"), hosts[1].group("bad"))
      for _ in 0..<4 {
        for group in [bad, busy] { group.node.noteFailedWrite(.outcomeUnknown, "timeout") }
        for _ in 0..<12 { try await busy.write(1) }
        try await hosts.advance(by: .seconds(2))
      }
      let problems = try await hosts[1].registry.status.health?.problems ?? []
      #expect(problems.map(\.description) == ["writes fail in the group 'bad': timeout"])
    }
  }

  @Test("A timeout beside each large batch of a group does not affect the status")
  func rareTimeoutsOfGroup() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { hosts in
      try await hosts[1].createGroup("a")
      let group = try await hosts[1].group("a")
      for _ in 0..<4 {
        group.node.noteFailedWrite(.outcomeUnknown, "timeout")
        _ = try await group.write(contentsOf: Array(repeating: 1, count: 50))
        try await hosts.advance(by: .seconds(2))
      }
      #expect(try await Self.problems(of: hosts[1].registry)["writes_failing"] == false)
    }
  }

  @Test("Failures count together if each group has only one")
  func failingGroups() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { hosts in
      let names = ["a", "b", "c", "d"]
      for name in names { try await hosts[1].createGroup(name) }
      try await hosts.advance(by: .seconds(5))
      for name in names {
        try await hosts[1].group(name).node.noteFailedWrite(.outcomeUnknown, "timeout")
        try await hosts.advance(by: .seconds(2))
      }
      #expect(try await Self.problems(of: hosts[1].registry)["writes_failing"] == true)
    }
  }

  @Test("A backup gives up a snapshot that never finishes")
  func endlessSnapshot() async throws {
    try await TestCluster.run(Tally()) { cluster in
      let server = try await cluster.follower
      try await server.write(1)
      cluster.hangDisk(of: Int(server.node.id.rawValue))
      defer { cluster.hangDisk(of: nil) }
      let error = await #expect(throws: ClusterError.self) {
        try await server.node.clock.attending {
          _ = try await server.backupSource(.local, within: .seconds(2))
        }
      }
      #expect(error?.message.contains("does not finish") == true)
    }
  }

  @Test("A host names its full disk, and does not blame the groups for one that hangs")
  func disksOfHost() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { _, options in
      options.store.reserveSize = 128 << 10
    } body: { hosts in
      for name in ["a", "b"] { try await hosts[1].createGroup(name) }
      let (host, disk) = try (hosts[3], hosts.disk(3))
      try await host.registry.transferLeadership(to: 3)
      hosts.hangDisk(of: 3, limit: .seconds(1))
      try await hosts.wait { await Self.problems(of: host.registry)["disk_stalled"] == true }
      try await hosts.wait {
        try hosts[1].registry.node.isLeader || hosts[2].registry.node.isLeader
      }
      for name in ["a", "b"] { try await hosts[1].group(name).write(1) }
      try await hosts.advanceWhileLagging(by: .seconds(5))
      let text = await host.prometheusText
      #expect(text.contains("\nraft_groups_unavailable 0\n"))
      #expect(!text.contains("\nraft_disk_stalled_milliseconds 0\n"))
      hosts.hangDisk(of: nil)
      try await hosts.wait { await Self.problems(of: host.registry) == [:] }
      disk.capacity = 1 << 40
      disk.capacity = try 1 << 40 - disk.availableBytes(at: "/") + 1000
      try await hosts.wait {
        _ = try? await hosts[1].group("b").write(1)
        return await host.prometheusText.contains("\nraft_disk_short 1\n")
      }
      #expect(await Self.problems(of: host.registry)["disk_full"] == true)
      #expect(await !host.readiness.description.contains("catching up"))
      disk.capacity = nil
    }
  }
}
