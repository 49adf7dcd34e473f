import Raft
import RaftCommandLine
import RaftConcurrency
import RaftServing
import SensorFleetModel

/// The subcommand that runs one server.
struct ServeSubcommand {
  let options: ServeOptions

  /// Runs the server until it is asked to stop.
  func serve(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    await self.options.log.report(of: NodeID(self.options.id.rawValue), in: self.options.data) {
      logger in
      try await FleetServing(options: self.options, logger: logger).run(until: stop)
    }
  }
}
