internal import Raft

/// The rules for a snapshot store.
public enum SnapshotStoreSuite {
  /// The cases.
  public static let cases: [StoreCase] = visibility + content + replacement + positions

  private static let whole = "a snapshot becomes visible as a whole or not at all"

  /// When a snapshot is visible.
  private static let visibility: [StoreCase] = [
    StoreCase(
      "A fresh snapshot store has no snapshot", contract: "latest is nil if there is no snapshot"
    ) { fixture in
      try await fixture.expectNoSnapshot()
    },
    StoreCase("A snapshot that is being written is invisible", contract: whole) { fixture in
      let meta = StoreFixture.meta(at: 10)
      let content = StoreFixture.content(300_000, seed: 1)
      let writer = try await fixture.snapshots.begin(meta)
      try await fixture.expectNoSnapshot()
      for piece in StoreFixture.pieces(content, [100_000, 100_000]) {
        try await writer.write(piece)
        try await fixture.expectNoSnapshot()
      }
      _ = try await writer.commit()
      try await fixture.expectLatest(meta, content: content)
    },
    StoreCase(
      "An abandoned snapshot is never seen", contract: "abandon discards the content"
    ) { fixture in
      let writer = try await fixture.snapshots.begin(StoreFixture.meta(at: 10))
      try await writer.write(StoreFixture.content(1000, seed: 1))
      await writer.abandon()
      try await fixture.expectNoSnapshot()
      let content = StoreFixture.content(500, seed: 2)
      try await fixture.store(StoreFixture.meta(at: 8), pieces: [content])
      try await fixture.expectLatest(StoreFixture.meta(at: 8), content: content)
    },
    StoreCase(
      "An abandoned snapshot leaves the one before it in place",
      contract: "abandon discards the content"
    ) { fixture in
      let content = StoreFixture.content(500, seed: 2)
      try await fixture.store(StoreFixture.meta(at: 8), pieces: [content])
      let writer = try await fixture.snapshots.begin(StoreFixture.meta(at: 10))
      try await writer.write(StoreFixture.content(1000, seed: 1))
      try await fixture.expectLatest(StoreFixture.meta(at: 8), content: content)
      await writer.abandon()
      try await fixture.expectLatest(StoreFixture.meta(at: 8), content: content)
    },
    StoreCase(
      "The snapshot that a commit returns is the one that was written",
      contract: "commit returns the complete snapshot, which stays readable"
    ) { fixture in
      let meta = StoreFixture.meta(at: 10)
      let content = StoreFixture.content(2000, seed: 1)
      let stored = try await fixture.store(meta, pieces: StoreFixture.pieces(content, [700]))
      try await StoreFixture.expectSnapshot(stored, is: meta, content: content)
      let latest = try await fixture.expectLatest(meta, content: content)
      try expect(stored.meta, is: latest.meta, "description of the newest snapshot")
    },
  ]

  /// The content of snapshots.
  private static let content: [StoreCase] = [
    StoreCase(
      "An empty snapshot is a snapshot", contract: "the content is what was written, even if empty"
    ) { fixture in
      try await fixture.store(StoreFixture.meta(at: 3), pieces: [])
      try await fixture.expectLatest(StoreFixture.meta(at: 3), content: [])
      try await fixture.store(StoreFixture.meta(at: 4), pieces: [[], []])
      try await fixture.expectLatest(StoreFixture.meta(at: 4), content: [])
    },
    StoreCase(
      "Content in uneven pieces is put together in order",
      contract: "write adds bytes to the content; next gives them from the start"
    ) { fixture in
      let content = StoreFixture.content(200_000, seed: 5)
      let pieces = StoreFixture.pieces(content, [0, 1, 2, 65_536, 65_535, 0, 17, 65_537])
      try await fixture.store(StoreFixture.meta(at: 10), pieces: pieces)
      try await fixture.expectLatest(StoreFixture.meta(at: 10), content: content)
    },
    StoreCase(
      "Content of several megabytes is kept",
      contract: "write adds bytes to the content; next gives them from the start"
    ) { fixture in
      let content = StoreFixture.content(3_000_003, seed: 6)
      let pieces = StoreFixture.pieces(content, Array(repeating: 40_000, count: 60))
      try await fixture.store(StoreFixture.meta(at: 10), pieces: pieces)
      try await fixture.expectLatest(StoreFixture.meta(at: 10), content: content)
    },
    StoreCase(
      "A snapshot can be read again and again",
      contract: "read gives the content from the start, each time"
    ) { fixture in
      let content = StoreFixture.content(150_000, seed: 7)
      let stored = try await fixture.store(StoreFixture.meta(at: 10), pieces: [content])
      let first = try await stored.read()
      let start = try await first.next() ?? []
      try StoreFixture.expectContent(try await StoreFixture.rest(of: stored.read()), is: content)
      try StoreFixture.expectContent(start + (try await StoreFixture.rest(of: first)), is: content)
      try await fixture.expectLatest(StoreFixture.meta(at: 10), content: content)
    },
    StoreCase(
      "A snapshot keeps its membership and its form",
      contract: "the description of a snapshot is the one it was begun with, completed"
    ) { fixture in
      for (number, membership) in [Memberships.joint, Memberships.dropping].enumerated() {
        let meta = SnapshotMeta(
          lastLogID: LogID(term: .init(1 << 40), node: 3, index: 70 + number),
          membership: LoggedMembership(
            logID: LogID(term: 6, node: 2, index: 66), membership: membership),
          form: .handle)
        try await fixture.store(meta, pieces: [[1, 2, 3]])
        try await fixture.expectLatest(meta, content: [1, 2, 3])
      }
    },
    StoreCase(
      "A snapshot may stand for a log without a membership",
      contract: "the description of a snapshot is the one it was begun with, completed"
    ) { fixture in
      let meta = SnapshotMeta(lastLogID: LogID(term: 1, node: 1, index: 0), membership: .none)
      try await fixture.store(meta, pieces: [[9]])
      try await fixture.expectLatest(meta, content: [9])
    },
  ]

