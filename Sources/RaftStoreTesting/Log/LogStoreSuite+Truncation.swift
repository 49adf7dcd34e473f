internal import Raft

extension LogStoreSuite {
  private static let cut = "truncate removes all entries after the position, which is kept"

  /// Removing entries at the end of the log.
  static let truncation: [StoreCase] = [
    StoreCase("Truncation after the last entry removes nothing", contract: cut) { fixture in
      fixture.append(count: 10)
      fixture.truncate(after: 9)
      try await fixture.expectContents()
    },
    StoreCase("Truncation after a position beyond the end removes nothing", contract: cut) {
      fixture in
      fixture.append(count: 10)
      fixture.truncate(afterPosition: LogID(leader: fixture.leader, index: 11))
      try await fixture.expectContents()
      fixture.append(count: 1)
      try await fixture.expectContents()
    },
    StoreCase("Truncation keeps the entry it names and none after it", contract: cut) { fixture in
      fixture.appendEach(count: 10)
      fixture.truncate(after: 5)
      try await fixture.expectContents()
    },
    StoreCase("Truncation after the first entry leaves that entry", contract: cut) { fixture in
      fixture.appendEach(count: 4)
      fixture.append(count: 6)
      fixture.truncate(after: 0)
      try await fixture.expectContents()
    },
    StoreCase(
      "Truncation without a position empties the log",
      contract: "truncate without a position removes all entries there are"
    ) { fixture in
      fixture.append(count: 10)
      fixture.truncate(after: nil)
      try await fixture.expectContents()
      fixture.leader = LeaderID(term: 2, node: 2)
      fixture.append(count: 2)
      try await fixture.expectContents()
    },
    StoreCase("Truncation cuts within a chunk", contract: cut) { fixture in
      fixture.append(count: 10)
      fixture.append(count: 10)
      fixture.truncate(after: 14)
      try await fixture.expectContents()
      fixture.truncate(after: 3)
      try await fixture.expectContents()
    },
    StoreCase("Truncation cuts between chunks", contract: cut) { fixture in
      for _ in 0..<3 { fixture.append(count: 10) }
      fixture.truncate(after: 19)
      try await fixture.expectContents()
    },
    StoreCase(
      "Entries of another leader follow a truncation",
      contract: "append adds entries whose first index follows the last one in the store"
    ) { fixture in
      fixture.append(count: 10)
      fixture.truncate(after: 4)
      fixture.leader = LeaderID(term: 2, node: 3)
      fixture.append(count: 10)
      try await fixture.expectContents()
    },
    StoreCase(
      "Truncated entries do not come back after fewer new ones",
      contract: "truncate removes all entries after the position; an append follows"
    ) { fixture in
      fixture.append(count: 20)
      fixture.truncate(after: 4)
      fixture.leader = LeaderID(term: 2, node: 1)
      fixture.append(count: 2)
      try await fixture.expectContents()
      fixture.truncate(after: 5)
      try await fixture.expectContents()
    },
    StoreCase(
      "Truncation after the purged position leaves an empty log that continues there",
      contract: "truncate removes all entries after the position, which is kept"
    ) { fixture in
      fixture.append(count: 10)
      fixture.purge(through: 4)
      fixture.truncate(after: 4)
      try await fixture.expectContents()
      fixture.leader = LeaderID(term: 3, node: 1)
      fixture.append(count: 3)
      try await fixture.expectContents()
    },
    StoreCase(
      "Truncation without a position keeps the purged position",
      contract: "truncate removes entries; what is purged stays purged"
    ) { fixture in
      fixture.append(count: 10)
      fixture.purge(through: 4)
      fixture.truncate(after: nil)
      try await fixture.expectContents()
      fixture.append(count: 3)
      try await fixture.expectContents()
    },
    StoreCase("Truncations one after the other add up", contract: cut) { fixture in
      for round in 0..<12 {
        fixture.leader = LeaderID(term: Term(UInt64(round + 1)), node: 1)
        fixture.append(count: 5)
        fixture.truncate(after: LogIndex(UInt64(round) * 2 + 1))
      }
      try await fixture.expectContents()
    },
  ]
}
