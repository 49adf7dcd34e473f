import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFiles

/// The subcommand that corrupts one server's sealed data, one bit after the other.
struct FlipsSubcommand: Sendable {
  let options: FlipsOptions

  /// Runs one round with as many flips as wanted.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let stage = try ChaosHarness(self.options.shared)
    let (count, timeline) = (self.options.count, stage.timeline)
    return try await stage.run([self.options.shared.seed], until: stop) {
      cluster, seed, directory throws(Failure) in
      try await FlipRound(
        cluster: cluster, seed: seed, count: count, timeline: timeline, directory: directory
      ).run()
    }
  }
}
