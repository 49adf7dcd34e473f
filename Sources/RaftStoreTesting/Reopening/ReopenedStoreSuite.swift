internal import Raft

/// The cases that check what stores keep when they are closed and opened again.
public enum ReopenedStoreSuite {
  /// The cases.
  public static let cases: [StoreCase] = identity + extent + content + snapshots + compaction

  /// A case for stores that can be opened again.
  static func rule(
    _ name: String, contract: String,
    body: @escaping @Sendable (StoreFixture) async throws -> Void
  ) -> StoreCase {
    StoreCase(name, contract: contract, retention: .acrossReopening, body: body)
  }

  private static let loading = "load returns what the store holds"

  /// Vote, cluster, incarnation and commit mark.
  private static let identity: [StoreCase] = [
    rule(
      "A store without writes is the same incarnation when it is opened again", contract: loading
    ) { fixture in
      try await fixture.reopen()
      try await fixture.reopen()
    },
    rule(
      "A store that is closed without being loaded keeps its content",
      contract: "a node that fails to start may call close without load"
    ) { fixture in
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      fixture.append(count: 2)
      try await fixture.openAgain()
      try await fixture.reopen()
    },
    rule(
      "The record of problems is there after reopening, if the store keeps one",
      contract: "loadProblems returns the bytes that were saved last, or none"
    ) { fixture in
      guard let fresh = fixture.log as? any ProblemStore else { return }
      try expect(try await fresh.loadProblems(), is: [], "problems of a fresh store")
      for byteCount in [300, 20, 0] {
        let bytes = StoreFixture.content(byteCount, seed: 1)
        try await (fixture.log as? any ProblemStore)?.saveProblems(bytes)
        try await fixture.reopen()
        try expect(
          try await (fixture.log as? any ProblemStore)?.loadProblems(), is: bytes, "saved problems")
      }
    },
    rule("A saved vote is there after reopening", contract: loading) { fixture in
      fixture.save(Vote(leader: LeaderID(term: 3, node: 2), isCommitted: false))
      try await fixture.reopen()
      fixture.save(
        Vote(leader: LeaderID(term: Term(1 << 63 - 1), node: NodeID(.max)), isCommitted: true))
      try await fixture.reopen()
    },
    rule(
      "The last of several votes is there after reopening",
      contract: "save stores the vote in place of the earlier one"
    ) { fixture in
      for term in 1...5 {
        let vote = Vote(
          leader: LeaderID(term: Term(UInt64(term)), node: 2), isCommitted: false)
        fixture.save(vote)
        fixture.append(count: 2)
        fixture.save(vote.committed)
      }
      try await fixture.reopen()
      fixture.save(Vote(leader: LeaderID(term: 6, node: 1), isCommitted: false))
      try await fixture.reopen()
    },
    rule(
      "The cluster is there after reopening, with its generation",
      contract: "adopt stores the cluster that the node belongs to"
    ) { fixture in
      fixture.adopt(ClusterID(high: .max, low: 1 << 63, generation: .max))
      try await fixture.reopen()
      fixture.append(count: 3)
      try await fixture.reopen()
    },
    rule(
      "A later generation of the cluster is there after reopening",
      contract: "adopt takes a later generation of the same cluster in the place of the earlier one"
    ) { fixture in
      fixture.adopt(ClusterID(high: 8, low: 9))
      fixture.append(count: 1)
      try await fixture.reopen()
      for generation in [1, 2, .max] as [UInt32] {
        fixture.adopt(ClusterID(high: 8, low: 9, generation: generation))
        try await fixture.reopen()
      }
    },
    rule(
      "Vote, cluster and commit mark survive the purge of entries around them",
      contract: "purge removes entries, and nothing else"
    ) { fixture in
      fixture.adopt(ClusterID(high: 5, low: 6))
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      for _ in 0..<30 { fixture.append(byteCounts: [5000, 5000]) }
      fixture.note(committed: 59)
      fixture.append(count: 1)
      fixture.purge(through: 59)
      try await fixture.reopen()
      fixture.purge(through: 60)
      try await fixture.reopen()
    },
    rule(
      "A commit mark noted before a write is there after reopening",
      contract: "note sets the commit mark, which may be written with the next batch"
    ) { fixture in
      fixture.append(count: 10)
      fixture.note(committed: 4)
      fixture.note(committed: 7)
      fixture.append(count: 2)
      try await fixture.reopen()
    },
    rule(
      "A commit mark without a later write is there, or an earlier one",
      contract: "the commit mark may lag, but is never ahead of the last note"
    ) { fixture in
      fixture.append(count: 10)
      fixture.note(committed: 4)
      fixture.append(count: 2)
      fixture.note(committed: 9)
      try await fixture.reopen()
      try await fixture.reopen()
    },
  ]

