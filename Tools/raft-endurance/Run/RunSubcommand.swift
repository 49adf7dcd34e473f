import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing

/// `raft-endurance run`: ages all clusters side by side, and reports the verdict.
struct RunSubcommand: Sendable {
  let options: RunOptions
  private let timeline = Timeline()

  init(options: RunOptions) { self.options = options }

  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    #if !SQLite
    if let kind = self.options.kinds.first(where: \.usesSQLite) {
      throw Failure(.unusable, "\(kind.rawValue) needs a build with the trait SQLite; see --only")
    }
    #endif
    // A file that cannot be written must not be noticed only after an hour.
    try self.writeFiles(of: EnduranceReport(records: []))
    let directory = try TemporaryDirectory(prefix: "raft-endurance-", in: self.options.directory)
    return try await HTTPClient.with { http in
      let trials = try self.trials(in: directory.path, http: http)
      let result = await stop.race { await outcome { try await self.perform(trials) } }
      for trial in trials {
        await trial.cluster.servers.killAll()
        await trial.twin.servers.killAll()
      }
      let report = EnduranceReport(records: trials.flatMap(\.records))
      try self.writeFiles(of: report)
      return Self.conclude(report, after: result, in: directory, signal: stop.current)
    }
  }

  /// Adds the verdict to the figures, and removes the directory unless it may explain a failure.
  ///
  /// - Parameters:
  ///   - report: The figures, as far as the run has come.
  ///   - result: How the rounds have ended; `nil` if they were interrupted.
  ///   - directory: The logs and the data.
  ///   - signal: The exit status that belongs to an interruption.
  private static func conclude(
    _ report: EnduranceReport, after result: Result<Void, Failure>?,
    in directory: TemporaryDirectory, signal: ExitCode?
  ) -> Report {
    let kept = "the logs and the data are in \(directory.path)"
    switch result {
    case nil:
      directory.remove()
      return Report(
        output: report.text, note: "interrupted, without a verdict", code: signal ?? .interrupted)
    case .failure(let failure):
      return Report(output: report.text + "FAILED: \(failure)\n", note: kept, code: failure.code)
    case .success where !report.findings.isEmpty:
      let lines = report.findings.map { "FAILED: \($0)\n" }
      return Report(output: report.text + lines.joined(), note: kept, code: .failed)
    case .success:
      directory.remove()
      return Report(
        output: report.text + "No process ended, the data is exact, and nothing rose.\n")
    }
  }

  private func trials(in directory: String, http: HTTPClient) throws(Failure) -> [Trial] {
    let ports = PortSource(from: self.options.firstPort)
    return try self.options.kinds.map { kind throws(Failure) in
      let name = kind.rawValue
      let cluster = try ProcessCluster(kind, named: name, in: directory, ports: ports, http: http)
      let twin = try ProcessCluster(
        kind, named: "young-\(name)", in: directory, ports: ports, http: http)
      return Trial(cluster, twin: twin, self.options, self.timeline)
    }
  }

  private func perform(_ trials: [Trial]) async throws {
    self.timeline.report(
      "ageing \(counted(trials.count, "cluster")), \(self.options.rounds) rounds")
    try await withThrowingDiscardingTaskGroup { group in
      for trial in trials { group.addTask { try await trial.age() } }
    }
    // Only now, so that no twin takes the cores from the last rounds of a slower cluster.
    self.timeline.report("comparing each cluster with a young one")
    try await withThrowingDiscardingTaskGroup { group in
      for trial in trials { group.addTask { try await trial.compare() } }
    }
    self.timeline.report("restarting the old processes")
    for trial in trials { try await trial.restart() }
  }

  private func writeFiles(of report: EnduranceReport) throws(Failure) {
    let files = [(self.options.plot, Chart.svg(report.charts)), (self.options.samples, report.csv)]
    for case (let path?, let text) in files where !Output.write(text, toFile: path) {
      throw Failure(.unusable, "\(path) cannot be written")
    }
  }
}
