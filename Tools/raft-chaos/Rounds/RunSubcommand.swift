import RaftCommandLine
import RaftConcurrency
import RaftFaultRun

#if SQLite
import RaftSQLite
#endif

/// The subcommand that runs rounds of random faults.
struct RunSubcommand: Sendable {
  let options: RunOptions

  /// Runs all rounds, also after findings.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let stage = try ChaosHarness(self.options.shared)
    let first = self.options.shared.seed
    let seeds = (0..<UInt64(self.options.rounds)).map { first + $0 }
    let (options, timeline) = (self.options, stage.timeline)
    return try await stage.run(seeds, until: stop) { cluster, seed, directory throws(Failure) in
      let round = Round(
        cluster: cluster, seed: seed, kinds: options.kinds, duration: options.duration,
        options: options.shared,
        timeline: timeline, directory: directory
      )
      if options.shared.isApplication {
        #if SQLite
        if options.shared.store == .sqlite {
          return try await JournalRound<SQLiteJournal.Machine>(round: round).run()
        }
        #endif
        return try await JournalRound<Journal>(round: round).run()
      }
      guard let groups = options.shared.groups else { return try await round.run() }
      return try await GroupsRound(round: round, groups: groups).run()
    }
  }
}
