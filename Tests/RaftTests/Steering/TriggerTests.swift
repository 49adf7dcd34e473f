import Raft
import Testing

@Suite("Manual triggers", .timeLimit(.minutes(30)))
struct TriggerTests {
  @Test("A voter that never stands by itself leads after a triggered election")
  func stands() async throws {
    var configuration = TestCluster.configuration
    configuration.electionPriority = .never
    configuration.isHandoverAtShutdownEnabled = false
    try await withLeader(of: [1, 2, 3], configuration) { cluster, old in
      await cluster.stop(old.id)
      let node = cluster.node(others(than: old.id)[0])
      await #expect(throws: WaitError.self) {
        try await node.wait(for: .servingLeader, within: .milliseconds(600))
      }
      node.triggers.startElection(.atOnce)
      try await node.until(.servingLeader)
    }
  }

  @Test("A forced election waits for the end of the follower's promise to an active leader")
  func promised() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      let follower = cluster.node(others(than: leader.id)[0])
      let term = leader.metrics.term
      follower.triggers.startElection(.atOnce)
      _ = try await leader.write([1])
      #expect(try await follower.withState { $0.state } == .follower)
      #expect(leader.metrics.term == term)
    }
  }

  @Test(
    "A log is purged by hand through the requested index, and a peer that needs it gets a snapshot")
  func purges() async throws {
    var configuration = TestCluster.configuration
    configuration.snapshotAfter = nil
    try await withLeader(of: [1, 2, 3], configuration) { cluster, leader in
      let away = others(than: leader.id)[0]
      await cluster.stop(away)
      for number in 0..<10 as Range<UInt8> { _ = try await leader.write([number]) }
      let end = try #require(leader.metrics.applied?.index)
      leader.triggers.purgeLog(through: end)
      #expect(try await leader.withState { $0.purged } == nil)
      leader.triggers.buildSnapshot()
      try await leader.until(.snapshot(atLeast: end))
      #expect(leader.metrics.purged == nil)
      leader.triggers.purgeLog(through: end)
      #expect(try await leader.withState { $0.purged?.index } == end)
      let again = try cluster.start(away)
      try await again.until(.snapshot(atLeast: end))
      #expect(try await again.lines().count == 10)
    }
  }
}
