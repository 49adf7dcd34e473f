import RaftCluster
import Testing

@testable import Raft

@Suite("A voter whose incarnation the membership does not name")
struct UnnamedVoterTests {
  @Test(
    "It is not current beside named voters, since no quorum counts it",
    arguments: [([1], false), ([1, 3], false), ([1, 2], true), ([], true)] as [([NodeID], Bool)])
  func readiness(named: [NodeID], isCurrent: Bool) throws {
    let members = ([1, 2, 3] as [NodeID]).map { id in
      Member(
        id: id, address: "node-\(id)",
        incarnation: named.contains(id) ? Incarnation(id.rawValue) : nil)
    }
    var metrics = Metrics(unstarted: 2)
    metrics.committedMembership = LoggedMembership(
      logID: LogID(leader: LeaderID(term: 1, node: 1), index: 0),
      membership: try Membership(voters: members))
    metrics.effectiveMembership = metrics.committedMembership
    #expect(metrics.notCurrentReason(as: Incarnation(2)) == (isCurrent ? nil : "is catching up"))
  }
}
