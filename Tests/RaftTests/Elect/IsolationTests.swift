import Raft
import RaftConcurrency
import RaftMemoryStore
import Testing

@Suite("Nodes that come back from isolation", .timeLimit(.minutes(30)))
struct IsolationTests {
  /// Counts how often a node asked for votes, or for the promise of one.
  private final class Askings: MetricsRecorder {
    private let count = Guarded(0)
    /// Opens at the sixth request.
    let several = Gate()

    func add(_ count: Int, to counter: Measure.Counter) {
      guard counter == .voteRequests else { return }
      let total = self.count.withLock { total in
        total += count
        return total
      }
      if total >= 6 { self.several.open() }
    }

    func set(_ gauge: Measure.Gauge, to value: UInt64) {}

    func record(_ size: Int, in histogram: Measure.Histogram) {}
  }

  /// Cuts a follower off until it has asked for votes several times; returns its round and the
  /// leader's then.
  private static func rounds(withPreVote isOn: Bool) async throws -> (follower: Term, leader: Term)
  {
    var configuration = TestCluster.configuration
    configuration.isPreVoteEnabled = isOn
    var rounds: (Term, Term)?
    try await withLeader(of: [1, 2, 3], configuration) { cluster, leader in
      let before = leader.metrics.term
      let follower = cluster.node(others(than: leader.id)[0])
      let askings = Askings()
      follower.setMetricsRecorder(askings)
      cluster.network.isolate(follower.id)
      await askings.several.pass()
      _ = try await follower.withState { $0.term }
      rounds = (
        Term(follower.metrics.term.rawValue - before.rawValue),
        Term(leader.metrics.term.rawValue - before.rawValue)
      )
      cluster.network.heal()
      if isOn {
        let last = try await leader.write([1])
        try await follower.until(.applied(atLeast: last))
        #expect(leader.metrics.state == .leader && leader.metrics.term == before)
      } else {
        // It makes the others elect anew.
        try await leader.until(.term(atLeast: follower.metrics.term))
      }
    }
    return try #require(rounds)
  }

  @Test("A node that was cut off asked in vain, raised no round and disturbs nobody")
  func preVote() async throws {
    let rounds = try await Self.rounds(withPreVote: true)
    #expect(rounds.follower == 0)
    #expect(rounds.leader == 0)
  }

  @Test("Without pre-votes a node that is cut off raises its round again and again")
  func withoutPreVote() async throws {
    let rounds = try await Self.rounds(withPreVote: false)
    #expect(rounds.follower >= 2)
    #expect(rounds.leader == 0)
  }
}
