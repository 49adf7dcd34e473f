internal import Raft

extension ReopenedStoreSuite {
  private static let stated = "load returns the last purged position and the last one in the log"

  /// The first and last positions after reopening.
  static let extent: [StoreCase] = [
    rule("A log of entries alone states its end", contract: stated) { fixture in
      fixture.append(count: 1)
      try await fixture.reopen()
      fixture.append(count: 9)
      try await fixture.reopen()
    },
    rule("A log purged through its first entry states both ends", contract: stated) { fixture in
      fixture.append(count: 10)
      fixture.purge(through: 0)
      try await fixture.reopen()
    },
    rule("A log purged in the middle states both ends", contract: stated) { fixture in
      fixture.append(count: 10)
      fixture.append(count: 10)
      fixture.purge(through: 13)
      try await fixture.reopen()
      fixture.purge(through: 14)
      try await fixture.reopen()
    },
    rule(
      "A log purged through its end states that end twice",
      contract: "the last position is the same as the purged one if no entry is left"
    ) { fixture in
      fixture.append(count: 10)
      fixture.purge(through: 9)
      try await fixture.reopen()
      fixture.append(count: 3)
      try await fixture.reopen()
    },
    rule(
      "A log purged beyond its end states that position twice, and continues after it",
      contract: "if the purged position is beyond the end, the log continues after it"
    ) { fixture in
      fixture.append(count: 10)
      fixture.purge(throughPosition: LogID(term: 4, node: 2, index: 20))
      try await fixture.reopen()
      fixture.leader = LeaderID(term: 5, node: 1)
      fixture.append(count: 3)
      try await fixture.reopen()
    },
    rule(
      "An empty log that was purged states the position",
      contract: "if the purged position is beyond the end, the log continues after it"
    ) { fixture in
      fixture.purge(throughPosition: LogID(term: 4, node: 2, index: LogIndex(1 << 40)))
      try await fixture.reopen()
      fixture.leader = LeaderID(term: 4, node: 2)
      fixture.append(count: 2)
      try await fixture.reopen()
    },
    rule(
      "A log that was cut states the entry that was kept last",
      contract: "truncate removes all entries after the position, which is kept"
    ) { fixture in
      fixture.append(count: 10)
      fixture.append(count: 10)
      for index in [19, 16, 9, 5, 0] as [LogIndex] {
        fixture.truncate(after: index)
        try await fixture.reopen()
      }
      fixture.truncate(after: nil)
      try await fixture.reopen()
    },
    rule(
      "A log that was cut at its purged position states that position twice",
      contract: "truncate removes all entries after the position, which is kept"
    ) { fixture in
      fixture.append(count: 10)
      fixture.purge(through: 6)
      fixture.truncate(after: 6)
      try await fixture.reopen()
      fixture.append(count: 4)
      fixture.truncate(after: nil)
      try await fixture.reopen()
    },
  ]

  private static let same = "an entry is read as it was appended"

  /// The entries after reopening.
  static let content: [StoreCase] = [
    rule(
      "Entries that were cut off do not come back by reopening",
      contract: "truncate removes all entries after the position; an append follows"
    ) { fixture in
      fixture.append(count: 20)
      fixture.truncate(after: 4)
      fixture.leader = LeaderID(term: 2, node: 1)
      fixture.append(count: 2)
      try await fixture.reopen()
      fixture.truncate(after: 5)
      fixture.leader = LeaderID(term: 3, node: 1)
      fixture.append(count: 1)
      try await fixture.reopen()
    },
    rule("Entries that were purged do not come back by reopening", contract: stated) { fixture in
      for _ in 0..<10 { fixture.append(count: 5) }
      for index in [3, 4, 5, 30, 44] as [LogIndex] {
        fixture.purge(through: index)
        fixture.append(count: 1)
        try await fixture.reopen()
      }
    },
    rule("Kinds, timestamps and memberships are the same after reopening", contract: same) {
      fixture in
      fixture.append(Memberships.joint)
      fixture.append(.blank, at: .epoch)
      fixture.append(.session, byteCount: 4)
      fixture.append(.withheld)
      fixture.append(.recovery, byteCount: 5, at: Timestamp(nanoseconds: .max))
      fixture.append(Memberships.dropping)
      fixture.append(Memberships.same)
      fixture.leader = LeaderID(term: Term(1 << 63 - 1), node: NodeID(.max))
      fixture.append(byteCounts: [0, 3, 0])
      try await fixture.reopen()
    },
    rule("Payloads of every size are the same after reopening", contract: same) { fixture in
      for exponent in 0..<14 {
        fixture.append(byteCounts: [(1 << exponent) - 1, 1 << exponent, (1 << exponent) + 1])
      }
      fixture.append(byteCounts: [3_000_001])
      fixture.append(byteCounts: [0])
      try await fixture.reopen()
    },
    rule("Many small appends are the same after reopening", contract: same) { fixture in
      for _ in 0..<1000 { fixture.append(byteCounts: [8]) }
      try await fixture.reopen()
    },
    rule(
      "A reopened log is cut and purged within what it found",
      contract: "a write is readable as soon as the call returns"
    ) { fixture in
      fixture.append(count: 30)
      try await fixture.reopen()
      fixture.truncate(after: 17)
      fixture.purge(through: 3)
      try await fixture.expectContents()
      fixture.leader = LeaderID(term: 2, node: 2)
      fixture.append(count: 5)
      try await fixture.expectContents()
      try await fixture.reopen()
    },
    rule(
      "A long mixed history is the same after each reopening",
      contract: "a write becomes durable together with all earlier ones, or after them"
    ) { fixture in
      var history = MixedHistory(seed: 2)
      for round in 0..<12 {
        if round == 3 { fixture.adopt(ClusterID(high: 7, low: 8)) }
        history.write(20, on: fixture)
        try await fixture.reopen()
      }
      try fixture.completions.expectOnce()
    },
  ]
}
