internal import Raft

extension LogStoreSuite {
  private static let gone =
    "purge removes all entries through the position; a read that begins there is missing"

  /// Removing entries at the beginning of the log.
  static let purging: [StoreCase] = [
    StoreCase("A purge through the first entry removes it alone", contract: gone) { fixture in
      fixture.append(count: 10)
      fixture.purge(through: 0)
      try await fixture.expectContents()
      try await fixture.expectMissing(0, because: "it is purged")
    },
    StoreCase("A purge cuts within a chunk", contract: gone) { fixture in
      fixture.append(count: 10)
      fixture.append(count: 10)
      fixture.purge(through: 5)
      try await fixture.expectContents()
      fixture.purge(through: 12)
      try await fixture.expectContents()
      try await fixture.expectMissing(3, because: "it is purged")
    },
    StoreCase("A purge cuts between chunks", contract: gone) { fixture in
      for _ in 0..<3 { fixture.append(count: 10) }
      fixture.purge(through: 9)
      try await fixture.expectContents()
    },
    StoreCase(
      "A purge through the last entry leaves an empty log that continues after it",
      contract: "purge removes all entries through the position"
    ) { fixture in
      fixture.append(count: 10)
      fixture.purge(through: 9)
      try await fixture.expectContents()
      fixture.append(count: 4)
      try await fixture.expectContents()
    },
    StoreCase(
      "A purge beyond the end leaves an empty log that continues after it",
      contract: "if the purged position is beyond the end, the log continues after it"
    ) { fixture in
      fixture.append(count: 10)
      fixture.purge(throughPosition: LogID(term: 4, node: 2, index: 20))
      try await fixture.expectContents()
      fixture.leader = LeaderID(term: 5, node: 1)
      fixture.append(count: 4)
      fixture.append(count: 4)
      try await fixture.expectContents()
      try await fixture.expectMissing(15, because: "it is purged")
    },
    StoreCase(
      "A purge of an empty log lets it begin after the position",
      contract: "if the purged position is beyond the end, the log continues after it"
    ) { fixture in
      fixture.purge(throughPosition: LogID(term: 2, node: 2, index: 41))
      try await fixture.expectContents()
      fixture.leader = LeaderID(term: 2, node: 2)
      fixture.append(count: 4)
      try await fixture.expectContents()
    },
    StoreCase("Purges one after the other add up", contract: gone) { fixture in
      for _ in 0..<20 { fixture.append(count: 5) }
      for index in [0, 1, 7, 19, 20, 54, 97] as [LogIndex] {
        fixture.purge(through: index)
        try await fixture.expectContents()
      }
    },
    StoreCase(
      "A purged log goes on being read, cut and written",
      contract: "a write is readable as soon as the call returns"
    ) { fixture in
      fixture.append(count: 30)
      fixture.purge(through: 9)
      fixture.append(count: 5)
      fixture.truncate(after: 21)
      fixture.leader = LeaderID(term: 2, node: 3)
      fixture.append(count: 7)
      try await fixture.expectContents()
      fixture.purge(through: 24)
      try await fixture.expectContents()
    },
    StoreCase(
      "Indices far beyond 32 bits are kept",
      contract: "an index is a number of 64 bits"
    ) { fixture in
      fixture.purge(
        throughPosition: LogID(term: 7, node: 1, index: LogIndex((1 << 52) + 5)))
      fixture.append(count: 6)
      try await fixture.expectContents()
      fixture.truncate(after: fixture.model.start + 2)
      fixture.purge(through: fixture.model.start)
      try await fixture.expectContents()
    },
  ]
}
