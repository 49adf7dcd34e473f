internal import Raft

extension LogStoreSuite {
  private static let apart =
    "a read that begins at a purged entry is missing, however far it reaches"

  /// Reads around the purged position.
  static let compaction: [StoreCase] = [
    StoreCase("Reads around the purged position return only the entries left", contract: apart) {
      fixture in
      for count in [5, 1, 10, 1, 3] { fixture.append(count: count) }
      for index in LogIndex(0)...19 {
        fixture.purge(through: index)
        try await fixture.expectBoundary()
      }
      fixture.append(count: 2)
      try await fixture.expectBoundary()
    },
    StoreCase(
      "Entries that were read before a purge stay as they were",
      contract: "entries are immutable, also after a purge"
    ) { fixture in
      fixture.append(byteCounts: [100, 2000, 30_000])
      let model = fixture.model
      let held = try await fixture.log.entries(from: 0, through: 2, byteLimit: StoreFixture.ample)
      fixture.purge(through: 2)
      for _ in 0..<20 { fixture.append(byteCounts: [4000, 4000]) }
      fixture.purge(through: 30)
      for (entry, expected) in zip(held.flatMap(ModelEntry.list), model.entries) {
        try expected.expectSame(entry)
      }
    },
    StoreCase(
      "A log can be purged while a snapshot is written",
      contract: "log and snapshots are used side by side"
    ) { fixture in
      fixture.append(count: 20)
      let content = StoreFixture.content(90_000, seed: 4)
      let meta = StoreFixture.meta(at: 15)
      let writer = try await fixture.snapshots.begin(meta)
      for (number, piece) in StoreFixture.pieces(content, [30_000, 30_000]).enumerated() {
        try await writer.write(piece)
        fixture.append(count: 2)
        fixture.purge(through: LogIndex(UInt64(number * 3)))
      }
      _ = try await writer.commit()
      fixture.purge(through: 15)
      try await fixture.expectBoundary()
      try await fixture.expectLatest(meta, content: content)
    },
  ]
}

extension StoreFixture {
  /// Expects correct results of reads that begin before, at and after the purged position.
  func expectBoundary() async throws {
    try await self.expectContents()
    let start = self.model.start
    if let before = start.previous {
      for first in [before, before.previous ?? before, 0] as [LogIndex] {
        try await self.expectMissing(
          first, through: self.model.next + 2, because: "it is purged, though the range reaches on")
      }
    }
    guard start < self.model.next else { return }
    for last in [start, start.next, self.model.next + 5] {
      try await self.read(from: start, through: last)
    }
    try await self.read(from: start, through: self.model.next, byteLimit: 0)
  }
}
