import RaftConcurrency
import RaftService
import RaftTesting

// The end of a run that has made a backup.
extension Deployment {
  /// Replaces the cluster by one from the backup, which must continue the journals as they were.
  func restore(_ backup: Backup, of originals: [[JournalEntry]]) async throws {
    try await self.cluster.check()
    let path = try await self.replayedCopy(of: backup.path) ?? backup.path
    self.report("restoring \(path)")
    for task in self.subscribers { task.cancel() }
    for number in self.machines.all {
      try await self.machines.cutPower(of: number)
      try self.machines.erase(number)
      self.cluster.forget(number)
    }
    let histories = self.loads.map {
      $0.history.withLock { exchange(&$0, with: FaultRun.emptyHistory) }
    }
    for load in self.loads { load.receiver.history.withLock { $0.noteRestore() } }
    (self.machines.backupToRestore, self.lostIncarnations) = (path, [:])
    try await self.form()
    for load in self.loads { try await self.resumeEffects(of: load.group) }
    var laterEffects: [[Substring]] = []
    for (index, load) in self.loads.enumerated() {
      let (access, before) = (self.accesses[index], backup.before[index])
      let kept = try await zip(self.journal(by: access), originals[index]).prefix { $0 == $1 }.map(
        \.0)
      guard kept.count >= before.seen else {
        throw Violation("wrong backup: it has \(kept.count) of \(before.seen) entries")
      }
      let names = Set(kept.map { " \($0)"[...] })
      let (effects, count) = (histories[index].effects, backup.effectCounts[index])
      func isKept(_ line: Substring) -> Bool { names.contains(line.drop { $0 != " " }) }
      laterEffects.append(effects[count...].filter(isKept))
      load.history.withLock { history in
        for entry in kept where entry.kind != .fire {
          history.writes[entry.write] = .acknowledged(number: entry.number)
        }
        history.effects += effects[..<count].filter(isKept)
        history.lastOptionalEffect = histories[index].lastOptionalEffect
        history.numbersOnFullDisks = histories[index].numbersOnFullDisks.map {
          $0.clamped(to: 0..<kept.count + 1)
        }
      }
      guard let (entry, _) = before.keyed else { continue }
      let number = await load.write(entry) {
        try await access.client.write($0, key: "\(entry.write)")
      }
      if number == nil { throw Violation("wrong backup: a retry with its key fails") }
    }
    _ = try await self.finalJournals()
    // Both clusters must have performed these under the same IDs.
    for (load, effects) in zip(self.loads, laterEffects) {
      load.history.withLock { $0.effects += effects }
    }
    _ = try await self.finalJournals()
  }
}
