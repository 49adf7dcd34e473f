import RaftEngine
import Testing

/// The traps of `raft-sim --hosted` test the rest.
@Suite("Quiescence on a host")
struct QuiescenceTests {
  @Test("After a write to an idle group, its commit notices are the only offers")
  func noticeIsOffer() {
    var configuration = EngineConfiguration.withoutPreVote
    configuration.allowsQuiescence = true
    var leader = Fixture.follower(
      1, log: [.led(0, by: 1)], committed: 0, configuration: configuration)
    _ = leader.step(.presenceChanged([1, 2, 3])) + leader.step(.electionRequested)
    _ = leader.flush() + leader.grant(2)
    leader.replicate(to: 2, 3)
    func offers(in instructions: [Instruction]) -> [NodeID] {
      instructions.compactMap { instruction in
        guard case .sendHeartbeat(let peer, _, let header) = instruction else { return nil }
        return header.promise == 1 ? peer : nil
      }
    }
    // A new leader waits for its heartbeat timer.
    _ = leader.propose()
    #expect(offers(in: leader.flush() + leader.acknowledge(2) + leader.acknowledge(3)) == [])
    #expect(
      offers(in: leader.advance(by: configuration.heartbeatInterval / milliseconds)) == [2, 3])
    _ = leader.acknowledge(2) + leader.acknowledge(3)
    #expect(leader.engine.isQuiescent)
    _ = leader.propose()
    #expect(offers(in: leader.flush() + leader.acknowledge(2)) == [2])
    #expect(offers(in: leader.acknowledge(2) + leader.acknowledge(3)) == [3])
    #expect(!leader.engine.isQuiescent)
    _ = leader.acknowledge(3)
    #expect(leader.engine.isQuiescent)
    // Only the heartbeat timer promotes a learner.
    _ = leader.step(.presenceChanged([1, 2, 3, 4]))
    _ = leader.change(.addLearners([Member(id: 4, address: "d", isPromotedWhenCaughtUp: true)]))
    leader.replicate(to: 2, 3, 4)
    for _ in 0..<2 { _ = leader.acknowledge(2) + leader.acknowledge(3) + leader.acknowledge(4) }
    #expect(!leader.engine.isQuiescent)
  }

  @Test("A late append wakes a voter, but no learner, which could not ask for a new offer")
  func lateAppend() {
    var configuration = EngineConfiguration()
    configuration.allowsQuiescence = true
    let (leader, last) = (LeaderID.led(1, by: 2), LeaderID.led(1, by: 2).at(2))
    for id in [3, 4] as [NodeID] {
      var node = Fixture.follower(
        id, of: .voters(1, 2, 3, learners: [4]), log: [.led(0, by: 1), leader, leader],
        committed: 2, purged: 2, configuration: configuration)
      _ = node.step(.presenceChanged([1, 2, 3, 4]))
      _ = node.append([], after: last, under: leader, promise: 1)
      #expect(node.engine.isQuiescent)
      _ = node.append(
        [leader.run(1...1)], after: LeaderID.led(0, by: 1).at(0), under: leader,
        promise: 100 * milliseconds)
      #expect(node.engine.isQuiescent == (id == 4))
      _ = node.append([], after: last, under: leader, promise: 0)
      #expect(node.engine.isQuiescent == (id == 4))
      _ = node.append([leader.run(3...3)], after: last, under: leader, promise: 100 * milliseconds)
      #expect(!node.engine.isQuiescent)
    }
  }
}
