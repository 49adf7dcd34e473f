internal import Raft

extension ReopenedStoreSuite {
  /// Repeated purges after snapshots.
  static let compaction: [StoreCase] = [
    rule(
      "A log that is compacted again and again is the same after each reopening",
      contract: "purge removes all entries through the position, and nothing else"
    ) { fixture in
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      for round in 1...8 {
        fixture.append(byteCounts: [600, 0, 600, 50, 600])
        let last = fixture.model.entry(LogIndex(UInt64(round * 5 - 2))).logID
        let content = StoreFixture.content(3000, seed: UInt64(round))
        try await fixture.store(StoreFixture.meta(at: last.index), pieces: [content])
        fixture.purge(through: LogIndex(UInt64(round * 5 - 3)))
        try await fixture.reopen()
        try await fixture.expectLatest(StoreFixture.meta(at: last.index), content: content)
      }
    },
    rule(
      "Entries on both sides of a purge stay apart after reopening",
      contract: "a read that begins at a purged entry is missing, however far it reaches"
    ) { fixture in
      for count in [4, 1, 1, 9] { fixture.append(count: count) }
      for index in [0, 2, 3, 4, 5, 13, 14] as [LogIndex] {
        fixture.purge(through: index)
        try await fixture.reopen()
        try await fixture.expectBoundary()
      }
    },
    rule(
      "A log replaced by a snapshot continues after it, also after reopening",
      contract: "if the purged position is beyond the end, the log continues after it"
    ) { fixture in
      fixture.append(count: 6)
      for index in [20, 90] as [LogIndex] {
        try await fixture.store(StoreFixture.meta(at: index, term: 7), pieces: [[1, 2, 3]])
        fixture.truncate(after: nil)
        fixture.purge(throughPosition: StoreFixture.meta(at: index, term: 7).lastLogID)
        fixture.leader = LeaderID(term: 8, node: 3)
        try await fixture.reopen()
        try await fixture.expectBoundary()
        fixture.append(count: 3)
        try await fixture.reopen()
        try await fixture.expectBoundary()
      }
    },
  ]
}
