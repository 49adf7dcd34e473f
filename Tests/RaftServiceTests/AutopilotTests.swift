import RaftService
import TestPace
import Testing

@Suite("Servers look after their cluster", .realTime, .serialized, .timeLimit(.minutes(5)))
struct AutopilotTests {
  private static func removing(promotesLearners: Bool = false) -> (inout ServerOptions) -> Void {
    {
      $0.configuration.shortenElections()
      $0.deadVoters = DeadVoterPolicy(after: .seconds(2), promotesLearners: promotesLearners)
    }
  }

  // hashicorp/consul#4699
  @Test("A learner among the peers gets no vote, until it is promoted")
  func learner() async throws {
    try await PeerGroup.with(starting: 0) { group in
      try await group.start(0) { $0.joinsAsLearner = true }
      for index in 1...2 { try await group.start(index) }
      try await group.waitUntilReady()
      try await group.until(voters: [1, 2], learners: [0])
      #expect(try await group[0].write(7, within: PeerGroup.limit) == 1)
      for _ in 1...2 { try await group[0].promoteMember(1, within: PeerGroup.limit) }
      try await group.until(voters: [0, 1, 2])
      // The cluster knows the role, whatever the server is started with.
      try await group.stop(0, losingDisk: true)
      try await group.start(0) { $0.joinsAsLearner = true }
      try await group.waitUntilReady()
      try await group.until(voters: [0, 1, 2])
      await group.expect(.notFound) { try await group[1].promoteMember(9) }
    }
  }

  @Test("A learner that has just stopped is not promoted, which would cost the majority")
  func deadLearner() async throws {
    try await PeerGroup.with { group in
      let id = try await group.start(3) { $0.joinsAsLearner = true }.member.id
      try await group.waitUntilReady()
      try await group.stop(2)
      try await group[0].write(7, within: PeerGroup.limit)
      try await group.stop(3)
      await group.expect(.unavailable) { try await group[0].promoteMember(id, within: .zero) }
      #expect(try await group[0].write(8, within: PeerGroup.limit) == 2)
    }
  }

  @Test("A server that dies before it votes is removed, and replaced only below the minimum")
  func deadWhileJoining() async throws {
    let configure = Self.removing(promotesLearners: true)
    try await PeerGroup.with(configure) { group in
      try await group.start(3) {
        configure(&$0)
        $0.joinsAsLearner = true
      }
      try await group.until(voters: [0, 1, 2], learners: [3])
      let dead = Member(id: 9, address: group.addresses[4], isPromotedWhenCaughtUp: true)
      try await group[0].transferLeadership(to: 1, within: PeerGroup.limit)
      try await group[0].node.addLearner(dead, admission: .atOnce)
      try await PeerGroup.until { group.count(ofMessage: "dead voter removed") == 1 }
      try await group.until(voters: [0, 1, 2], learners: [3])
      try await group[0].removeMember(3, within: PeerGroup.limit)
      try await group.stop(2)
      try await group[0].transferLeadership(to: 1, within: PeerGroup.limit)
      try await group[0].node.addLearner(dead, admission: .atOnce)
      try await group.until(voters: [0, 1, 3])
    }
  }

  @Test("A demoted leader stays a learner, also with a new disk")
  func demotion() async throws {
    try await PeerGroup.with { group in
      try await group[0].write(7, within: PeerGroup.limit)
      try await group[0].transferLeadership(to: 3, within: PeerGroup.limit)
      for _ in 1...2 { try await group[0].demoteMember(3, within: PeerGroup.limit) }
      try await group.stop(2, losingDisk: true)
      try await group.start(2)
      try await group.waitUntilReady()
      try await group.until(voters: [0, 1], learners: [2])
      #expect(try await group[2].read(within: PeerGroup.limit) { $0.numbers } == [7])
    }
  }

