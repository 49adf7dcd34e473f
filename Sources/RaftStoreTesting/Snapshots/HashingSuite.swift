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
    }
  ]
}
