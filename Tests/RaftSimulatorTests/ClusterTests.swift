import TestPace
import Testing

@testable import RaftSimulator
@testable import raft_sim

@Suite("A cluster of engines under random faults", .longRun)
struct ClusterTests {
  /// A seed that fails is replayed by the command that the violation names; so is one that ends the
  /// process by a broken precondition.
  @Test("Stays safe while faults last and recovers when they end")
  func staysSafeAndRecovers() {
    let count = TestDepth.count(60, sample: 8)
    Seeds.run(
      atLeast: count,
      untilAbove: [
        \.commits: count * 20, \.readsAnswered: count * 5, \.crashes: count, \.leaderChanges: count,
        \.membershipChanges: count, \.truncations: 0, \.snapshotInstalls: 0,
        \.crashesWithLostTail: 0,
      ], within: 60
    ) { Scenario(seed: $0, steps: 2500).run() }
  }
}
