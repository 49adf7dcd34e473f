import RaftStoreTesting
import TestPace
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Servers that an unsafe recovery left behind", .realTime, .timeLimit(.minutes(5)))
struct LeftBehindTests {
  private typealias Cluster = TestCluster<RaftServer<Entries>>

  /// Stops all servers, and continues with the first one and a write of 1.
  private static func recover(_ cluster: Cluster) async throws {
    try await cluster.stopAll()
    try await cluster.recoverFirst()
    try await cluster.start(1).write(1)
  }

  @Test(
    "A returning majority serves nothing, also after a restart while the recovered server is down",
    arguments: [true, false])
  func returningMajority(hasPeers: Bool) async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await Self.recover(cluster)
      for isRecoveredDown in [false, true] {
        if isRecoveredDown { try await cluster.stopAll() }
        for id in 2...3 { try await cluster.start(id) { if !hasPeers { $0.peers = [] } } }
        await cluster.clock.sleep(for: .seconds(10))
        for id in 2...3 {
          try await cluster.expect(id, isNotReady: "left behind")
          await expectError(.unavailable) { try await cluster[id].write(9) }
          await expectError(.unavailable) { _ = try await cluster[id].read { $0.numbers } }
        }
      }
      try await cluster[2].backUp(to: cluster.directory + "/backup", consistency: .local)
      #expect(try await cluster.start(1).write(2) == 2)
      try await cluster.abandon()
    }
  }

  @Test("They stay out although they were joined with their old data, and the successor stops")
  func joinedWithOldData() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await Self.recover(cluster)
      for id in 2...3 {
        let member = try await cluster.start(id).member
        try await cluster.expect(id, isNotReady: "left behind")
        _ = try await cluster[1].node.changeMembership(.addLearners([member]))
      }
      await cluster.clock.sleep(for: .seconds(3))
      try await cluster.stop(1)
      await cluster.clock.sleep(for: .seconds(10))
      for id in 2...3 { #expect(try cluster[id].problemKinds.contains(.rivalCluster)) }
      try await cluster.abandon()
    }
  }

  @Test(
    "A recovery beside an idle majority stops neither, also during a rolling restart",
    arguments: TestDepth.cases([true, false], sample: [false]))
  func mistake(hasPeers: Bool) async throws {
    try await TestCluster.run(Entries()) { cluster in
      await cluster.clock.sleep(for: .seconds(1))
      try await cluster.stop(1)
      try await cluster.recoverFirst()
      try await cluster.start(1).write(1)
      for id in [2, 3, 2] {
        await cluster.clock.sleep(for: .seconds(10))
        try await cluster.stop(id)
        await cluster.clock.sleep(for: .seconds(10))
        try await cluster.start(id) { if !hasPeers { $0.peers = [] } }.waitUntilReady()
      }
      await cluster.clock.sleep(for: .seconds(10))
      for id in 1...3 { #expect(try await cluster[id].readiness.passes) }
      #expect(try await cluster[2].write(9) == 1)
      #expect(cluster.count(ofMessage: "another cluster claims this server") > 0)
      // Nor would a corrupt member be rebuilt from the successor.
      let own = try cluster[3].node.metrics.cluster
      let survey = await PeerSurvey(
        of: cluster.addresses(1...2), as: try cluster[3].member, by: try cluster[3].transport)
      #expect(survey.finding(in: own, named: nil, without: 3, peers: []) != .majority)
      try await cluster.abandon()
    }
  }

  @Test("They are ready again when the recovery is given up", arguments: [true, false])
  func abandonedRecovery(hasPeers: Bool) async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(7)
      try await Self.recover(cluster)
      for id in 2...3 {
        try await cluster.start(id) { if !hasPeers { $0.peers = [] } }
        try await cluster.expect(id, isNotReady: "left behind")
      }
      try await cluster.stop(1, losingDisk: true)
      try await cluster.start(1)
      try await cluster.waitUntilReady()
      #expect(try await cluster[1].read { $0.numbers } == [7])
    }
  }
}