  /// The effect of new snapshots on earlier ones.
  private static let replacement: [StoreCase] = [
    StoreCase(
      "A later snapshot takes the place of an earlier one",
      contract: "commit makes the snapshot the newest one of its store"
    ) { fixture in
      for index in 1...5 {
        let content = StoreFixture.content(1000 * index, seed: UInt64(index))
        let meta = StoreFixture.meta(at: LogIndex(UInt64(index) * 100))
        try await fixture.store(meta, pieces: [content])
        try await fixture.expectLatest(meta, content: content)
      }
    },
    StoreCase(
      "A snapshot that reaches further stays the newest",
      contract: "if the store holds a snapshot that reaches further, that one stays the newest"
    ) { fixture in
      let older = try await fixture.snapshots.begin(StoreFixture.meta(at: 10))
      try await older.write(StoreFixture.content(1000, seed: 1))
      let content = StoreFixture.content(2000, seed: 2)
      try await fixture.store(StoreFixture.meta(at: 20), pieces: [content])
      try await older.write(StoreFixture.content(1000, seed: 3))
      try await StoreFixture.expectSnapshot(
        older.commit(), is: StoreFixture.meta(at: 10),
        content: StoreFixture.content(1000, seed: 1) + StoreFixture.content(1000, seed: 3))
      try await fixture.expectLatest(StoreFixture.meta(at: 20), content: content)
    },
    StoreCase(
      "A snapshot of a later leadership reaches further",
      contract: "positions are ordered by leadership, then by index"
    ) { fixture in
      let content = StoreFixture.content(2000, seed: 2)
      try await fixture.store(StoreFixture.meta(at: 20, term: 3), pieces: [[1]])
      try await fixture.store(StoreFixture.meta(at: 21, term: 4), pieces: [content])
      try await fixture.store(StoreFixture.meta(at: 19, term: 3), pieces: [[2]])
      try await fixture.expectLatest(StoreFixture.meta(at: 21, term: 4), content: content)
    },
    StoreCase(
      "A snapshot stays readable while a newer one takes its place",
      contract: "a snapshot stays readable until it is released"
    ) { fixture in
      let old = StoreFixture.content(300_000, seed: 1)
      let new = StoreFixture.content(200_000, seed: 2)
      let held = try await fixture.store(
        StoreFixture.meta(at: 10), pieces: StoreFixture.pieces(old, [100_000, 100_000]))
      let reader = try await held.read()
      let start = try await reader.next() ?? []
      for index in [20, 30] as [LogIndex] {
        try await fixture.store(StoreFixture.meta(at: index), pieces: [new])
      }
      try StoreFixture.expectContent(start + (try await StoreFixture.rest(of: reader)), is: old)
      try await StoreFixture.expectSnapshot(held, is: StoreFixture.meta(at: 10), content: old)
      try await fixture.expectLatest(StoreFixture.meta(at: 30), content: new)
    },
    StoreCase(
      "Two snapshots written at the same time do not mix",
      contract: "methods may be called while a snapshot is being written"
    ) { fixture in
      let contents = [1, 2].map { StoreFixture.content(150_000, seed: $0) }
      let first = try await fixture.snapshots.begin(StoreFixture.meta(at: 10))
      let second = try await fixture.snapshots.begin(StoreFixture.meta(at: 20))
      for start in stride(from: 0, to: 150_000, by: 30_000) {
        try await first.write(Array(contents[0][start..<(start + 30_000)]))
        try await second.write(Array(contents[1][start..<(start + 30_000)]))
      }
      _ = try await first.commit()
      try await fixture.expectLatest(StoreFixture.meta(at: 10), content: contents[0])
      _ = try await second.commit()
      try await fixture.expectLatest(StoreFixture.meta(at: 20), content: contents[1])
    },
  ]

  /// Snapshots at one position, such as a received database and the mark that replaces it.
  private static let positions: [StoreCase] = [
    StoreCase(
      "Of two snapshots at one position, the one that is committed later is the newest",
      contract: "commit makes the snapshot the newest one of its store"
    ) { fixture in
      let content = StoreFixture.content(2000, seed: 1)
      let held = try await fixture.store(StoreFixture.meta(at: 10), pieces: [content])
      try await fixture.store(StoreFixture.meta(at: 10, form: .handle), pieces: [[1, 2]])
      try await fixture.expectLatest(StoreFixture.meta(at: 10, form: .handle), content: [1, 2])
      try await StoreFixture.expectSnapshot(held, is: StoreFixture.meta(at: 10), content: content)
    },
    StoreCase(
      "An abandoned snapshot does not harm another one at its position",
      contract: "several writers may exist at once, also for the same position"
    ) { fixture in
      let content = StoreFixture.content(100_000, seed: 1)
      let first = try await fixture.snapshots.begin(StoreFixture.meta(at: 10))
      let second = try await fixture.snapshots.begin(StoreFixture.meta(at: 10))
      try await first.write(StoreFixture.content(70_000, seed: 2))
      try await second.write(content)
      await first.abandon()
      _ = try await second.commit()
      try await fixture.expectLatest(StoreFixture.meta(at: 10), content: content)
    },
  ]
}
