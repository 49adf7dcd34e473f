internal import Raft

/// What the library's own snapshot stores must do beyond the contract, since nodes trust their hashes.
package enum HashingSuite {
  package static let cases: [StoreCase] = [
    StoreCase(
      "The hash of a snapshot is the XXH64 of its content, whatever its pieces",
      contract: "the description of a HashedSnapshot is announced to peers as it is"
    ) { fixture in
      // The published value for these bytes and the seed 0.
      let expected: UInt64 = 0x44BC_2CF5_AD77_0999
      let stored = try await fixture.store(StoreFixture.meta(at: 1), pieces: [[97], [], [98, 99]])
      try expect(stored is any HashedSnapshot, is: true, "the snapshot is a HashedSnapshot")
      try expect(stored.meta.contentHash, is: expected, "hash of 'abc'")
      try await fixture.reopen()
      try expect(
        try await fixture.snapshots.latest()?.meta.contentHash, is: expected, "hash after reopening"
      )
    },
    StoreCase(
      "A snapshot with other content than was announced is rejected",
      contract: "commit makes nothing visible unless length and hash are the announced ones"
    ) { fixture in
      let content = StoreFixture.content(100_000, seed: 9)
      var announced = try await fixture.store(StoreFixture.meta(at: 5), pieces: [content]).meta
      announced.lastLogID = StoreFixture.meta(at: 10).lastLogID
      announced.timestamp = StoreFixture.meta(at: 10).timestamp
      var other = content
      other[70_000] ^= 1
      for pieces in [[other], [content, [0]], []] {
        let writer = try await fixture.snapshots.begin(announced)
        for piece in pieces { try await writer.write(piece) }
        do throws(StorageError) {
          _ = try await writer.commit()
        } catch {
          try expect(error.kind, is: .corrupted, "kind of the rejection")
          try await fixture.expectLatest(StoreFixture.meta(at: 5), content: content)
          continue
        }
        throw ExpectationFailure(
          expected: "content that was not announced to be rejected", found: "a snapshot")
      }
      let writer = try await fixture.snapshots.begin(announced)
      try await writer.write(content)
      _ = try await writer.commit()
      try await fixture.expectLatest(StoreFixture.meta(at: 10), content: content)
    },
  ]
}
