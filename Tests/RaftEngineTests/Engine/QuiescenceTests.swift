import RaftEngine
import Testing

/// The traps of `raft-sim --hosted` test the rest.
@Suite("Quiescence on a host")
struct QuiescenceTests {
  /// The leader of a group, with heartbeats and commit notices every 40 ms.
  private static func leader() -> Fixture {
    var configuration = EngineConfiguration.withoutPreVote
    configuration.allowsQuiescence = true
    configuration.heartbeatInterval = 40 * milliseconds
    configuration.commitNoticeDelay = 40 * milliseconds
    (configuration.backoffMin, configuration.backoffMax) = (milliseconds, milliseconds)
    var leader = Fixture.follower(
      1, log: [.led(0, by: 1)], committed: 0, configuration: configuration)
    _ = leader.step(.presenceChanged([1, 2, 3])) + leader.step(.electionRequested)
    _ = leader.flush() + leader.grant(2)
    leader.replicate(to: 2, 3)
    return leader
  }

  @Test(
    "A group that is written to sends no heartbeats, and offers quiescence after its last write")
  func busy() {
    var leader = Self.leader()
    for _ in 0..<20 {
      _ = leader.propose()
      leader.replicate(to: 2, 3)
      #expect(leader.advance(by: 30).heartbeats == [])
    }
    #expect(leader.advance(by: 10).heartbeats == [2, 3])
    _ = leader.acknowledge(2) + leader.acknowledge(3)
    #expect(leader.engine.isQuiescent)
  }

  @Test("A peer whose appends have no responses gets its heartbeats in a busy group")
  func stalledAppends() {
    var (leader, heartbeats) = (Self.leader(), [NodeID]())
    for _ in 0..<3 {
      _ = leader.propose()
      leader.replicate(to: 2)
      heartbeats += leader.advance(by: 30).heartbeats
    }
    #expect(heartbeats.contains(3))
  }

  @Test("A peer whose appends fail gets its heartbeats in a busy group")
  func failingAppends() throws {
    var (leader, heartbeats) = (Self.leader(), [NodeID]())
    for _ in 0..<4 {
      _ = leader.propose()
      leader.replicate(to: 2)
      _ = leader.step(.peerFailed(.lost, try #require(leader.sentAppends[3])))
      heartbeats += leader.advance(by: 30).heartbeats
    }
    #expect(heartbeats.contains(3))
  }

  @Test("A group that is written to without a pause still promotes a learner")
  func maintenance() {
    var leader = Self.leader()
    _ = leader.step(.presenceChanged([1, 2, 3, 4]))
    _ = leader.change(.addLearners([Member(id: 4, address: "d", isPromotedWhenCaughtUp: true)]))
    leader.replicate(to: 2, 3, 4)
    for _ in 0..<8 {
      _ = leader.propose()
      leader.replicate(to: 2, 3, 4)
      _ = leader.advance(by: 30)
      leader.replicate(to: 2, 3, 4)
    }
    #expect(leader.engine.effective?.isVoter(4) == true)
  }

  @Test("The server that has forwarded a write gets a commit notice at once")
  func notice() {
    var leader = Self.leader()
    _ = leader.step(.commitAwaited(at: 2, byWriters: true)) + leader.propose()
    let notified = (leader.flush() + leader.acknowledge(2) + leader.acknowledge(3)).compactMap {
      if case .sendCommitNotice(let peer, _, _) = $0 { peer } else { nil }
    }
    #expect(notified == [2])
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
