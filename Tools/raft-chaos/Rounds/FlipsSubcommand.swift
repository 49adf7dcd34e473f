import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFiles

/// The subcommand that corrupts the sealed data of all servers at once, again and again.
struct FlipsSubcommand: Sendable {
  let options: FlipsOptions

  /// Runs one round with as many flips as wanted.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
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
}
