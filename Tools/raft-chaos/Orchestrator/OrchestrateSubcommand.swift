import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing

/// The subcommand that runs the rounds of an orchestrator.
struct OrchestrateSubcommand: Sendable {
  let options: OrchestrateOptions

  /// Runs all rounds, also after findings.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let shared = self.options.shared
    let (programs, directory) = (
      try ChaosEnvironment.Programs(shared), try ChaosHarness.directory(shared)
    )
    let timeline = ChaosHarness.timeline(shared)
    var report = OrchestratorReport()
    var rounds = PlannedRound.all(self.options)[...]
    defer { if report.kept == nil, shared.directory == nil { directory.remove() } }
    while let first = rounds.first, stop.current == nil {
      let own = [first] + rounds.dropFirst().prefix { !$0.isFirstOfCluster }
      let path = "\(directory.path)/round-\(first.number)"
      let part = try await HTTPClient.with(.init(connectionsPerServer: 64, idlePerServer: 64)) {
        let site = try ChaosEnvironment(
          self.options, programs, in: path, http: $0, timeline: timeline)
        let result = await stop.race { await outcome { try await Self.run(own, at: site) } }
        await site.processes.killAll()
        return try result?.get() ?? OrchestratorReport()
      }
      report.add(part)
      rounds = rounds.dropFirst(part.rounds)
      if part.findings.isEmpty, !shared.isKept {
        TemporaryDirectory(existing: path).remove()
      } else {
        report.kept = directory.path
      }
    }
    return Report(
      output: shared.format == .json ? report.json : report.text,
      code: stop.current ?? (report.findings.isEmpty ? .done : .failed))
  }

  /// Runs rounds with one cluster, up to the first finding.
  private static func run(_ rounds: [PlannedRound], at site: ChaosEnvironment) async throws(Failure)
    -> OrchestratorReport
  {
    let orchestrator = try Orchestrator(at: site, from: rounds[0])
    var report = OrchestratorReport()
    site.timeline.report(
      "a cluster \(rounds[0].hasClusterName ? "with" : "without") a name in \(site.directory)")
    for round in rounds where report.findings.isEmpty {
      report.operations[round.kind, default: 0] += 1
      do {
        if round == rounds[0] { try await orchestrator.deploy() }
        let gate = round.asksCanStop ? "can-stop" : "readiness"
        site.timeline.report("round \(round.number): \(round.kind), by \(gate)")
        try await orchestrator.run(round)
      } catch {
        guard error.code == .failed, !Task.isCancelled else { throw error }
        site.timeline.report("FOUND: \(error)")
        report.findings.append(.init(round: round.number, kind: round.kind, what: error.message))
      }
    }
    report.effects = site.effects
    report.acknowledged = orchestrator.production.clients.ledger.mark.acknowledged
    return report
  }
}
