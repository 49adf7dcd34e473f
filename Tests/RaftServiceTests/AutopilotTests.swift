import TestPace
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Servers look after their cluster", .realTime, .serialized, .timeLimit(.minutes(5)))
struct AutopilotTests {
  /// Runs a test on servers that remove dead voters.
  private static func removing(
    promotesLearners: Bool = false,
    body: @Sendable (TestCluster<RaftServer<Entries>>) async throws -> Void
  ) async throws {
    let policy = DeadVoterPolicy(after: .seconds(4), promotesLearners: promotesLearners)
    try await TestCluster.run(Entries(), configure: { $1.deadVoters = policy }, body: body)
  }

  // hashicorp/consul#4699
  @Test("A learner among the peers gets no vote, until it is promoted")
  func learner() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      try await cluster.start(1) { $0.joinsAsLearner = true }
      for id in 2...3 { try await cluster.start(id) }
      try await cluster.waitUntilReady()
      try await cluster.until(voters: [2, 3], learners: [1])
      #expect(try await cluster[1].write(7) == 1)
      for _ in 1...2 { try await cluster[1].promoteMember(1) }
      try await cluster.until(voters: [1, 2, 3])
      // The cluster knows the role, whatever the server is started with.
      try await cluster.stop(1, losingDisk: true)
      try await cluster.start(1) { $0.joinsAsLearner = true }
      try await cluster.waitUntilReady()
      try await cluster.until(voters: [1, 2, 3])
      await expectError(.notFound) { try await cluster[2].promoteMember(9) }
    }
  }

  @Test("A learner that has just stopped is not promoted, which would cost the majority")
  func deadLearner() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let id = try await cluster.start(4) { $0.joinsAsLearner = true }.member.id
      try await cluster.waitUntilReady()
      try await cluster.stop(3)
      try await cluster[1].write(7)
      try await cluster.stop(4)
      await expectError(.unavailable) { try await cluster[1].promoteMember(id, within: .zero) }
      #expect(try await cluster[1].write(8) == 2)
    }
  }

  @Test("A server that dies before it votes is removed, and replaced only below the minimum")
  func deadWhileJoining() async throws {
    try await Self.removing(promotesLearners: true) { cluster in
      try await cluster.start(4) { $0.joinsAsLearner = true }
      try await cluster.until(voters: [1, 2, 3], learners: [4])
      let dead = Member(id: 9, address: cluster.address(5), isPromotedWhenCaughtUp: true)
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].node.addLearner(dead, admission: .atOnce)
      try await cluster.wait { cluster.count(ofMessage: "dead voter removed") == 1 }
      try await cluster.until(voters: [1, 2, 3], learners: [4])
      try await cluster[1].removeMember(3)
      try await cluster.stop(3)
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].node.addLearner(dead, admission: .atOnce)
      try await cluster.until(voters: [1, 2, 4])
    }
  }

  @Test("A demoted leader stays a learner, also with a new disk")
  func demotion() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(7)
      try await cluster[1].transferLeadership(to: 3)
      for _ in 1...2 { try await cluster[1].demoteMember(3) }
      try await cluster.stop(3, losingDisk: true)
      try await cluster.start(3)
      try await cluster.waitUntilReady()
      try await cluster.until(voters: [1, 2], learners: [3])
      #expect(try await cluster[3].read { $0.numbers } == [7])
    }
  }

  @Test("A dead voter is removed, and returns with its data unless an operator has removed it too")
  func deadVoter() async throws {
    try await Self.removing { cluster in
      let id = try await cluster.start(4).member.id
      try await cluster.until(voters: [1, 2, 3, 4])
      try await cluster.stop(4)
      try await cluster.until(voters: [1, 2, 3])
      try await cluster[1].write(7)
      try await cluster.start(4)
      try await cluster.until(voters: [1, 2, 3, 4])
      #expect(try await cluster[4].read { $0.numbers } == [7])
      try await cluster.stop(4)
      try await cluster.until(voters: [1, 2, 3])
      #expect(
        try cluster[1].node.metrics.committedMembership.membership?.deadVoters.map(\.id) == [id])
      try await cluster[1].removeMember(id)
      try await cluster[1].read { _ in }
      #expect(try cluster[1].node.metrics.committedMembership.membership?.deadVoters == [])
    }
  }

  @Test("A dead voter returns although its log ends before its addition")
  func deadBeforeCatchingUp() async throws {
    try await Self.removing { cluster in
      let before = try cluster[1].node.metrics.effectiveMembership.membership
      try await cluster.start(4)
      try await cluster.until(voters: [1, 2, 3, 4])
      try await cluster.stop(4)
      try await cluster.until(voters: [1, 2, 3])
      // Without peers, it does not ask by its own log.
      let formation = try #require(await cluster.start(4) { $0.peers = [] }.formation)
      try await cluster.advance(by: .seconds(1))
      await formation.returnIfTakenForDead(by: before)
      try await cluster.until(voters: [1, 2, 3, 4])
    }
  }

  // hashicorp/consul#5922, hashicorp/raft-autopilot#55
  @Test("At the minimum, a dead voter is kept until a learner can take its place")
  func replacement() async throws {
    try await Self.removing(promotesLearners: true) { cluster in
      try await cluster.stop(3)
      try await cluster.wait { cluster.count(ofMessage: "silent voter is kept") > 0 }
      try await cluster.until(voters: [1, 2, 3])
      try await cluster.start(4) { $0.joinsAsLearner = true }
      try await cluster.until(voters: [1, 2, 4])
      try await cluster.start(3)
      try await cluster.until(voters: [1, 2, 4], learners: [3])
      try await cluster.waitUntilReady()
    }
  }

  @Test("The leadership returns to the preferred zone, which a restart can change")
  func preference() async throws {
    @Sendable func configure(_ id: Int, preferring zone: String)
      -> @Sendable (inout ServerOptions) -> Void
    {
      { ($0.zone, $0.preferredZone) = (["A", "b ", " C"][id - 1], zone) }
    }
    try await TestCluster.stage(Entries()) { cluster in
      for id in 1...3 { try await cluster.start(id, configure(id, preferring: "c")) }
      try await cluster.wait { try cluster[3].node.isLeader }
      #expect(try cluster[3].node.member(2)?.zone == "b")
      for id in [3, 2] {
        try await cluster.stop(id)
        try await cluster.start(id, configure(id, preferring: "B"))
        try await cluster.waitUntilReady()
      }
      try await cluster.wait {
        try cluster[2].node.isLeader && cluster[2].node.member(3)?.isPreferredLeader == false
      }
    }
  }

  @Test("The membership takes over the metadata of a restarted server")
  func metadata() async throws {
    try await TestCluster.run(Entries()) {
      $1.metadata = ["http": "old", "rack": "7"]
    } body: { cluster in
      try await cluster.stop(3)
      try await cluster.start(3) { $0.metadata = ["http": "new"] }
      try await cluster.wait {
        try cluster[1].node.member(3)?.metadata == ["http": "new", "rack": "7"]
      }
    }
  }

  @Test("Settings that cannot work are rejected")
  func invalidSettings() async throws {
    let changes: [@Sendable (inout ServerOptions) -> Void] = [
      { $0.deadVoters = DeadVoterPolicy(after: .seconds(1)) },
      { $0.deadVoters = DeadVoterPolicy(after: .seconds(600), minimumVoters: 2) },
      { $0.zone = String(repeating: "z", count: 129) }, { $0.zone = "a\u{7}" },
      { ($0.zone, $0.preferredZone) = (" ", "a") },
    ]
    try await TestCluster.stage(Entries()) { cluster in
      for change in changes { await expectError(.invalid) { try await cluster.start(1, change) } }
      try await cluster.abandon()
    }
  }
}

extension TestCluster where Server == RaftServer<Entries> {
  /// Waits until all running servers know these members, by the numbers in their addresses.
  func until(
    voters: [Int], learners: [Int] = [], file: String = #fileID, line: Int = #line
  ) async throws {
    try await self.wait(file: file, line: line) {
      try self.numbers.allSatisfy { number in
        guard let membership = try self[number].node.metrics.committedMembership.membership else {
          return false
        }
        let found = [membership.voters, membership.learners].map { ids in
          ids.compactMap { id in
            (1...7).first { self.address($0) == membership.member(id)?.address }
          }
          .sorted()
        }
        return !membership.isJoint && found == [voters, learners]
      }
    }
  }
}
