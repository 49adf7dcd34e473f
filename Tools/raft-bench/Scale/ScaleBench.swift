import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing

#if SQLite
import RaftSQLite
#endif

/// Measures what a large state costs, at the usual size and at ten times that.
///
/// A cost that grows with the state goes unnoticed in a benchmark that begins empty. So each case fills three real
/// servers first, and then times calls, failovers and starts. Both sizes are measured one after the other, since
/// only their ratio holds on another computer.
struct ScaleBench: Sendable {
  static let help = Help(
    summary: "Measures large applications at the usual size, and at ten times that.",
    options: [
      .init(
        "only", "NAMES",
        "The subjects, separated by commas: timers, effects, retries and keys (usually 100,000 of "
          + "each), clients (100), migrations (20) and tenants (200). Default: all."),
      .init("stores", "NAMES", "memory, and sqlite with the trait SQLite. Default: all."),
      .init("divide-by", "N", "Divide all sizes by N. Default: 1."),
      .init("calls", "N", "The calls of one round, of which 64 are in flight. Default: 5000."),
      .init("rounds", "N", "Report the medians of N rounds in each cluster. Default: 3."),
      .init("seconds", "N", "How long a cluster idles after the calls of a round. Default: 3."),
      .init("interval", "SECONDS", "The interval of each tenant's timer. Default: 30."),
      .init("directory", "DIR", "Where temporary data goes. Default: the working directory."),
      .init("first-port", "PORT", "Use six loopback ports from this one on. Default: free ones."),
      .format,
    ],
    text: """
      Three servers are filled, and then called. A call moves a timer and sets one that fires at
      once; or has an effect performed and completed, beside those that wait for silent receivers
      (effects) or have failed once (retries); or writes with a new key; or is a plain write, for
      which clients and tenants take turns. A failover lasts from the SIGKILL of the leader until a
      call is done, or one of each client or tenant. A start lasts until that server is ready again.
      CPU is that of all running servers, but for a start that of the starting one. Memory is that
      of the largest server. The run fails if a server has lost timers, effects or keys.
      """,
    examples: ["raft-bench scale", "raft-bench scale --only timers,keys --divide-by 10"])

  private let options: ScaleOptions

  init(_ arguments: Arguments) throws {
    self.options = try ScaleOptions(arguments)
  }

  /// Measures, and reports; no process and no file is left, whatever happens.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    try await HTTPClient.with(HTTPClient.Configuration()) { http in
      let result = await stop.race { await outcome { try await self.report(http) } }
      guard let report = try result?.get() else {
        throw Failure(stop.current ?? .interrupted, "interrupted: all servers were stopped")
      }
      return Report(output: self.options.format == .json ? report.json : report.text)
    }
  }

  private func report(_ http: HTTPClient) async throws -> ScaleReport {
    var report = ScaleReport()
    for usual in self.options.cases {
      let larger = ScaleCase(
        subject: usual.subject, store: usual.store, size: usual.size * ScaleOptions.factor)
      let comparison = ScaleReport.Comparison(
        name: usual.name, usual: try await self.measure(usual, http),
        larger: try await self.measure(larger, http))
      report.comparisons.append(comparison)
    }
    return report
  }

  private func measure(_ measured: ScaleCase, _ http: HTTPClient) async throws -> Figures {
    let progress = ProgressLine()
    progress.show("\(measured.name): \(measured.size)")
    defer { progress.clear() }
    return try await BenchDirectory.with(in: self.options.directory) { directory in
      let cluster = try ScaleCluster(measured, self.options, in: directory, http)
      let result = await outcome {
        try await self.figures(of: self.workload(of: measured, in: cluster), in: cluster)
      }
      let logs = cluster.servers.logTails
      await cluster.servers.killAll()
      switch result {
      case .success(let figures):
        return [("size", Double(measured.size))] + figures
      case .failure(let failure):
        throw BenchFailure("\(measured.name), size \(measured.size): \(failure)\n\(logs)")
      }
    }
  }

  private func workload(of measured: ScaleCase, in cluster: ScaleCluster) throws
    -> any ScaleWorkload
  {
    guard measured.subject == .clients else { return cluster }
    switch measured.store {
    case .memory:
      return try ClientWorkload<MemoryCounter>(count: measured.size, peers: cluster.peers)
    #if SQLite
    case .sqlite:
      return try ClientWorkload<SQLiteCounter.Machine>(count: measured.size, peers: cluster.peers)
    #endif
    }
  }

  private func figures(of workload: any ScaleWorkload, in cluster: ScaleCluster) async throws
    -> Figures
  {
    let callCount = self.options.callCount
    // The first start counts, since it applies the migrations.
    let filling = try await cluster.cost {
      try await cluster.start(cluster.servers.all)
      try await workload.fill()
    }
    var calls: [ScaleCluster.Cost] = []
    var idlings: [ScaleCluster.Cost] = []
    // The pauses are apart, so that one long snapshot does not fall into all of them.
    for round in 0..<self.options.rounds {
      let numbers = round * callCount..<(round + 1) * callCount
      calls.append(try await cluster.cost { try await workload.call(numbers) })
      let idling = try await cluster.cost {
        try await ContinuousClock().sleep(for: .seconds(self.options.idleSeconds))
      }
      idlings.append(idling)
    }
    let memory = cluster.memory
    var failovers: [ScaleCluster.Cost] = []
    var starts: [ScaleCluster.Cost] = []
    for _ in 0..<self.options.rounds {
      let leader = try await cluster.busiest()
      let failover = try await cluster.cost {
        await leader.kill()
        try await workload.resume()
      }
      failovers.append(failover)
      starts.append(
        try await cluster.cost(for: { $0 === leader }, of: { try await cluster.start([leader]) }))
    }
    try await workload.verify()
    return [
      ("fillCPUSeconds", filling.processorSeconds),
      ("cpuMicrosecondsPerCall", calls.median(\.processorSeconds) * 1e6 / Double(callCount)),
      ("idleCPUPercent", idlings.median { 100 * $0.processorSeconds / $0.seconds }),
      ("memoryMiB", Double(memory) / 0x1p20),
      ("startSeconds", starts.median(\.seconds)),
      ("startCPUSeconds", starts.median(\.processorSeconds)),
      ("failoverSeconds", failovers.median(\.seconds)),
      ("failoverCPUSeconds", failovers.median(\.processorSeconds)),
    ]
  }
}

extension [ScaleCluster.Cost] {
  fileprivate func median(_ figure: (ScaleCluster.Cost) -> Double) -> Double {
    [Measured].median(self.map(figure))
  }
}
