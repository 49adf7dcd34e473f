internal import Raft

extension LogStoreSuite {
  /// Summaries of the log for the start of a node.
  static let outlines: [StoreCase] = [
    rule("An outline states the leadership of each entry") { fixture in
      for term in 1...6 as ClosedRange<UInt64> {
        fixture.leader = LeaderID(term: Term(term), node: NodeID(term % 3))
        fixture.append(.blank)
        fixture.append(count: Int(term))
        fixture.appendEach(count: 3)
      }
    },
    rule("An outline has exactly the memberships in the log") { fixture in
      fixture.append(Memberships.simple)
      fixture.append(count: 5)
      fixture.append(Memberships.joint)
      fixture.append(Memberships.dropping)
      fixture.truncate(after: fixture.model.last?.index.previous)
      fixture.append(count: 300)
      try await fixture.settle()
      fixture.purge(through: 2)
    },
    rule("An outline distinguishes the log of a witness from that of a replica") { fixture in
      fixture.append(Memberships.simple)
      fixture.append(.withheld)
      fixture.append(.blank)
    },
    rule("An outline follows truncations and purges, durable or not") { fixture in
      for round in 1...8 as ClosedRange<UInt64> {
        fixture.leader = LeaderID(term: Term(round), node: 1)
        fixture.append(byteCounts: [900, 900, 900, 10])
        try await fixture.expectOutline()
        fixture.truncate(after: fixture.model.last?.index.previous?.previous)
        fixture.leader = LeaderID(term: Term(round), node: 2)
        fixture.append(Memberships.joint)
        try await fixture.expectOutline()
        fixture.purge(through: fixture.model.start + 1)
        fixture.append(count: 2)
        if round % 2 == 0 { try await fixture.settle() }
        try await fixture.expectOutline()
      }
    },
    rule("The outline of a long mixed history is that of its entries") { fixture in
      var history = MixedHistory(seed: 9)
      for _ in 0..<12 {
        history.write(25, on: fixture)
        try await fixture.settle()
        try await fixture.expectOutline()
      }
    },
  ]

  private static func rule(
    _ name: String, body: @escaping @Sendable (StoreFixture) async throws -> Void
  ) -> StoreCase {
    StoreCase(
      name, contract: "outline summarizes the entries without their payloads"
    ) { fixture in
      try await body(fixture)
      try await fixture.expectOutline()
    }
  }
}

extension StoreFixture {
  /// Expects the outlines of the log and of its later half to match the model.
  func expectOutline() async throws {
    guard let last = self.model.last?.index, !self.model.entries.isEmpty else { return }
    let middle = self.model.start + self.model.entries.count / 2
    for first in Set([self.model.start, middle]) {
      let found = try await self.log.outline(from: first, through: last)
      let entries = self.model.entries.filter { $0.logID.index >= first }
      var expected = LogOutline()
      for entry in entries {
        expected.append(
          EntryRun(
            leader: entry.logID.leader, first: entry.logID.index, count: 1,
            byteCount: entry.payload.count, kind: entry.kind, timestamp: entry.timestamp,
            membership: entry.membership))
      }
      try expect(described(found.stretches), is: described(expected.stretches), "leaderships")
      try expect(
        found.memberships.map { "\($0)" }, is: expected.memberships.map { "\($0)" },
        "memberships from entry \(first) on")
      // In these histories timestamps may decrease, unlike in a cluster.
      let latest = entries[entries.count - 1].timestamp...expected.timestamp
      try expect(
        latest.contains(found.timestamp), is: true, "a timestamp in \(latest) (\(found.timestamp))")
      try expect(
        found.kinds.isSubset(of: expected.kinds), is: true,
        "only kinds that are there (\(expected.kinds), not \(found.kinds))")
      let reporting: Set<EntryKind> = [.command, .withheld]
      try expect(
        found.kinds.isDisjoint(with: reporting), is: expected.kinds.isDisjoint(with: reporting),
        "no word of commands, nor of withheld ones, from entry \(first) on")
    }
  }

  private func described(_ stretches: [LogOutline.Stretch]) -> [String] {
    stretches.map { "\($0.leader) \($0.first)...\($0.last)" }
  }
}
