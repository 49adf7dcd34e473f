internal import Raft

/// How stores must react to a failing device.
///
/// For stores of a ``FailingStoreFactory``.
public enum FailureSuite {
  /// The cases.
  public static let cases: [StoreCase] = reports + remains

  private static func rule(
    _ name: String, contract: String, retention: StoreRetention = .untilClosed,
    body: @escaping @Sendable (StoreFixture) async throws -> Void
  ) -> StoreCase {
    StoreCase(name, contract: contract, retention: retention, trial: .failure, body: body)
  }

  private static let reported = "a store that fails to write or sync reports the failure"
  private static let final = "a store that failed must not accept anything afterwards"

  private static let reports: [StoreCase] = [
    rule("A write to a failing device is reported as failed", contract: reported) { fixture in
      fixture.append(count: 3)
      let durable = try await fixture.settleAndBreak()
      fixture.append(count: 1)
      try await fixture.settleAsFailed(durableAtMost: durable)
    },
    rule("A vote that cannot be written is reported as failed", contract: reported) { fixture in
      try fixture.setBroken(true)
      fixture.save(Vote(leader: fixture.leader, isCommitted: false))
      try await fixture.settleAsFailed(durableAtMost: 0)
    },
    rule("A cluster that cannot be written is reported as failed", contract: reported) { fixture in
      try fixture.setBroken(true)
      fixture.adopt(ClusterID(high: 1, low: 2))
      try await fixture.settleAsFailed(durableAtMost: 0)
    },
    rule(
      "A truncation on a failing device fails the write after it",
      contract: "truncate reports nothing: its failure is that of the write that follows"
    ) { fixture in
      fixture.append(count: 9)
      let durable = try await fixture.settleAndBreak()
      fixture.truncate(after: 4)
      fixture.append(count: 1)
      try await fixture.settleAsFailed(durableAtMost: durable)
    },
    rule(
      "A purge on a failing device fails the write after it",
      contract: "purge reports nothing: its failure is that of the write that follows"
    ) { fixture in
      fixture.append(count: 9)
      let durable = try await fixture.settleAndBreak()
      fixture.note(committed: 6)
      fixture.purge(through: 4)
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      try await fixture.settleAsFailed(durableAtMost: durable)
    },
    rule(
      "No write after a failed one is reported as durable",
      contract: "all writes form one ordered sequence: if one fails, all later ones fail"
    ) { fixture in
      fixture.append(count: 1)
      let durable = try await fixture.settleAndBreak()
      for round in 0..<30 {
        fixture.append(count: 1 + round % 3)
        if round % 4 == 3 { fixture.save(Vote(leader: fixture.leader, isCommitted: true)) }
      }
      let failed = fixture.completions
      try await fixture.settleAsFailed(durableAtMost: durable)
      await fixture.close()
      try failed.expectNothingDurable(after: durable)
      try failed.expectOnce()
    },
    rule("After a failure writes are refused, though the device works again", contract: final) {
      fixture in
      fixture.append(count: 1)
      let durable = try await fixture.settleAndBreak()
      fixture.append(count: 1)
      try await fixture.settleAsFailed(durableAtMost: durable)
      try fixture.setBroken(false)
      fixture.append(count: 1)
      try await fixture.settleAsFailed(durableAtMost: 0)
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      try await fixture.settleAsFailed(durableAtMost: 0)
    },
    rule(
      "A snapshot that cannot be written is refused, and the one before it stays",
      contract: "a snapshot becomes visible as a whole or not at all"
    ) { fixture in
      let content = StoreFixture.content(100_000, seed: 1)
      try await fixture.store(StoreFixture.meta(at: 10), pieces: [content])
      try fixture.setBroken(true)
      do {
        try await fixture.store(
          StoreFixture.meta(at: 20), pieces: [StoreFixture.content(100_000, seed: 2)])
      } catch is StorageError {
        try fixture.setBroken(false)
        try await fixture.expectLatest(StoreFixture.meta(at: 10), content: content)
        return
      }
      throw ExpectationFailure(
        expected: "an error of begin, write or commit on a failing device", found: "a snapshot")
    },
  ]

  private static let remains: [StoreCase] = [
    rule(
      "Writes that were durable before a failure are kept after reopening",
      contract: "writes reported as durable survive a failure",
      retention: .acrossReopening
    ) { fixture in
      fixture.adopt(ClusterID(high: 1, low: 2))
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      fixture.append(byteCounts: [10, 0, 5000])
      let durable = try await fixture.settleAndBreak()
      let before = fixture.model
      fixture.save(Vote(leader: LeaderID(term: 9, node: 2), isCommitted: false))
      fixture.append(count: 2)
      try await fixture.settleAsFailed(durableAtMost: durable)
      let after = fixture.model
      await fixture.close()
      try fixture.setBroken(false)
      try await fixture.openAfterFailure()
      let found = try await LogAfterPowerCut(fixture.loaded, fixture.log)
      var next = before
      next.vote = after.vote
      var possible = [before, next]
      for entry in after.entries.suffix(2) {
        next.append(entry)
        possible.append(next)
      }
      try found.expectOne(of: possible[...])
    }
  ]
}

extension StoreFixture {
  /// Waits until all writes are durable, then lets the device fail; returns the last write's number.
  fileprivate func settleAndBreak() async throws -> UInt64 {
    try await self.settle()
    let durable = self.completions.durable
    try self.setBroken(true)
    return durable
  }

  /// Lets the device fail, or repairs it.
  fileprivate func setBroken(_ isBroken: Bool) throws {
    guard let set = self.device.setBroken else {
      throw ExpectationFailure(expected: "a FailingStoreFactory", found: "another one")
    }
    set(isBroken)
  }
}
