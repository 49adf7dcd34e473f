import RaftTesting
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

@Suite("No write enters the log after its deadline")
struct DeadlineTests {
  private typealias Cluster = TestCluster<RaftServer<Entries>>

  /// Makes the batch of one write that a follower would send to the leader.
  private static func batch(_ number: Int, in cluster: Cluster) async throws -> ForwardedBatch {
    let leader: RaftServer<Entries> = try await cluster.leader
    var writer = PayloadWriter()
    WriteEnvelope(.command(), origin: 99, serial: UInt64(number)).write(to: &writer)
    Entries.encode(number, into: &writer)
    var batch = ForwardedBatch(
      leadership: leader.node.metrics.vote.leader, origin: 99, number: UInt64(number), oldest: 0,
      envelopes: EncodedEntries([writer.bytes]))
    batch.cluster = try #require(leader.node.metrics.cluster)
    batch.sender = try await cluster.follower.member.id
    return batch
  }

  @Test("The leader rejects a batch whose time limit has passed on the way")
  func staleBatch() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(0)
      let leader: RaftServer<Entries> = try await cluster.leader
      for (number, age): (Int, Duration) in [(1, .seconds(20)), (2, .seconds(5))] {
        var batch: ForwardedBatch = try await Self.batch(number, in: cluster)
        batch.timeLimit = .init(sentAt: cluster.now + (.zero - age), nanoseconds: 10_000_000_000)
        _ = try await cluster[batch.sender].forwarding.caller.call(
          Calls.write, batch.bytes, at: leader.member.address, member: leader.member.id,
          within: .seconds(5))
      }
      #expect(try await leader.read { $0.numbers } == [0, 2])
    }
  }

  @Test("The core rejects entries that reach it late")
  func lateEntries() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(0)
      let leader: RaftServer<Entries> = try await cluster.leader
      var batch: ForwardedBatch = try await Self.batch(1, in: cluster)
      batch.deadline = cluster.clock.now()
      try await cluster.advance(by: .milliseconds(1))
      #expect(await leader.forwarding.propose(batch) == .overdue)
      #expect(try await leader.read { $0.numbers } == [0])
    }
  }

  @Test("The time limit ends a batch, and can be removed for release 0.7.0")
  func format() throws {
    var batch = ForwardedBatch([WriteEnvelope(.undoNotice)], as: Vote.initial.leader)
    let former: [UInt8] = batch.bytes
    batch.timeLimit = .init(sentAt: Timestamp(nanoseconds: 7), nanoseconds: 9)
    #expect(batch.bytes == former + [UInt8](hex: "00000000 0700000000000000 0900000000000000"))
    #expect(try ForwardedBatch(batch.bytes) == batch)
    #expect(ForwardedBatch.removingTimeLimit(from: batch.bytes) == former)
    #expect(throws: ClusterError.self) { try ForwardedBatch(batch.bytes + [0]) }
  }

  @Test("A sender's known skew does not shorten the limit")
  func skew() {
    let sent: Timestamp = .epoch + .seconds(100)
    let limit = ForwardedBatch.TimeLimit(sentAt: sent, nanoseconds: 10_000_000_000)
    #expect(limit.remaining(at: sent + .seconds(60), skew: .seconds(-60)) == .seconds(10))
    #expect(limit.remaining(at: sent + .seconds(60), skew: .zero) < .zero)
  }
}
