import Raft
import Testing

@Suite("Who leads, and who takes writes")
struct LeaderHintTests {
  private static let hint = LeaderHint(id: 2, member: Member(id: 2, address: "b"))

  @Test(
    "Every error that names a leader gives it in one expression",
    arguments: [
      WriteError.notLeader(hint), WriteError.transferring(to: hint), ReadError.notLeader(hint),
      MembershipChangeError.notLeader(hint), MembershipChangeError.transferring(to: hint),
      TransferError.notLeader(hint), LogReversionError.notLeader(hint),
    ] as [any Error])
  func named(error: any Error) {
    #expect(LeaderHint(in: error) == Self.hint)
  }

  @Test(
    "Other errors name none",
    arguments: [
      WriteError.notLeader(nil), WriteError.outcomeUnknown, ReadError.witness, CancellationError(),
    ] as [any Error])
  func unnamed(error: any Error) {
    #expect(LeaderHint(in: error) == nil)
  }

  @Test("A leader that has lost its quorum leads, and accepts no writes")
  func withoutQuorum() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, leader in
      try await leader.until(.servingLeader)
      #expect(leader.isLeader)
      #expect(leader.acceptsWrites)
      let followers = [1, 2, 3].filter { $0 != leader.id }
      #expect(followers.allSatisfy { !cluster.node($0).acceptsWrites })
      for id in followers { await cluster.stop(id) }
      try await leader.until("no quorum") { !$0.hasQuorumContact }
      #expect(!leader.acceptsWrites)
    }
  }
}
