import Raft
import RaftMemoryStore
import Testing

@Suite("Witnesses join, lose their disks and follow leaders that leave", .timeLimit(.minutes(30)))
struct WitnessJoiningTests {
  /// Two replicas and a witness that joined last.
  private static func form(_ cluster: TestCluster) async throws -> RaftNode<Ledger> {
    let leader = try await cluster.form([1, 2])
    _ = try await leader.write([1])
    try cluster.start(3, as: .witness)
    let receipt = try await leader.addVoter(TestCluster.witness(3))
    #expect(receipt.membership.isVoter(3) && receipt.membership.isWitness(3))
    return leader
  }

  @Test("A witness joins in one call, says what it is, and its vote is worth a server")
  func join() async throws {
    try await withCluster { cluster in
      let leader = try await Self.form(cluster)
      #expect(cluster.node(3).metrics.role == .witness && leader.metrics.role == .replica)
      #expect("\(cluster.node(3).metrics)".hasPrefix("node 3 Follower (witness)"))
      await cluster.stop(leader.id == 1 ? 2 : 1)
      _ = try await leader.write([2])
    }
  }

  @Test("A witness that lost its disk is brought back by one call")
  func rebuild() async throws {
    try await withCluster { cluster in
      let leader = try await Self.form(cluster)
      await cluster.stop(3)
      try cluster.startAnew(3, as: .witness)
      try await leader.until("replaced") { $0.replaced == [3] }
      let incarnation = leader.metrics.replication.first { $0.id == 3 }?.replacedBy
      let receipt = try await leader.addVoter(TestCluster.witness(3))
      #expect(receipt.membership.member(3)?.incarnation == incarnation)
      #expect(receipt.membership.isWitness(3))
      await cluster.stop(leader.id == 1 ? 2 : 1)
      _ = try await leader.write([2])
    }
  }

  @Test("A replica that lost its disk comes back as a witness, and a witness as a replica")
  func otherRole() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      let lost = others(than: leader.id)[0]
      try await leader.until(.allMembersRecorded)
      for role in [Member.Role.witness, .replica] {
        let last = try await leader.write([1])
        await cluster.stop(lost)
        try cluster.startAnew(lost, as: role)
        try await leader.until("replaced") { $0.replaced == [lost] }
        let receipt = try await leader.addVoter(
          Member(id: lost, address: "node-\(lost)", role: role))
        #expect(receipt.membership.member(lost)?.role == role)
        try await cluster.node(lost).until(.applied(atLeast: last))
      }
      #expect(try await cluster.node(lost).lines().map(\.command) == [[1], [1]])
    }
  }

  @Test("A member that runs keeps its role, and one witness too many is rejected at once")
  func rejections() async throws {
    try await withLeader(of: [1, 2]) { cluster, leader in
      let other: NodeID = leader.id == 1 ? 2 : 1
      await #expect(throws: MembershipChangeError.invalid(.exchangedRole(other))) {
        try await leader.addVoter(TestCluster.witness(other))
      }
      try cluster.start(3, as: .witness)
      try await leader.addVoter(TestCluster.witness(3))
      try await leader.removeMember(other)
      await #expect(throws: MembershipChangeError.invalid(.witnessMajority([3, 4]))) {
        try await leader.addVoter(TestCluster.witness(4))
      }
      #expect(leader.metrics.effectiveMembership.membership?.member(4) == nil)
    }
  }

  @Test("A leader that stops hands over to the replica; with witnesses alone it just stops")
  func handover() async throws {
    try await withCluster { cluster in
      let leader = try await Self.form(cluster)
      let other: NodeID = leader.id == 1 ? 2 : 1
      let last = try await leader.write([2])
      let term = leader.metrics.term
      await cluster.stop(leader.id)
      let successor = cluster.node(other)
      let metrics = try await successor.until(.servingLeader)
      #expect(metrics.term == Term(term.rawValue + 1))
      try await successor.until(.applied(atLeast: last))
      #expect(cluster.node(3).metrics.state == .follower)
      let before = cluster.now
      await cluster.stop(other)
      #expect(cluster.now - before < .seconds(5))
      #expect(cluster.node(3).metrics.state == .follower)
    }
  }
}
