internal import Raft

/// The rules for a log store between opening and closing.
public enum LogStoreSuite {
  /// The cases.
  public static let cases: [StoreCase] =
    opening + reading + limits + truncation + purging + compaction + content + application
    + completions + histories + readers + outlines

  /// A new store.
  private static let opening: [StoreCase] = [
    StoreCase(
      "A fresh log store holds nothing but its incarnation",
      contract: "load returns what the store holds"
    ) { fixture in
      try fixture.model.expectSame(fixture.loaded)
    },
    StoreCase(
      "A fresh log has no entry to read",
      contract: "a read whose first entry was never there fails with kind missing"
    ) { fixture in
      try await fixture.expectMissing(0, because: "the log is empty")
      try await fixture.expectMissing(5, because: "the log is empty")
    },
    StoreCase(
      "Every fresh log store is another incarnation",
      contract: "an incarnation is a random number made together with the node's data"
    ) { fixture in
      let other = try await fixture.loadedElsewhere().incarnation
      guard other == fixture.loaded.incarnation else { return }
      throw ExpectationFailure(
        expected: "two incarnations of two fresh stores", found: "\(other) in both of them")
    },
  ]
}
