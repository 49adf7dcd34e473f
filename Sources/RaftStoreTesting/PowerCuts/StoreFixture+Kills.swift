internal import Raft
import RaftConcurrency

extension StoreFixture {
  /// The number of power cuts after each kill, since a factory may choose by the seed what is lost.
  private static let cutsPerKill: UInt64 = 4

  /// Runs the body, and expects that a power cut takes nothing of what a node finds after a kill in it.
  func expectStartsAfterKills(during body: () async throws -> Void) async throws {
    let images = Guarded<[KillImage]>([])
    self.device.observeKills? { image in images.withLock { $0.append(image) } }
    try await body()
    try await self.settle()
    await self.close()
    for (number, image) in images.withLock({ $0 }).enumerated() {
      do {
        if number.isMultiple(of: self.examinedOneIn) { try await self.expectStart(on: image) }
      } catch {
        let deviation = ExpectationFailure(error)
        throw ExpectationFailure(
          expected: "\(deviation.expected), as a start found it after kill \(number + 1)",
          found: "\(deviation.found), after a power cut")
      }
      try await image.stores.remove()
    }
  }

  /// Starts on the stores as a node does, and then cuts the power.
  private func expectStart(on image: KillImage) async throws {
    try await Self.withStores(of: image.stores) { started in
      let log = try await LogAfterPowerCut(started.log)
      let snapshot: LogID? = try await started.snapshots.latest()?.meta.lastLogID
      if let vote = log.stored.vote, !(started.log is any SyncingLogStore) {
        let recorder = CompletionRecorder()
        let completion = recorder.makeCompletion(vote: vote, logID: log.stored.last)
        recorder.returned(started.log.save(vote, completion: completion), from: completion.io)
        try await recorder.expectDurable(within: self.limit)
      }
      for seed in 0..<Self.cutsPerKill {
        let remains: CrashImage = try image.cut(seed)
        try await Self.withStores(of: remains) { left in
          try await LogAfterPowerCut(left.log).expectSame(as: log)
          try expect(await left.snapshots.latest()?.meta.lastLogID, is: snapshot, "newest snapshot")
        }
        try await remains.remove()
      }
    }
  }

  /// Opens the stores of an image, and closes them whatever the result of the body.
  private static func withStores(
    of image: CrashImage, _ body: (StorePair) async throws -> Void
  ) async throws {
    let pair: StorePair = try await image.open()
    do {
      try await body(pair)
    } catch {
      await pair.log.close()
      throw error
    }
    await pair.log.close()
  }
}
