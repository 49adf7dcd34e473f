internal import Raft

extension StoreFixture {
  /// From now on, takes a copy after a simulated power cut at each report and after each call.
  func cutEverywhere() throws {
    guard let cut = self.device.cut else {
      throw ExpectationFailure(expected: "a CrashingStoreFactory", found: "another one")
    }
    let past = PowerCutRecord(self.model, cutting: cut)
    self.past = past
    self.completions.listen { past.reported($0) }
  }

  /// How the copies are used.
  enum Use {
    /// Read, write, close, and read again.
    case stores
    /// First run a node's recovery, then the same.
    case node
  }

  /// Opens all copies, and expects the durable writes to be complete and in order.
  func expectRemains(_ use: Use = .stores) async throws {
    try await self.settle()
    guard let past = self.past else { return }
    self.past = nil
    let times = try past.cutPoints()
    for (number, time) in zip(1..., times) {
      do {
        if (times.count - number).isMultiple(of: self.examinedOneIn) {
          try await self.expect(time, of: past, use)
        }
      } catch {
        let deviation = ExpectationFailure(error)
        throw ExpectationFailure(
          expected: "\(deviation.expected), if the power is cut \(time.name)",
          found: deviation.found)
      }
      try await time.remains.remove()
    }
  }

  private func expect(
    _ time: PowerCutRecord.CutPoint, of past: PowerCutRecord, _ use: Use
  ) async throws {
    let possible = past.possibleModels(at: time)
    if use == .node {
      let pair = try await time.remains.open()
      do {
        _ = try await Recovery(logStore: pair.log, snapshotStore: pair.snapshots)
      } catch {
        await pair.log.close()
        throw ExpectationFailure(expected: "stores that a node starts with", error: error)
      }
      await pair.log.close()
    }
    let first = try await time.remains.open()
    var found: LogAfterPowerCut
    do {
      found = try await LogAfterPowerCut(first.log)
      if use == .stores { try found.expectOne(of: possible) }
      try await self.expectSnapshot(in: first, at: time, of: past)
      try await self.append(to: first.log, &found)
    } catch {
      await first.log.close()
      throw error
    }
    await first.log.close()
    let second = try await time.remains.open()
    let again: LogAfterPowerCut
    do {
      again = try await LogAfterPowerCut(second.log)
    } catch {
      await second.log.close()
      throw error
    }
    await second.log.close()
    try again.expectSame(as: found)
  }

  /// Appends to what was found, so that the next opening must find it as well.
  private func append(to log: any LogStore, _ found: inout LogAfterPowerCut) async throws {
    let leader = LeaderID(term: Term(1 << 40), node: 1)
    let slice = EntrySlice(
      EntryFactory.chunk(leader: leader, first: found.stored.last.nextIndex, byteCounts: [33]))
    let vote = Vote(leader: leader, isCommitted: true)
    let recorder = CompletionRecorder()
    for body in [{ log.save(vote, completion: $0) }, { log.append(slice, completion: $0) }]
      as [(IOCompletion) -> Durability]
    {
      let completion = recorder.makeCompletion(vote: vote, logID: slice.lastLogID)
      recorder.returned(body(completion), from: completion.io)
    }
    try await recorder.expectDurable(within: self.limit)
    found.stored.vote = vote
    found.stored.last = slice.lastLogID
    found.entries += ModelEntry.list(slice)
  }

  /// Expects the newest snapshot to be complete, and not older than the last committed one.
  private func expectSnapshot(
    in pair: StorePair, at time: PowerCutRecord.CutPoint, of past: PowerCutRecord
  ) async throws {
    guard let latest = try await pair.snapshots.latest() else {
      guard let snapshot = time.snapshot else { return }
      throw ExpectationFailure(expected: "the snapshot at \(snapshot)", found: "no snapshot")
    }
    let logID = latest.meta.lastLogID
    if let snapshot = time.snapshot, logID < snapshot {
      throw ExpectationFailure(
        expected: "the snapshot at \(snapshot)", found: "the one at \(logID)")
    }
    guard let draft = past.draft(at: logID) else {
      throw ExpectationFailure(expected: "a snapshot that was written", found: "one at \(logID)")
    }
    try await Self.expectSnapshot(latest, is: draft.meta, content: draft.content)
  }
}
