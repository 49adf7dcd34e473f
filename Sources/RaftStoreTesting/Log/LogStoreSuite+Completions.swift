internal import Raft

extension LogStoreSuite {
  private static let covered = "the completion is called once the write, or a later one, is durable"

  /// When writes are reported as durable.
  static let completions: [StoreCase] = [
    StoreCase("A saved vote becomes durable", contract: covered) { fixture in
      fixture.save(Vote(leader: fixture.leader, isCommitted: false))
      try await fixture.settle()
    },
    StoreCase("A vote saved in place of another becomes durable", contract: covered) { fixture in
      fixture.save(Vote(leader: LeaderID(term: 1, node: 1), isCommitted: false))
      fixture.save(Vote(leader: LeaderID(term: 1, node: 1), isCommitted: true))
      try await fixture.settle()
      fixture.save(Vote(leader: LeaderID(term: 2, node: 3), isCommitted: false))
      try await fixture.settle()
    },
    StoreCase("Binding the store to a cluster becomes durable", contract: covered) { fixture in
      fixture.adopt(ClusterID(high: 1, low: 2))
      try await fixture.settle()
    },
    StoreCase("Appended entries become durable, each time the caller waits", contract: covered) {
      fixture in
      for _ in 0..<10 {
        fixture.append(count: 2)
        try await fixture.settle()
      }
    },
    StoreCase("The last of many writes becomes durable, and all before it", contract: covered) {
      fixture in
      Self.writeMany(fixture)
      try await fixture.settle()
    },
    StoreCase(
      "No write is reported twice, and none that was durable on return",
      contract: "a completion is called at most once, and not at all for a write that returned"
        + " flushed"
    ) { fixture in
      Self.writeMany(fixture)
      try await fixture.settle()
      fixture.append(count: 3)
      await fixture.close()
      try await fixture.settle()
      try fixture.completions.expectOnce()
    },
    StoreCase(
      "Commit marks, truncations and purges do not delay later writes", contract: covered
    ) { fixture in
      fixture.append(count: 10)
      fixture.note(committed: 5)
      try await fixture.settle()
      fixture.truncate(after: 6)
      fixture.append(count: 2)
      try await fixture.settle()
      fixture.purge(through: 5)
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      try await fixture.settle()
      try await fixture.expectContents()
    },
    StoreCase("Closing finishes all writes", contract: "close finishes all writes") {
      fixture in
      Self.writeMany(fixture)
      await fixture.close()
      try await fixture.settle()
    },
  ]

  /// Makes writes of every kind without waiting.
  private static func writeMany(_ fixture: StoreFixture) {
    fixture.adopt(ClusterID(high: 3, low: 4))
    for round in 0..<40 {
      fixture.leader = LeaderID(term: Term(UInt64(round / 8 + 1)), node: 1)
      fixture.save(Vote(leader: fixture.leader, isCommitted: round % 8 > 3))
      fixture.append(count: round % 5 + 1)
      if round % 7 == 6 {
        fixture.truncate(after: fixture.model.last.flatMap(\.index.previous))
      }
    }
  }
}
