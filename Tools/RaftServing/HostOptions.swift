package import Raft
package import RaftCommandLine

/// The options that the `serve` subcommands of all programs have.
package protocol HostOptions: Sendable {
  /// The port for clients.
  var api: ServedAddress { get }
  /// The port for the other servers.
  var raft: ServedAddress { get }
  /// The form of the messages between servers.
  var transport: WireFormat { get }
  /// How the ports are protected.
  var security: SecurityOptions { get }
  /// Timeouts and policies.
  var configuration: Configuration { get }
  /// How long the server keeps working after it reports that it is not ready.
  var shutdownDelay: Duration { get }
}

extension Arguments {
  /// Reads the option `--shutdown-delay`.
  package func shutdownDelay() throws(UsageError) -> Duration {
    .milliseconds(try self.number("shutdown-delay", in: 0...600_000) ?? 0)
  }
}

/// The options `--log-level` and `--log-format`.
package struct LogOptions: Equatable, Sendable {
  private var level = NodeLogger.Level.info
  private var format = NodeLogger.Format.text

  /// The defaults.
  package init() {}

  /// Reads the options of a server.
  package init(_ arguments: Arguments) throws(UsageError) {
    self.level = try arguments.choice("log-level", of: NodeLogger.Level.self) ?? self.level
    self.format = try arguments.choice("log-format", of: NodeLogger.Format.self) ?? self.format
  }

  /// Runs a server with its logger; the reason for which it ended is the last line of the log.
  package func report(
    of node: NodeID, in data: String?, _ serve: (NodeLogger) async throws -> Void
  ) async -> Report {
    let logger = NodeLogger.standardError(level: self.level, format: self.format).of(node)
    do {
      try await serve(logger)
      logger.log(.info, "server stopped")
      return Report()
    } catch {
      let failure =
        switch error {
        case let failure as Failure: failure
        case is StorageError:
          Failure(.unusable, "the data directory \(data ?? "") cannot be used: \(error)")
        case is ConfigurationError: Failure(.usage, "\(error)")
        case is NodeFailure: Failure(.failed, "the node stopped: \(error)")
        default: Failure(.failed, "\(error)")
        }
      logger.log(.error, "server failed", ["reason": failure.message])
      return Report(code: failure.code)
    }
  }
}
