import Raft
import Testing

@Suite("Replication beside slow and silent peers", .timeLimit(.minutes(30)))
struct SlowPeerTests {
  @Test("Entries do not wait for heartbeats, however far apart these are")
  func rareHeartbeats() async throws {
    var configuration = TestCluster.configuration
    configuration.heartbeatInterval = .seconds(20)
    configuration.electionTimeoutMin = .seconds(50)
    configuration.electionTimeoutMax = .seconds(60)
    configuration.isHandoverAtShutdownEnabled = false
    try await withLeader(of: [1, 2, 3], configuration) { cluster, leader in
      for number in 0..<10 { _ = try await leader.write([UInt8(number)]) }
      let last = try await leader.write([10])
      for id: NodeID in [1, 2, 3] {
        // Also the commit of the last entry, which no further entry carries.
        try await cluster.node(id).until(.applied(atLeast: last))
      }
      #expect(leader.metrics.term == 1)
    }
  }

  @Test("A peer whose connection hangs holds up no write and not its own removal")
  func hungPeer() async throws {
    let gate = Gate(isOpen: true)
    var configuration = TestCluster.steady
    configuration.appendTimeout = .milliseconds(100)
    let hanging: @Sendable (any Transport) -> any Transport = {
      WrappingTransport($0) { $1.id == 3 ? HangingConnection(base: $0, gate: gate) : $0 }
    }
    try await withCluster(configuration, through: hanging) { cluster in
      defer { gate.open() }
      for id: NodeID in [1, 2, 3] { try cluster.start(id) }
      let leader = cluster.node(1)
      try await leader.bootstrap(with: [1, 2, 3].map(TestCluster.member))
      try await leader.until(.servingLeader)
      gate.close()
      for number in 0..<10 { _ = try await leader.write([UInt8(number)]) }
      let receipt = try await leader.changeMembership(.removeVoters([3]))
      #expect(receipt.membership.configurations == [[1, 2]])
      let last = try await leader.write([10])
      try await cluster.node(2).until(.applied(atLeast: last))
    }
  }
}

/// A connection that sends nothing while the gate is closed.
private struct HangingConnection: ForwardingConnection {
  let base: any PeerConnection
  let gate: Gate

  func willSend() async { await self.gate.pass() }
}
