import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftPlatform
import RaftServing

/// Real servers under a load: each system's cluster of processes, measured in turns.
struct ClusterBench: Sendable {
  /// How long writing every key once may take.
  private static let fillLimit: Duration = .seconds(600)
  private static let fillingClients = 256

  let options: ClusterOptions
  let progress = ProgressLine()

  /// Measures, and reports; no process and no file is left, whatever happens.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    try await self.options.inDirectory(until: stop, self.measure)
  }

  private func measure(in directory: String, on loop: EventLoop) async throws(Failure) -> Report {
    let systems = self.options.systems.filter(\.isInstalled)
    if let seconds = self.options.overload {
      return try await self.withClusters(systems, self.options.roundTrips.first, directory, loop) {
        groups throws(Failure) in try await self.overload(groups[0], for: seconds, on: loop)
      }
    }
    let grpc = systems.contains(.etcd) ? try self.grpcLoad(in: directory) : nil
    var report = ClusterReport(options: self.options, systems: systems, usesGRPC: grpc != nil)
    report.versions["h2load"] = try await grpc?.version()
    let roundTrips: [Int?] = self.options.roundTrips.isEmpty ? [nil] : self.options.roundTrips
    for roundTrip in roundTrips {
      try await self.withClusters(systems, roundTrip, directory, loop) { groups throws(Failure) in
        report.versions["etcd"] = try await groups.first { $0.system == .etcd }?.etcdStatus()
          .version
        try await self.measure(groups, at: roundTrip, grpc: grpc, into: &report, on: loop)
      }
    }
    self.progress.clear()
    if let plot = self.options.plot, !Output.write(Chart.svg(report.charts), toFile: plot) {
      throw Failure(.unusable, "'\(plot)' could not be written: \(systemMessage(errno))")
    }
    return Report(output: self.options.format == .json ? report.json : report.text)
  }

  /// The clients of etcd; `nil` if they use its JSON gateway.
  private func grpcLoad(in directory: String) throws(Failure) -> GRPCLoad? {
    guard self.options.etcdAPI != .gateway else { return nil }
    if let program = ServerSystem.path(of: "h2load") {
      return GRPCLoad(program: program, directory: directory)
    }
    guard self.options.etcdAPI == nil else {
      throw Failure(.unusable, "--etcd-api grpc needs h2load, which is part of nghttp2")
    }
    return nil
  }

  /// Runs the body with a new cluster of each system, which has all keys.
  private func withClusters<Value>(
    _ systems: [ServerSystem], _ roundTrip: Int?, _ parent: String, _ loop: EventLoop,
    _ body: ([ServerGroup]) async throws(Failure) -> Value
  ) async throws(Failure) -> Value {
    let directory = TemporaryDirectory(existing: "\(parent)/clusters")
    guard mkdir(directory.path, 0o700) == 0 else {
      throw Failure(.unusable, "\(directory.path) cannot be made: \(systemMessage(errno))")
    }
    defer { directory.remove() }
    let relay = try roundTrip.map { roundTrip throws(Failure) in
      try Relay(delay: LinkDelay(roundTrip: roundTrip, jitter: self.options.jitter))
    }
    defer { relay?.stop() }
    var groups: [ServerGroup] = []
    let result: Result<Value, Failure>
    do throws(Failure) {
      for system in systems {
        let group = try ServerGroup(
          system, self.options, through: relay, in: directory.path, on: loop)
        groups.append(group)
        try await group.start()
      }
      for group in groups { try await self.fill(group, on: loop) }
      result = .success(try await body(groups))
    } catch {
      result = .failure(error)
    }
    for group in groups { await group.end() }
    return try result.get()
  }

  /// How much a server holds decides what a write costs: it is the same from the first round on.
  private func fill(_ group: ServerGroup, on loop: EventLoop) async throws(Failure) {
    self.progress.show("\(group.system.rawValue) gets its keys")
    let filled = try await self.load(group, Self.fillingClients, isFilling: true, on: loop)
    guard filled.operations == self.options.keys else {
      throw Failure(
        .failed, "\(group.system.rawValue) took \(filled.operations) of \(self.options.keys) keys")
    }
  }

  private func measure(
    _ groups: [ServerGroup], at roundTrip: Int?, grpc: GRPCLoad?, into report: inout ClusterReport,
    on loop: EventLoop
  ) async throws(Failure) {
    let distance = roundTrip.map { "\($0) ms, " } ?? ""
    for clients in self.options.clients {
      for round in 1...self.options.rounds {
        for group in groups {
          self.progress.show(
            "\(distance)\(clients) clients, round \(round) of \(self.options.rounds)")
          let before = try group.processorTime()
          let outcome = try await self.load(group, clients, isFilling: false, grpc: grpc, on: loop)
          report.add(
            outcome, processorTime: try group.processorTime() - before, of: group.system,
            clients: clients, roundTrip: roundTrip)
        }
      }
    }
  }

  func load(
    _ group: ServerGroup, _ clients: Int, isFilling: Bool, grpc: GRPCLoad? = nil, on loop: EventLoop
  ) async throws(Failure) -> ClientLoad.Outcome {
    let plan = ClientLoad.Plan(
      system: group.system, servers: try await group.targets(), security: group.security,
      clients: clients, sessions: try await group.openSessions(clients),
      valueBytes: self.options.valueBytes, keys: self.options.keys, reads: self.options.reads,
      isFilling: isFilling, limit: isFilling ? Self.fillLimit : .seconds(self.options.seconds),
      pause: isFilling ? 0 : self.options.pause)
    guard group.system == .etcd, let grpc else { return try await ClientLoad.run(plan, on: loop) }
    let before = try await group.etcdStatus().revision
    var outcome = try await grpc.run(plan)
    if plan.reads == 0 {
      // The tool does not show trailers, so etcd has to confirm the number of writes.
      let missing = max(0, outcome.operations - (try await group.etcdStatus().revision - before))
      outcome.operations -= missing
      outcome.errors += missing
    }
    return outcome
  }
}

extension ClusterOptions {
  /// Runs a measurement in a temporary directory, until it ends or `stop` is kept.
  func inDirectory(
    until stop: Promise<ExitCode>,
    _ measure: @escaping @Sendable (String, EventLoop) async throws(Failure) -> Report
  ) async throws(Failure) -> Report {
    let directory: TemporaryDirectory
    do {
      directory = TemporaryDirectory(existing: try BenchDirectory.make(in: self.directory))
    } catch {
      throw Failure(.unusable, "\(error)")
    }
    defer { directory.remove() }
    let result = try await EventLoop.with { loop in
      await stop.race { await outcome { try await measure(directory.path, loop) } }
    }
    guard let result else {
      throw Failure(stop.current ?? .interrupted, "interrupted: all servers were stopped")
    }
    return try result.get()
  }
}
