import RaftEngine
import Testing

/// The traps of `raft-sim --hosted` test the rest.
@Suite("Quiescence on a host")
struct QuiescenceTests {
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
