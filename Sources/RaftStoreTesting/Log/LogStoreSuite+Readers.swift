internal import Raft
import RaftConcurrency
internal import RaftMemoryStore

extension LogStoreSuite {
  private static let beside =
    "reads run beside writes: each gives entries that were in the log while it ran, in order"

  /// Reads during truncations and purges.
  static let readers: [StoreCase] = [
    StoreCase(
      "A read after a truncation gives nothing that was read before it",
      contract: "truncate removes all entries after the position; an append follows"
    ) { fixture in
      fixture.append(count: 12)
      try await fixture.expectContents()
      for term in 2...6 {
        fixture.truncate(after: 3)
        try await fixture.expectContents()
        fixture.leader = LeaderID(term: Term(UInt64(term)), node: 1)
        fixture.append(count: 12 - term)
        try await fixture.expectContents()
      }
    },
    StoreCase("Reads beside truncations give no entry that was cut off before", contract: beside) {
      fixture in
      try await Self.readBeside(fixture, rounds: 150) { round in
        fixture.leader = LeaderID(term: Term(UInt64(round + 2)), node: 1)
        if round % 3 == 2 {
          let index = max(fixture.model.start.rawValue, fixture.model.next.rawValue - 4)
          fixture.truncate(after: LogIndex(index))
        }
        fixture.append(byteCounts: [round % 50, 30, 0])
      }
    },
    StoreCase(
      "Reads beside purges give whole entries, or say that they are missing", contract: beside
    ) { fixture in
      try await Self.readBeside(fixture, rounds: 150) { round in
        fixture.append(byteCounts: [round % 50, 300])
        if round % 4 == 3 { fixture.purge(through: fixture.model.next.advanced(by: -5)) }
      }
    },
  ]

  /// The state that readers know: the log when the last write had returned.
  private struct PublishedState: Sendable {
    var model: LogModel
    /// Odd while a write is running.
    var version = 0
  }

  /// Writes while other tasks read, and compares their results with the model.
  private static func readBeside(
    _ fixture: StoreFixture, rounds: Int, write: (Int) -> Void
  ) async throws {
    fixture.append(byteCounts: [8, 8, 8, 8, 8, 8])
    let standing = Guarded(PublishedState(model: fixture.model))
    let log = fixture.log
    try await withThrowingTaskGroup(of: Void.self) { group in
      for reader in 0..<3 {
        group.addTask {
          var generator = SeededGenerator(seed: UInt64(reader))
          for _ in 0..<rounds {
            try await Self.read(log, beside: standing, &generator)
            await Task.yield()
          }
        }
      }
      for round in 0..<rounds {
        standing.withLock { $0.version += 1 }
        write(round)
        let model = fixture.model
        standing.withLock { standing in
          standing.version += 1
          standing.model = model
        }
        await Task.yield()
      }
      try await group.waitForAll()
    }
    try await fixture.expectContents()
  }

  private static func read(
    _ log: any LogStore, beside standing: Guarded<PublishedState>,
    _ generator: inout SeededGenerator
  ) async throws {
    let before = standing.withLock { $0 }
    let range = before.model.start.rawValue..<before.model.next.rawValue
    guard !range.isEmpty else { return }
    let first = LogIndex(UInt64.random(in: range, using: &generator))
    let last = first + 9
    let slices: [EntrySlice]
    do throws(StorageError) {
      slices = try await log.entries(from: first, through: last, byteLimit: StoreFixture.ample)
    } catch {
      let isQuiet = before.version % 2 == 0 && standing.withLock { $0.version } == before.version
      guard error.kind == .missing, !isQuiet else {
        throw ExpectationFailure(
          expected: "entry \(first), or the error \"missing\" if it was removed", error: error)
      }
      return
    }
    try StoreFixture.expectOrder(of: slices, from: first, through: last)
    let found = slices.flatMap(ModelEntry.list)
    for entry in found {
      let payload = EntryFactory.payload(of: entry.logID, byteCount: entry.payload.count)
      guard entry.payload.elementsEqual(payload) else {
        throw ExpectationFailure(
          expected: "the payload that entry \(entry.logID) was appended with", found: "another one")
      }
    }
    // There was no write meanwhile, so only one result is correct.
    guard before.version % 2 == 0, standing.withLock({ $0.version }) == before.version else {
      return
    }
    for entry in found {
      guard entry.logID.index < before.model.next else {
        throw ExpectationFailure(
          expected: "no entry \(entry.logID.index): it was cut off", found: "entry \(entry.logID)")
      }
      try before.model.entry(entry.logID.index).expectSame(entry)
    }
  }
}
