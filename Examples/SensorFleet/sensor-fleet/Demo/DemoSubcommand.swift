import RaftCommandLine
import RaftConcurrency
import RaftHTTP

/// The subcommand that shows how a fleet loses servers, but no reading.
struct DemoSubcommand {
  let options: DemoOptions

  /// Runs the demonstration; it leaves no process and, unless wanted, no directory behind.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let timeline = Timeline()
    let source: ReadingSource
    if let csv = self.options.csv {
      source = try ReadingSource(csv: csv, batch: 100, timeline: timeline)
    } else {
      source = ReadingSource(seed: self.options.seed, devices: 200, batch: 20)
    }
    return try await FleetHarness(prefix: "sensor-fleet-demo-", isDataKept: self.options.isDataKept)
      .run(timeline, until: stop) { rig throws(Failure) in
        try await FleetDemo(rig: rig, source: source).run()
        timeline.report("no acknowledged reading was lost")
        return Report()
      }
  }
}
