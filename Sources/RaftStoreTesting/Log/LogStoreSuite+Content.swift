internal import Raft

extension LogStoreSuite {
  private static let same = "an entry is read as it was appended"

  /// Whether entries are read as they were appended.
  static let content: [StoreCase] = [
    StoreCase("Payloads keep every byte", contract: same) { fixture in
      let bytes = (0...255).map { UInt8($0) } + Array(repeating: 0, count: 64)
      fixture.append(
        EntrySlice(
          EntryChunk(
            run: EntryRun(
              leader: fixture.leader, first: 0, count: 2, byteCount: 640, kind: .command,
              timestamp: .epoch),
            bytes: bytes + bytes.reversed(), ends: [320, 640])))
      try await fixture.expectContents()
    },
    StoreCase("Empty payloads are entries like others", contract: same) { fixture in
      fixture.append(byteCounts: [0])
      fixture.append(byteCounts: [0, 0, 0])
      fixture.append(byteCounts: [5, 0, 0, 7, 0])
      try await fixture.expectContents()
      fixture.truncate(after: 6)
      fixture.purge(through: 1)
      try await fixture.expectContents()
    },
    StoreCase("A payload of several megabytes is kept", contract: same) { fixture in
      fixture.append(byteCounts: [10, 3_000_001, 10])
      fixture.append(count: 2)
      try await fixture.expectContents()
    },
    StoreCase("Payloads of every size side by side are kept", contract: same) { fixture in
      var byteCounts: [Int] = []
      for exponent in 0..<14 {
        byteCounts += [(1 << exponent) - 1, 1 << exponent, (1 << exponent) + 1]
      }
      fixture.append(byteCounts: byteCounts)
      for byteCount in byteCounts { fixture.append(byteCounts: [byteCount]) }
      try await fixture.expectContents()
    },
    StoreCase("Every kind of entry keeps its kind", contract: same) { fixture in
      fixture.append(.blank)
      fixture.append(.command, byteCount: 3)
      fixture.append(.session, byteCount: 4)
      fixture.append(.recovery, byteCount: 5)
      fixture.append(.withheld)
      fixture.append(Memberships.simple)
      fixture.append(.blank)
      try await fixture.expectContents()
    },
    StoreCase("Timestamps keep their nanoseconds", contract: same) { fixture in
      for nanoseconds in [0, 1, 1_700_000_000_123_456_789, 1 << 63, .max] as [UInt64] {
        fixture.append(.command, byteCount: 1, at: Timestamp(nanoseconds: nanoseconds))
      }
      try await fixture.expectContents()
    },
    StoreCase("Entries keep the round and the node of their leader", contract: same) { fixture in
      for (term, node) in [(0, 0), (1, .max), (1 << 33, 1), (1 << 63 - 2, 2), (1 << 63 - 1, .max)]
        as [(UInt64, UInt64)]
      {
        fixture.leader = LeaderID(term: Term(term), node: NodeID(node))
        fixture.append(count: 2)
      }
      try await fixture.expectContents()
    },
    StoreCase(
      "Membership entries keep their whole membership",
      contract: "an entry is read as it was appended; a membership entry carries its membership"
    ) { fixture in
      for membership in [
        Memberships.simple, Memberships.joint, Memberships.dropping, Memberships.same,
      ] {
        fixture.append(membership)
        fixture.append(count: 2)
      }
      try await fixture.expectContents()
      for index in [0, 3, 6, 9] as [LogIndex] {
        try await fixture.read(from: index, through: index)
      }
    },
    StoreCase("Thousands of small appends are kept", contract: same) { fixture in
      for _ in 0..<2000 { fixture.append(byteCounts: [8]) }
      try await fixture.expectContents()
      fixture.truncate(after: 1500)
      fixture.purge(through: 700)
      try await fixture.expectContents()
    },
  ]
}
