import RaftMemoryStore
import Testing

@testable import Raft

@Suite("Servers join, lose their data, are rebuilt and leave")
struct JoiningTests {
  @Test("A server joins in one call, and joining it again changes nothing")
  func join() async throws {
    try await withLeader(of: [1]) { cluster, leader in
      _ = try await leader.write([1])
      for id: NodeID in [2, 3] {
        try cluster.start(id)
        let receipt = try await leader.addVoter(TestCluster.member(id))
        #expect(receipt.membership.isVoter(id) && !receipt.membership.isJoint)
        #expect(receipt.membership.member(id)?.incarnation != nil)
      }
      let before = leader.metrics.effectiveMembership
      let again = try await leader.addVoter(TestCluster.member(3))
      #expect(again.logID == before.logID && leader.metrics.effectiveMembership == before)
      try await cluster.node(3).until(.voters([1, 2, 3]))
    }
  }

  @Test("A server has not joined before the membership with its vote is committed, and not joint")
  func uncommitted() throws {
    let members = [TestCluster.member(1), TestCluster.member(2)]
    let joint = try Membership(configurations: [[1], [1, 2]], members: members)
    let last = try Membership(voters: members)
    func logged(_ membership: Membership, at index: LogIndex) -> LoggedMembership {
      LoggedMembership(logID: LogID(term: 1, node: 1, index: index), membership: membership)
    }
    var metrics = Metrics(unstarted: 1)
    metrics.state = .leader
    metrics.replication = [
      Metrics.Replication(
        id: 2, matched: nil, acknowledgedAt: .epoch, trouble: nil, phase: .replicating,
        replacedBy: nil)
    ]
    let (first, second) = (logged(joint, at: 4), logged(last, at: 5))
    for (committed, effective) in [(.none, first), (first, first), (first, second)] {
      metrics.committedMembership = committed
      metrics.effectiveMembership = effective
      #expect(Joining(of: members[1], in: metrics, since: .epoch) == .wait)
    }
    metrics.committedMembership = second
    let receipt = MembershipReceipt(logID: LogID(term: 1, node: 1, index: 5), membership: last)
    #expect(Joining(of: members[1], in: metrics, since: .epoch) == .done(receipt))
  }

  @Test("A call that still waits does not add a server again that was removed meanwhile")
  func removedMeanwhile() async throws {
    try await withLeader(of: [1]) { _, leader in
      let addition = outcome { () async throws(MembershipChangeError) in
        try await leader.addVoter(TestCluster.member(2), within: TestCluster.limit)
      }
      try await leader.until(.members([1, 2]))
      try await leader.removeMember(2, within: TestCluster.limit)
      guard case .failure(.inProgress) = await addition.value else {
        Issue.record("the addition ended otherwise: \(await addition.value)")
        return
      }
      #expect(leader.member(2) == nil)
    }
  }

  @Test("A call with the right address takes the place of one with a wrong address")
  func corrected() async throws {
    try await withLeader(of: [1]) { cluster, leader in
      let right = TestCluster.member(2)
      let wrong = Member(id: 2, address: "mistyped")
      let first = outcome { () async throws(MembershipChangeError) in
        try await leader.addVoter(wrong, within: TestCluster.limit)
      }
      try await leader.until(.members([1, 2]))
      try cluster.start(2)
      let receipt = try await leader.addVoter(right, within: TestCluster.limit)
      #expect(receipt.membership.member(2)?.address == right.address)
      guard case .failure(.inProgress) = await first.value else {
        Issue.record("the first call ended otherwise: \(await first.value)")
        return
      }
      _ = try await leader.write([1])
      #expect(leader.metrics.effectiveMembership.membership?.member(2)?.address == right.address)
    }
  }

  @Test("A voter that joins again with other metadata is described anew")
  func describedAnew() async throws {
    try await withLeader(of: [1]) { cluster, leader in
      try cluster.start(2)
      var member = TestCluster.member(2)
      member.metadata = ["api": "old", "raft.record": "kept"]
      try await leader.addVoter(member)
      member.metadata = ["api": "new"]
      let receipt = try await leader.addVoter(member)
      let described = ["api": "new", "raft.record": "kept"]
      #expect(receipt.membership.member(2)?.metadata == described)
      // A description that says less changes nothing.
      let again = try await leader.addVoter(TestCluster.member(2))
      #expect(again.logID == receipt.logID && again.membership.member(2)?.metadata == described)
      // What the library recorded is not the caller's to describe.
      member.metadata["raft.record"] = "older"
      let older = try await leader.addVoter(member)
      #expect(older.logID == receipt.logID && older.membership.member(2)?.metadata == described)
    }
  }