  /// Snapshots after reopening.
  private static let snapshots: [StoreCase] = [
    rule("No snapshot is there after reopening if none was", contract: "latest may be nil") {
      fixture in
      try await fixture.reopen()
      try await fixture.expectNoSnapshot()
    },
    rule(
      "A committed snapshot is there after reopening, with all that belongs to it",
      contract: "commit makes the snapshot durable"
    ) { fixture in
      let content = StoreFixture.content(1_000_001, seed: 3)
      let meta = SnapshotMeta(
        lastLogID: LogID(term: 8, node: 3, index: 70),
        membership: LoggedMembership(
          logID: LogID(term: 6, node: 2, index: 66), membership: Memberships.joint),
        timestamp: Timestamp(nanoseconds: .max), form: .handle)
      try await fixture.store(meta, pieces: StoreFixture.pieces(content, [65_536, 3]))
      try await fixture.reopen()
      try await fixture.expectLatest(meta, content: content)
    },
    rule(
      "A snapshot of each form replaces one at its position, also after reopening",
      contract: "commit makes the snapshot durable"
    ) { fixture in
      for form in SnapshotMeta.Form.allCases {
        // A restored cluster begins at such an index.
        let meta = StoreFixture.meta(at: LogIndex(1 << 52), form: form)
        let content: [UInt8] = form == .withheld ? [] : [form.rawValue]
        try await fixture.store(meta, pieces: [content])
        try await fixture.reopen()
        try await fixture.expectLatest(meta, content: content)
      }
    },
    rule(
      "An empty snapshot is there after reopening", contract: "commit makes the snapshot durable"
    ) { fixture in
      try await fixture.store(StoreFixture.meta(at: 3), pieces: [])
      try await fixture.reopen()
      try await fixture.expectLatest(StoreFixture.meta(at: 3), content: [])
    },
    rule(
      "The newest of several snapshots is there after reopening",
      contract: "commit makes the snapshot durable and the newest one of its store"
    ) { fixture in
      for index in [10, 30, 20] as [LogIndex] {
        try await fixture.store(
          StoreFixture.meta(at: index),
          pieces: [StoreFixture.content(400, seed: index.rawValue)])
      }
      try await fixture.reopen()
      try await fixture.expectLatest(
        StoreFixture.meta(at: 30), content: StoreFixture.content(400, seed: 30))
    },
    rule(
      "A snapshot that was not committed is not there after reopening",
      contract: "a snapshot becomes visible as a whole or not at all"
    ) { fixture in
      let content = StoreFixture.content(400, seed: 1)
      let abandoned = try await fixture.snapshots.begin(StoreFixture.meta(at: 30))
      try await abandoned.write(content)
      await abandoned.abandon()
      let unfinished = try await fixture.snapshots.begin(StoreFixture.meta(at: 40))
      try await unfinished.write(content)
      try await fixture.reopen()
      try await fixture.expectNoSnapshot()
      try await fixture.store(StoreFixture.meta(at: 10), pieces: [content])
      try await fixture.reopen()
      try await fixture.expectLatest(StoreFixture.meta(at: 10), content: content)
    },
  ]
}
