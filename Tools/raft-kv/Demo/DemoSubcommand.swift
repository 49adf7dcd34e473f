import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing

/// The subcommand that runs the demo.
struct DemoSubcommand {
  /// The default load: enough to have writes in flight at the kill, and quick in a debug build.
  static let lineCount = 2000

  /// The path whose lines are loaded; `nil` for generated lines.
  let load: String?
  let isDataKept: Bool
  let hasDashboard: Bool

  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let source =
      if let load { try LineSource(path: load) } else { LineSource(count: Self.lineCount) }
    guard source.census.lines > 0 else {
      throw Failure(.unusable, "there is no line of text to load: give another --load PATH")
    }
    let (servers, timeline) = (ServerList<NodeID>(), Timeline())
    return try await servers.run(
      prefix: "raft-kv-demo-", isDataKept: self.isDataKept, .kv, timeline, until: stop
    ) { directory, http in
      timeline.report(
        "\(counted(source.census.lines, "line")) to write; the servers keep their data in \(directory)"
      )
      try await Demo(
        servers: servers, source: source, directory: directory, http: http, timeline: timeline,
        hasDashboard: self.hasDashboard
      ).run()
      timeline.report("nothing was lost or changed")
      return Report()
    }
  }
}
