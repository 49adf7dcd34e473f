import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing
import SensorFleetModel

/// Prepares a fleet of processes, and cleans up after it.
struct FleetHarness: Sendable {
  let prefix: String
  let isDataKept: Bool
  /// Further arguments for the servers.
  var arguments: [String] = []

  /// Calls the body with a rig; it leaves no process and, unless wanted, no directory behind.
  func run(
    _ timeline: Timeline, until stop: Promise<ExitCode>,
    _ body: @escaping @Sendable (LocalFleet) async throws(Failure) -> Report
  ) async throws(Failure) -> Report {
    let servers = ServerList<ServerID>()
    return try await servers.run(
      prefix: self.prefix, isDataKept: self.isDataKept, .fleet, timeline, until: stop
    ) { directory, http in
      try await body(
        LocalFleet(
          servers, program: CurrentExecutable.path(), directory: directory,
          arguments: self.arguments,
          http: http, timeline: timeline))
    }
  }
}
