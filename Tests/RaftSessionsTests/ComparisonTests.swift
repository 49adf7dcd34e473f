import Raft
import RaftSessions
import RaftStoreTesting
import TestNodes
import TestPace
import Testing

@Suite("Replicas of a wrapped Codable machine are compared")
struct ComparisonTests {
  private struct RandomMachine: StateMachine, Codable {
    var roll: UInt64 = 0

    mutating func apply(_ command: Int, in context: ApplyContext) -> Int {
      self.roll = .random(in: .min ... .max)
      return command
    }
  }

  @Test("A machine that is not deterministic is reported while writes continue")
  func reported() async throws {
    try await InProcessCluster.with(SessionMachine(RandomMachine())) { cluster in
      let deadline = cluster.clock.now() + .generous
      while cluster.nodes.allSatisfy({ $0.metrics.divergences.isEmpty }) {
        try #require(cluster.clock.now() < deadline)
        _ = try? await cluster.nodes.first(where: \.isLeader)?.write(.plain(1))
        await cluster.clock.sleep(for: .milliseconds(20))
      }
    }
  }
}
