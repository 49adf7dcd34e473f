import Raft
import RaftConcurrency
import Testing

@Suite("A node's responses to appends", .timeLimit(.minutes(30)))
struct AppendResponseShapeTests {
  /// The same append in the name of another leadership.
  private static func append(
    under vote: Vote, _ entries: [EntrySlice] = [], after previous: LogID? = nil
  ) -> AppendRequest {
    AppendRequest(
      contact: Contact(cluster: nil, sender: vote.leader.node, receiver: 1),
      header: AppendHeader(
        vote: vote, previous: previous, committed: nil, promise: 0, session: 1),
      entries: entries)
  }

  private static func vote(_ term: Term, _ node: NodeID) -> Vote {
    Vote(leader: LeaderID(term: term, node: node), isCommitted: true)
  }

  @Test("Each response says how far the logs agree, with entries and without")
  func responses() async throws {
    try await withSoloFollower(SoloNode()) { solo, _ in
      let first = ScriptedLeader.append(from: 0, count: 3)
      let distant = ScriptedLeader.append(from: 10, count: 1)
      let end = ScriptedLeader.logID(2)
      let steps: [(AppendRequest, AppendOutcome)] = [
        (
          ScriptedLeader.append([], after: 3),
          .conflict(rejected: ScriptedLeader.logID(3), hint: nil)
        ),
        (first, .matched(through: end)),
        (ScriptedLeader.append([], after: 2), .matched(through: end)),
        (first, .matched(through: end)),
        (distant, .conflict(rejected: ScriptedLeader.logID(9), hint: end)),
        (Self.append(under: Self.vote(4, 3)), .higherVote(ScriptedLeader.vote)),
      ]
      for (request, expected) in steps {
        let response = try await solo.node.respond(to: request)
        #expect(response.outcome == expected)
      }
      #expect(solo.node.metrics.lastLogID == end)
    }
  }

  @Test("An append of a later leader is taken, and durable together with its vote")
  func laterLeader() async throws {
    try await withSoloFollower(SoloNode()) { solo, _ in
      _ = try await solo.node.respond(to: ScriptedLeader.append(from: 0, count: 5))
      let later = Self.vote(7, 3)
      let run = EntryRun(
        leader: later.leader, first: 2, count: 1, byteCount: 1, kind: .command, timestamp: .epoch)
      let entries = EntrySlice(EntryChunk(run: run, bytes: [1], ends: [1]))
      let response = try await solo.node.respond(
        to: Self.append(under: later, [entries], after: ScriptedLeader.logID(1)))
      // What it had of the earlier leader from there on is gone.
      #expect(response.outcome == .matched(through: LogID(leader: later.leader, index: 2)))
      let metrics = solo.node.metrics
      #expect(metrics.flushed.vote == later)
      #expect(metrics.flushed.logID == LogID(leader: later.leader, index: 2))
      #expect(metrics.lastLogID == metrics.flushed.logID)
      #expect(metrics.leader == 3)
    }
  }

  /// The outcomes of these appends, which are handed over without waiting.
  private static func stream(
    _ requests: [AppendRequest], to node: RaftNode<GatedLedger>
  ) async -> [AppendOutcome?] {
    let outcomes = Guarded<[AppendOutcome?]>([])
    await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
      for request in requests {
        node.receive(request) { result in
          let isLast = outcomes.withLock {
            $0.append(try? result.get().outcome)
            return $0.count == requests.count
          }
          if isLast { continuation.resume() }
        }
      }
    }
    return outcomes.withLock { $0 }
  }

  @Test("Pipelined appends get their responses in order")
  func stream() async throws {
    try await withSoloFollower(SoloNode()) { solo, _ in
      let requests = (0..<20).map { ScriptedLeader.append(from: $0, count: 1) }
      let outcomes = await Self.stream(requests, to: solo.node)
      #expect(
        outcomes
          == (0..<20).map { .matched(through: ScriptedLeader.logID(LogIndex(UInt64($0)))) })
    }
  }

  @Test("In a stream a gap is a conflict, and an earlier leader's append is rejected by the vote")
  func brokenStream() async throws {
    try await withSoloFollower(SoloNode()) { solo, _ in
      let outcomes = await Self.stream(
        [
          ScriptedLeader.append(from: 0, count: 1),
          ScriptedLeader.append(from: 5, count: 1),
          Self.append(under: Self.vote(4, 3)),
        ], to: solo.node)
      let end = ScriptedLeader.logID(0)
      #expect(outcomes.contains(.matched(through: end)))
      #expect(outcomes.contains(.conflict(rejected: ScriptedLeader.logID(4), hint: end)))
      #expect(outcomes.contains(.higherVote(ScriptedLeader.vote)))
    }
  }
}