  @Test("A dead voter is removed, and returns with its data unless an operator has removed it too")
  func deadVoter() async throws {
    try await PeerGroup.with(Self.removing()) { group in
      let id = try await group.start(3, Self.removing()).member.id
      try await group.until(voters: [0, 1, 2, 3])
      try await group.stop(3)
      try await group.until(voters: [0, 1, 2])
      try await group[0].write(7, within: PeerGroup.limit)
      try await group.start(3, Self.removing())
      try await group.until(voters: [0, 1, 2, 3])
      #expect(try await group[3].read(within: PeerGroup.limit) { $0.numbers } == [7])
      try await group.stop(3)
      try await group.until(voters: [0, 1, 2])
      #expect(
        try group[0].node.metrics.committedMembership.membership?.deadVoters.map(\.id) == [id])
      try await group[0].removeMember(id, within: PeerGroup.limit)
      try await group[0].read(within: PeerGroup.limit) { _ in }
      #expect(try group[0].node.metrics.committedMembership.membership?.deadVoters == [])
    }
  }

  // hashicorp/consul#5922, hashicorp/raft-autopilot#55
  @Test("At the minimum, a dead voter is kept until a learner can take its place")
  func replacement() async throws {
    let configure = Self.removing(promotesLearners: true)
    try await PeerGroup.with(configure) { group in
      try await group.stop(2)
      try await PeerGroup.until { group.count(ofMessage: "silent voter is kept") > 0 }
      try await group.until(voters: [0, 1, 2])
      try await group.start(3) {
        configure(&$0)
        $0.joinsAsLearner = true
      }
      try await group.until(voters: [0, 1, 3])
      try await group.start(2, configure)
      try await group.until(voters: [0, 1, 3], learners: [2])
      try await group.waitUntilReady()
    }
  }

  @Test("The leadership returns to the preferred zone, which a restart can change")
  func preference() async throws {
    func configure(_ index: Int, preferring zone: String) -> (inout ServerOptions) -> Void {
      {
        $0.configuration.shortenElections()
        ($0.zone, $0.preferredZone) = (["A", "b ", " C"][index], zone)
      }
    }
    try await PeerGroup.with(starting: 0) { group in
      for index in 0...2 { try await group.start(index, configure(index, preferring: "c")) }
      try await PeerGroup.until { try group[2].node.isLeader }
      #expect(try group[2].node.member(2)?.zone == "b")
      for index in [2, 1] {
        try await group.stop(index)
        try await group.start(index, configure(index, preferring: "B"))
        try await group.waitUntilReady()
      }
      try await PeerGroup.until {
        try group[1].node.isLeader && group[1].node.member(3)?.isPreferredLeader == false
      }
    }
  }

  @Test("The membership takes over the metadata of a restarted server")
  func metadata() async throws {
    try await PeerGroup.with {
      $0.metadata = ["http": "old", "rack": "7"]
    } body: { group in
      try await group.stop(2)
      try await group.start(2) { $0.metadata = ["http": "new"] }
      try await PeerGroup.until {
        try group[0].node.member(3)?.metadata == ["http": "new", "rack": "7"]
      }
    }
  }

  @Test("Settings that cannot work are rejected")
  func invalidSettings() async throws {
    let changes: [(inout ServerOptions) -> Void] = [
      { $0.deadVoters = DeadVoterPolicy(after: .seconds(1)) },
      { $0.deadVoters = DeadVoterPolicy(after: .seconds(600), minimumVoters: 2) },
      { $0.zone = String(repeating: "z", count: 129) }, { $0.zone = "a\u{7}" },
      { ($0.zone, $0.preferredZone) = (" ", "a") },
    ]
    try await PeerGroup.with(starting: 0) { group in
      for change in changes { await group.expect(.invalid) { try await group.start(0, change) } }
    }
  }
}

extension PeerGroup {
  /// Waits until all running servers know these members, by the indexes of their addresses.
  fileprivate func until(
    voters: [Int], learners: [Int] = [], sourceLocation: SourceLocation = #_sourceLocation
  ) async throws {
    try await Self.until(sourceLocation: sourceLocation) {
      try self.numbers.allSatisfy { number in
        guard let membership = try self[number].node.metrics.committedMembership.membership else {
          return false
        }
        let found = [membership.voters, membership.learners].map { ids in
          ids.compactMap { self.addresses.firstIndex(of: membership.member($0)?.address ?? "") }
            .sorted()
        }
        return !membership.isJoint && found == [voters, learners]
      }
    }
  }
}
