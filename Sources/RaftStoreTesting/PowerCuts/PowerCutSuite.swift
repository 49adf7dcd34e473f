internal import Raft

/// What stores must keep after a power cut at any time.
///
/// For stores of a ``CrashingStoreFactory``. The stores of a case run without interruption, but
/// after each call and at each report the case copies what a power cut would leave. Each copy must
/// contain all writes that were reported as durable; of the others it may contain only the first
/// ones. One case also starts on what a killed process leaves, and cuts the power after that.
public enum PowerCutSuite {
  /// The cases.
  public static let cases: [StoreCase] = writes + removals + snapshots + histories + kills

  private static func rule(
    _ name: String, contract: String, leaving use: StoreFixture.Use = .stores,
    body: @escaping @Sendable (StoreFixture) async throws -> Void
  ) -> StoreCase {
    StoreCase(name, contract: contract, retention: .acrossReopening, trial: .powerCut) { fixture in
      try fixture.cutEverywhere()
      try await body(fixture)
      try await fixture.expectRemains(use)
    }
  }

  private static let durable = "writes reported as durable survive a crash"
  private static let ordered =
    "a write becomes durable together with all earlier ones, or after them"

  private static let writes: [StoreCase] = [
    rule("A durable vote survives a power cut", contract: durable) { fixture in
      for term in 1...4 {
        let vote = Vote(leader: LeaderID(term: Term(UInt64(term)), node: 2), isCommitted: false)
        fixture.save(vote)
        try await fixture.settle()
        fixture.save(vote.committed)
        try await fixture.settle()
      }
    },
    rule("The durable cluster id survives a power cut", contract: durable) { fixture in
      fixture.adopt(ClusterID(high: 3, low: 4, generation: 5))
      try await fixture.settle()
      fixture.append(count: 2)
      try await fixture.settle()
    },
    rule("Durable entries survive a power cut", contract: durable) { fixture in
      for byteCounts in [[0], [16, 16], [5000], [1, 0, 9000, 3], [200_000], [7]] {
        fixture.append(byteCounts: byteCounts)
        try await fixture.settle()
      }
    },
    rule(
      "Of writes without a wait, a power cut leaves the first ones or none",
      contract: ordered
    ) { fixture in
      for round in 1...12 {
        fixture.leader = LeaderID(term: Term(UInt64(round)), node: 1)
        fixture.save(Vote(leader: fixture.leader, isCommitted: true))
        fixture.append(.blank)
        fixture.append(count: round)
      }
    },
    rule("Entries of every kind are whole after a power cut, or absent", contract: durable) {
      fixture in
      fixture.append(Memberships.joint)
      fixture.append(.blank)
      fixture.append(.session, byteCount: 4)
      fixture.append(.recovery, byteCount: 5)
      fixture.append(.withheld)
      try await fixture.settle()
      fixture.append(Memberships.dropping)
      fixture.append(.command, byteCount: 40)
    },
  ]

  private static let removals: [StoreCase] = [
    rule(
      "Truncated entries do not come back after a durable write", contract: ordered
    ) { fixture in
      for term in 1...5 {
        fixture.leader = LeaderID(term: Term(UInt64(term)), node: 1)
        fixture.append(count: 8)
        try await fixture.settle()
        fixture.truncate(after: LogIndex(UInt64(term)))
        fixture.leader = LeaderID(term: Term(UInt64(term)), node: 2)
        fixture.append(count: 2)
        try await fixture.settle()
      }
    },
    rule("A purge removes nothing else if the power is cut", contract: ordered) { fixture in
      fixture.adopt(ClusterID(high: 1, low: 2))
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      for round in 0..<6 {
        fixture.append(byteCounts: [900, 900, 900, 900])
        fixture.note(committed: LogIndex(UInt64(round * 4 + 2)))
        try await fixture.settle()
        fixture.purge(through: LogIndex(UInt64(round * 4 + 1)))
        fixture.append(count: 1)
        fixture.truncate(after: fixture.model.last.flatMap(\.index.previous))
      }
    },
    rule("A purge beyond the end is whole after a power cut", contract: ordered) { fixture in
      fixture.append(count: 5)
      fixture.purge(throughPosition: LogID(term: 4, node: 2, index: 50))
      fixture.leader = LeaderID(term: 5, node: 1)
      fixture.append(count: 2)
      try await fixture.settle()
    },
  ]

  private static let snapshots: [StoreCase] = [
    rule(
      "A committed snapshot survives a power cut, and no other is visible in part",
      contract: "commit makes the snapshot durable; it becomes visible as a whole or not at all"
    ) { fixture in
      for index in [10, 20, 30] as [LogIndex] {
        let content = StoreFixture.content(70_000, seed: index.rawValue)
        try await fixture.store(
          StoreFixture.meta(at: index), pieces: StoreFixture.pieces(content, [30_000, 1]))
      }
    },
    rule(
      "A node starts whenever the power is cut while its log is compacted",
      contract: "what is purged from the log is in the newest snapshot, after any crash",
      leaving: .node
    ) { fixture in
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      fixture.append(Memberships.simple)
      for _ in 0..<5 {
        fixture.append(byteCounts: [700, 10, 700, 10])
        let last = fixture.model.next.rawValue - 1
        fixture.note(committed: LogIndex(last))
        try await fixture.storeSnapshot(at: fixture.model.entry(LogIndex(last - 1)).logID)
        fixture.purge(through: LogIndex(last - 2))
        fixture.append(count: 1)
        try await fixture.settle()
      }
    },
  ]

  private static let histories: [StoreCase] = [
    rule("A power cut leaves the first writes of a mixed history", contract: ordered) {
      fixture in
      var history = MixedHistory(seed: 3)
      for round in 0..<8 {
        if round == 2 { fixture.adopt(ClusterID(high: 7, low: 8)) }
        history.write(6, on: fixture)
        if round % 2 == 0 { try await fixture.settle() }
      }
    }
  ]

  private static let kills: [StoreCase] = [
    StoreCase(
      "What a start finds after a kill survives a power cut",
      contract: "a durable write covers those of a killed process; the newest snapshot is durable",
      retention: .acrossReopening, trial: .powerCut
    ) { fixture in
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      try await fixture.settle()
      try await fixture.expectStartsAfterKills {
        fixture.append(count: 4)
        try await fixture.settle()
        fixture.leader = LeaderID(term: 2, node: 2)
        fixture.save(Vote(leader: fixture.leader, isCommitted: true))
        try await fixture.settle()
        fixture.truncate(after: LogIndex(2))
        fixture.append(count: 2)
        try await fixture.settle()
        try await fixture.storeSnapshot(at: fixture.model.entry(LogIndex(2)).logID)
        fixture.purge(through: LogIndex(1))
        fixture.append(count: 1)
      }
    }
  ]
}
