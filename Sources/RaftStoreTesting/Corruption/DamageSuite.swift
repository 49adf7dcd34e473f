internal import Raft

/// How stores must react to changed data.
///
/// For stores of a ``DamagingStoreFactory``. Each case writes, waits until everything is durable,
/// closes the stores, and opens copies in each of which one byte is changed: every byte, or some
/// hundreds of them if there are many. A store may reject such a copy when it is opened or read, or
/// return the complete data. It must not continue with less data or other data. Only the very last
/// write may be missing, since its corruption looks like an unfinished write.
public enum DamageSuite {
  /// The cases.
  public static let cases: [StoreCase] = [
    rule("Damage to a durable write is an error, never taken for an unfinished write") { fixture in
      fixture.adopt(ClusterID(high: 3, low: 4, generation: 5))
      fixture.save(Vote(leader: fixture.leader, isCommitted: false))
      try await fixture.settle()
      fixture.append(Memberships.simple)
      fixture.append(byteCounts: [16, 0, 40])
      try await fixture.settle()
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      for byteCount in [7, 90, 1] {
        fixture.append(byteCounts: [byteCount])
        try await fixture.settle()
      }
      let before = fixture.model
      fixture.append(count: 1)
      try await fixture.settle()
      try await fixture.expectLogCorruptionReported([fixture.model, before])
    },
    rule("Damage to a snapshot is an error, and is never returned as content") { fixture in
      let meta = StoreFixture.meta(at: 10)
      let content = StoreFixture.content(700, seed: 1)
      try await fixture.store(meta, pieces: StoreFixture.pieces(content, [300]))
      try await fixture.expectSnapshotCorruptionReported(meta, content: content)
    },
  ]

  private static func rule(
    _ name: String, body: @escaping @Sendable (StoreFixture) async throws -> Void
  ) -> StoreCase {
    StoreCase(
      name, contract: "corruption is an error of kind corrupted, and is never taken for absence",
      retention: .acrossReopening, trial: .damage, body: body)
  }
}

extension StoreFixture {
  /// The greatest number of changed bytes in one case.
  private static let corruptionsMax = 600

  /// Corrupts the log, and expects an error or one of these models.
  fileprivate func expectLogCorruptionReported(_ possible: [LogModel]) async throws {
    try await self.expectReported(.log) { stores in
      let found = try await LogAfterPowerCut(stores.log)
      try found.expectOne(of: possible[...])
    }
  }

  /// Corrupts the snapshots, and expects an error or this snapshot.
  fileprivate func expectSnapshotCorruptionReported(_ meta: SnapshotMeta, content: [UInt8])
    async throws
  {
    try await self.expectReported(.snapshots) { stores in
      guard let latest = try await stores.snapshots.latest() else {
        throw ExpectationFailure(expected: "an error, or the snapshot", found: "no snapshot")
      }
      try await Self.expectSnapshot(latest, is: meta, content: content)
    }
  }

  private func expectReported(
    _ medium: StoreMedium, _ look: (StorePair) async throws -> Void
  ) async throws {
    guard let corruption = self.device.corruption else {
      throw ExpectationFailure(expected: "a DamagingStoreFactory", found: "another one")
    }
    await self.close()
    let byteCount = try corruption.byteCount(medium)
    guard byteCount > 0 else {
      throw ExpectationFailure(expected: "bytes of the \(medium) to corrupt", found: "none")
    }
    let step = (byteCount + Self.corruptionsMax - 1) / Self.corruptionsMax
    for offset in stride(from: 0, to: byteCount, by: step * self.examinedOneIn) {
      let copy = try corruption.corrupt(medium, offset)
      do {
        try await Self.look(into: copy, look)
      } catch {
        let deviation = ExpectationFailure(error)
        throw ExpectationFailure(
          expected: "\(deviation.expected), or an error that reports the corruption, if byte "
            + "\(offset) of \(byteCount) of the \(medium) is changed",
          found: deviation.found)
      }
      try await copy.remove()
    }
  }

  /// Opens the stores and runs the body; a corruption error is accepted.
  private static func look(
    into copy: CrashImage, _ look: (StorePair) async throws -> Void
  ) async throws {
    do {
      let stores = try await copy.open()
      do {
        try await look(stores)
      } catch {
        await stores.log.close()
        throw error
      }
      await stores.log.close()
    } catch let error as StorageError where error.kind == .corrupted || error.kind == .foreign {
      return
    }
  }
}
