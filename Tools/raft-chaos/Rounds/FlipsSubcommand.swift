import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFaultRun
import RaftFiles

#if SQLite
import RaftSQLite
#endif

/// The subcommand that corrupts the sealed data of all servers at once, again and again.
struct FlipsSubcommand: Sendable {
  let options: FlipsOptions

  /// Runs one round with as many flips as wanted.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    if let count = self.options.faultyCount { return try await self.runTrials(count, until: stop) }
    // With a short log, most flips would be purged before they are found.
    let stage = try ChaosHarness(
      self.options.shared,
      logArguments: ["--snapshot-after", "2000", "--entries-kept", "2000", "--repair", "on"])
    let (count, timeline) = (self.options.count, stage.timeline)
    return try await stage.run([self.options.shared.seed], until: stop) {
      cluster, seed, directory throws(Failure) in
      try await FlipRound(
        cluster: cluster, seed: seed, count: count, timeline: timeline, directory: directory
      ).run()
    }
  }

  /// Runs a round for each trial.
  private func runTrials(_ faultyCount: Int, until stop: Promise<ExitCode>) async throws(Failure)
    -> Report
  {
    let (options, count) = (self.options.shared, self.options.count)
    let stage = try ChaosHarness(
      options, logArguments: ["--snapshot-after", "150", "--entries-kept", "20"])
    let recoveries = Guarded(0)
    return try await stage.run((0..<UInt64(count)).map { options.seed + $0 }, until: stop) {
      cluster, seed, _ throws(Failure) in
      var subject: any BlockSubject = KeySubject(client: cluster.client)
      if options.isApplication { subject = JournalSubject<Journal>(cluster: cluster) }
      #if SQLite
      if options.isApplication, options.store == .sqlite {
        subject = JournalSubject<SQLiteJournal.Machine>(cluster: cluster)
      }
      #endif
      var tally = try await BlockTrial(
        cluster, subject, seed: seed, faultyCount: faultyCount, stage.timeline
      ).run()
      let total = recoveries.withLock { total in
        total += tally.effects[BlockTrial.recovered] ?? 0
        return total
      }
      if tally.effects[BlockTrial.recovered] != nil, total > (count + 24) / 25 {
        tally.findings.append(.init(seed: seed, what: "more than 2 of 50 trials need an operator"))
      }
      return tally
    }
  }
}
