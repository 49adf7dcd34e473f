import Raft
import RaftCommandLine
import RaftConcurrency
import RaftJSON
import RaftServing

/// The subcommand that runs one server.
struct ServeSubcommand {
  let options: ServeOptions

  /// Runs the server until it is asked to stop.
  func serve(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    await self.options.log.report(of: self.options.id, in: self.options.data) { logger in
      try await KVServer(options: self.options, logger: logger).run(until: stop) {
        if self.options.data == nil { logger.log(.notice, "data is kept in memory only") }
        $0.print(adding: ["data": self.options.data.map { .string($0) } ?? .null])
      }
    }
  }
}
