import Raft
import RaftMemoryStore
import Testing

@Suite("Switches for a node's automatic actions", .timeLimit(.minutes(30)))
struct SwitchTests {
  @Test(
    "A leader without heartbeats loses its quorum; a manual one or the switch restores it")
  func heartbeats() async throws {
    try await withSoloNode(SoloNode(transport: ScriptedTransport.obedient)) { solo, _ in
      try await solo.lead(with: [2, 3])
      #expect(solo.node.switches.isHeartbeatEnabled)
      solo.node.switches.isHeartbeatEnabled = false
      #expect(!solo.node.switches.isHeartbeatEnabled && solo.node.switches.isElectionEnabled)
      try await Self.contact(false, of: solo.node)
      solo.node.triggers.heartbeat()
      try await Self.contact(true, of: solo.node)
      try await Self.contact(false, of: solo.node)
      solo.node.switches.isHeartbeatEnabled = true
      try await Self.contact(true, of: solo.node)
    }
  }

  private static func contact(_ holds: Bool, of node: RaftNode<GatedLedger>) async throws {
    try await node.until("contact \(holds)") { $0.hasQuorumContact == holds }
  }

  @Test("Where elections are off, nobody leads after the leader until an election is triggered")
  func elections() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      let rest = others(than: leader.id)
      for id in rest { cluster.node(id).switches.isElectionEnabled = false }
      for id in rest { _ = try await cluster.node(id).withState { _ in } }
      cluster.network.isolate(leader.id)
      let term = leader.metrics.term
      await #expect(throws: WaitError.self) {
        try await cluster.node(rest[0]).wait(
          for: WaitCondition("a new round") { $0.term > term }, within: .milliseconds(800))
      }
      cluster.node(rest[1]).triggers.startElection()
      try await cluster.node(rest[1]).until(.servingLeader)
    }
  }

  @Test("A node may start with everything switched off, and is as its configuration says")
  func starts() async throws {
    var configuration = SoloNode.configuration
    configuration.isTickEnabled = false
    configuration.isPreVoteEnabled = false
    try await withSoloNode(SoloNode(configuration)) { solo, _ in
      let switches = solo.node.switches
      #expect(!switches.isTickEnabled && !switches.isPreVoteEnabled)
      #expect(switches.isHeartbeatEnabled && switches.isElectionEnabled)
      switches.isPreVoteEnabled = true
      switches.isTickEnabled = true
      #expect(solo.node.switches.isTickEnabled && solo.node.switches.isPreVoteEnabled)
      try await solo.lead()
    }
  }
}
