import RaftConcurrency
import TestPace
import Testing

@testable import Raft
@testable import RaftService

@Suite("A server that restarts while it joins", .realTime, .serialized, .timeLimit(.minutes(5)))
struct InterruptedJoinTests {
  @Test(
    "It is not taken for removed, whether or not its addition commits", arguments: [true, false])
  func oldSnapshot(isCommitted: Bool) async throws {
    // The last index of the leader's snapshot, while entries after it are held back.
    let cut = Guarded<LogIndex?>(nil)
    try await TestCluster.run(Entries()) {
      $1.configuration.entriesKept = 0
      $1.filterAppends { request, peer in
        guard let cut = cut.withLock({ $0 }) else { return true }
        guard peer > 3 else { return isCommitted }
        return request.header.previous?.index != cut
      }
    } body: { cluster in
      let leader = try cluster[1]
      try await leader.transferLeadership(to: 1)
      try await leader.write(1)
      try await cluster.advance(by: .seconds(1))
      let last = try #require(leader.node.metrics.applied).index
      leader.node.triggers.buildSnapshot()
      try await leader.node.wait(for: .snapshot(atLeast: last), within: .seconds(30))
      try await leader.write(2)
      leader.node.triggers.purgeLog(through: last)
      try await cluster.wait { leader.node.metrics.purged?.index == last }
      cut.withLock { $0 = last }

      let newcomer = try await cluster.start(4).node
      try await cluster.wait { leader.node.member(newcomer.id) != nil }
      try await cluster.advanceWhileLagging(by: .milliseconds(500))
      #expect(newcomer.metrics.applied?.index == (isCommitted ? last : nil))
      for id: NodeID in [1, 4] { try await cluster.crash(id) }
      try await cluster.start(4)
      try await cluster.advanceWhileLagging(by: .seconds(1))
      cut.withLock { $0 = nil }

      try await cluster[4].waitUntilReady()
      #expect(try await cluster[4].write(3) == 3)
      #expect(cluster.count(ofMessage: "not a member") == 0)
    }
  }
}
