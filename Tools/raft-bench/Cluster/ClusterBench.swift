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
    let folder: TemporaryFolder
    do {
      folder = TemporaryFolder(existing: try BenchDirectory.make(in: self.options.directory))
    } catch {
      throw Failure(.unusable, "\(error)")
    }
    defer { folder.remove() }
    let result = try await EventLoop.with { loop in
      await stop.race { await self.measure(in: folder.path, on: loop) }
    }
    guard let result else {
      throw Failure(stop.current ?? .interrupted, "interrupted: all servers were stopped")
    }
    return try result.get()
  }

  private func measure(in folder: String, on loop: EventLoop) async -> Result<Report, Failure> {
    var groups: [ServerGroup] = []
    let result = await outcome {
      for system in self.options.systems where system.isInstalled {
        let group = try ServerGroup(system, self.options, in: folder, on: loop)
        groups.append(group)
        try await group.start()
      }
      return try await self.measure(groups, on: loop)
    }
    for group in groups { await group.end() }
    return result
  }

  private func measure(
    _ groups: [ServerGroup], on loop: EventLoop
  ) async throws(Failure) -> Report {
    // How much a server holds decides what a write costs: it is the same from the first round on.
    for group in groups {
      self.progress.show("\(group.system.rawValue) gets its keys")
      let filled = try await self.load(group, Self.fillingClients, isFilling: true, on: loop)
      guard filled.operations == self.options.keys else {
        throw Failure(
          .failed,
          "\(group.system.rawValue) took \(filled.operations) of \(self.options.keys) keys")
      }
    }
    if let seconds = self.options.overload {
      return try await self.overload(groups[0], for: seconds, on: loop)
    }
    var report = ClusterReport(options: self.options, systems: groups.map(\.system))
    for clients in self.options.clients {
      for round in 1...self.options.rounds {
        for group in groups {
          self.progress.show("\(clients) clients, round \(round) of \(self.options.rounds)")
          let before = try group.processorTime()
          let outcome = try await self.load(group, clients, isFilling: false, on: loop)
          report.add(
            outcome, processorTime: try group.processorTime() - before, of: group.system,
            clients: clients)
        }
      }
    }
    self.progress.clear()
    if let plot = self.options.plot, !Output.write(Chart.svg([report.chart]), toFile: plot) {
      throw Failure(.unusable, "'\(plot)' could not be written: \(systemMessage(errno))")
    }
    return Report(output: self.options.format == .json ? report.json + "\n" : report.text)
  }

  func load(
    _ group: ServerGroup, _ clients: Int, isFilling: Bool, on loop: EventLoop
  ) async throws(Failure) -> ClientLoad.Outcome {
    let plan = ClientLoad.Plan(
      system: group.system, servers: try await group.targets(), security: group.security,
      clients: clients, sessions: try await group.openSessions(clients),
      valueBytes: self.options.valueBytes, keys: self.options.keys, reads: self.options.reads,
      isFilling: isFilling, limit: isFilling ? Self.fillLimit : .seconds(self.options.seconds))
    return try await ClientLoad.run(plan, on: loop)
  }
}