  @Test("A server joins if the membership is the one that is expected")
  func conditional() async throws {
    try await withLeader(of: [1]) { cluster, leader in
      let before = try #require(leader.metrics.effectiveMembership.logID)
      try cluster.start(2)
      try await leader.addVoter(TestCluster.member(2), if: before)
      let after = leader.metrics.effectiveMembership.logID
      let failure = await #expect(throws: MembershipChangeError.self) {
        try await leader.addVoter(TestCluster.member(3), if: before)
      }
      #expect(failure == .preconditionFailed(expected: before, actual: after))
    }
  }

  @Test("A server that does not respond becomes a learner, and a voter when it comes")
  func joinLater() async throws {
    try await withLeader(of: [1]) { cluster, leader in
      let failure = await #expect(throws: MembershipChangeError.self) {
        try await leader.addVoter(TestCluster.member(2), within: .milliseconds(200))
      }
      #expect(failure == .notCaughtUp(2))
      try cluster.start(2)
      try await leader.until(.voters([1, 2]))
    }
  }

  @Test("The outcome is unknown if the leader changes after it has added the learner")
  func joinAcrossLeaders() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      let joining = Task { try await leader.addVoter(TestCluster.member(4)) }
      try await leader.until("node 4 is a learner") {
        $0.committedMembership.membership?.isMember(4) == true
      }
      try await leader.transferLeadership(to: others(than: leader.id)[0])
      await #expect(throws: MembershipChangeError.outcomeUnknown) { try await joining.value }
      try cluster.start(4)
      try await leader.until(.voters([1, 2, 3, 4]))
    }
  }

  @Test("A server that lost entries, was rejected and comes back empty is brought back by one call")
  func rebuildAfterReversion() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      try await leader.until(.allMembersRecorded)
      _ = try await leader.write([1])
      let lost = others(than: leader.id)[0]
      try await cluster.startEmpty(lost)
      try await leader.until("node \(lost) lost what it had confirmed") { metrics in
        metrics.replication.contains { peer in
          if case .lostData? = peer.trouble { peer.id == lost } else { false }
        }
      }
      await cluster.stop(lost)
      try cluster.startAnew(lost)
      let receipt = try await leader.addVoter(TestCluster.member(lost), within: TestCluster.limit)
      #expect(receipt.membership.isVoter(lost))
      let end = try await leader.write([2])
      try await cluster.node(lost).until(.applied(atLeast: end))
      #expect(leader.metrics.replication.allSatisfy { $0.trouble == nil && $0.replacedBy == nil })
    }
  }

  @Test("A server that lost its data is rejected, shown, and brought back by one call (S95)")
  func rebuild() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      try await leader.until(.allMembersRecorded)
      _ = try await leader.write([1])
      let lost = others(than: leader.id)[0]
      await cluster.stop(lost)
      try cluster.startAnew(lost)
      let metrics = try await leader.until("replaced") { $0.replaced == [lost] }
      #expect("\(metrics)".contains("remove the member and add it again"))
      #expect(cluster.node(lost).metrics.lastLogID == nil)
      let incarnation = metrics.replication.first { $0.id == lost }?.replacedBy
      await #expect(throws: MembershipChangeError.self) {
        try await leader.changeMembership(
          .updateMembers([Member(id: lost, address: "node-\(lost)", incarnation: incarnation)]))
      }
      let receipt = try await leader.addVoter(TestCluster.member(lost))
      #expect(receipt.membership.member(lost)?.incarnation == incarnation)
      #expect(receipt.membership.voters == [1, 2, 3] && leader.metrics.replaced == [])
      #expect(leader.metrics.refusals == [:])
      // With the other one gone, the rebuilt server's vote and copy are needed.
      await cluster.stop(others(than: leader.id)[1])
      let index = try await leader.write([2])
      try await cluster.node(lost).until(.applied(atLeast: index))
      #expect(try await cluster.node(lost).lines().map(\.command) == [[1], [2]])
    }
  }

  @Test("Servers leave in one call: a follower, one that is gone already, and the leader itself")
  func leave() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      let gone = others(than: leader.id)[0]
      let receipt = try await leader.removeMember(gone)
      #expect(receipt.membership.member(gone) == nil)
      #expect(try await leader.removeMember(gone).membership == receipt.membership)
      try await cluster.node(gone).until("removed") { $0.removedAt != nil }
      try await leader.removeMember(leader.id)
      let next = try await cluster.leader(among: [others(than: leader.id)[1]])
      _ = try await next.write([1])
    }
  }

  @Test("A change meant for another membership is rejected with both entries")
  func precondition() async throws {
    try await withLeader(of: [1]) { _, leader in
      let entry = try #require(leader.metrics.effectiveMembership.logID)
      let learner = TestCluster.member(2)
      let first = try await leader.changeMembership(.addLearners([learner]), if: entry)
      let failure = await #expect(throws: MembershipChangeError.self) {
        try await leader.changeMembership(.removeMembers([2]), if: entry)
      }
      guard case .preconditionFailed(entry, let actual)? = failure else {
        Issue.record("\(String(describing: failure))")
        return
      }
      #expect(actual.map { $0.index >= first.logID.index } == true)
    }
  }
}
