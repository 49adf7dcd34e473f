import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftService
import RaftServing

/// A cluster of processes that loses its leader during a load, and loses no data.
struct Demo: Sendable {
  /// The number of concurrent writes, and later reads.
  private static let concurrency = 64
  /// The same for the writes while a dashboard shows them, and about how long they then take.
  private static let shownLoad = (concurrency: 8, duration: Duration.seconds(30))
  /// The time limit of each step.
  private static let stepTimeout: Duration = .seconds(60)
  /// The time limits of clients: a request outlasts many failovers, and an attempt the 4 seconds for
  /// which a server forwards a write.
  private static let timeout = KVClient.Timeouts(
    total: .seconds(40), attempt: .seconds(5), pause: .milliseconds(150))

  let servers: ServerList<NodeID>
  let source: LineSource
  /// The directory for the data and the logs of the servers.
  let directory: String
  let http: HTTPClient
  let timeline: Timeline
  let hasDashboard: Bool
  private let ledger = Ledger()

  /// Runs the whole demonstration.
  ///
  /// - Throws: ``Failure`` if a step fails, or an acknowledged write was lost or changed.
  func run() async throws(Failure) {
    let client = try await self.formCluster()
    if self.hasDashboard {
      let seeds = self.servers.all.map { "\($0.raft)" }
      try await Dashboard.serve(seeds, port: 0, client: self.operatorClient) { page in
        self.timeline.report("open \(page.url) in a browser: the load begins then")
        await page.waitUntilShown()
        try await self.perform(client)
      }
    } else {
      try await self.perform(client)
    }
    try await self.servers.concurrently { try await $0.stop() }
  }

  private func perform(_ client: KVClient) async throws(Failure) {
    let start = ContinuousClock.now
    async let loading = outcome { try await self.load(client) }
    try await self.loseLeader(client)
    try await self.addFourth(client)
    if case .failure(let error) = await loading {
      throw Failure(.failed, "a line could not be written: \(error)")
    }
    let (total, repeated) = (self.source.census.lines, self.ledger.repeatedCount)
    let rate = (Double(total) / (start.duration(to: .now) / .seconds(1))).rounded(to: 0)
    self.timeline.report("all \(total) lines are acknowledged, \(rate) a second")
    if repeated > 0 {
      self.timeline.report("\(repeated) of them were retried, as their outcome was unknown")
    }
    try await Verification(self.ledger.lines, client: client)
      .run(concurrency: Self.concurrency, timeline: self.timeline)
    try await self.compareLogs(client)
  }

  // MARK: Acts

  private func formCluster() async throws(Failure) -> KVClient {
    let program = try CurrentExecutable.path()
    for id: NodeID in [1, 2, 3] {
      let location = try ServerLocation(data: "\(self.directory)/node-\(id)")
      self.servers.add(
        ServerProcess(id, at: location) { $0.serve(program, id: id) + ServerList.timeoutOptions })
    }
    for server in self.servers.all {
      try await server.start(with: self.clusterOptions)
      self.announce(server)
    }
    let client = KVClient(self.servers.all.map(\.api), http: self.http, timeout: Self.timeout)
    let leader = try await self.leader(client)
    self.timeline.report(
      "they form a cluster: voters 1, 2 and 3; node \(leader.id) leads in term \(leader.vote.term)")
    return client
  }

  private func load(_ client: KVClient) async throws(ClientError) {
    // Releases the steps that wait for further lines.
    defer { self.ledger.end() }
    let total = self.source.census.lines
    var loader = Loader(client: client, source: self.source, concurrency: Self.concurrency)
    if self.hasDashboard {
      let (count, duration) = Self.shownLoad
      loader = Loader(
        client: client, source: self.source, concurrency: count,
        pause: duration * count / max(total, 100))
    }
    try await loader.run { line, receipt in
      let count = self.ledger.note(line, receipt)
      self.timeline.show("\(count) of \(total) lines acknowledged")
    }
  }

  /// Kills the leader during the load, lets the others continue, and restarts the killed server.
  private func loseLeader(_ client: KVClient) async throws(Failure) {
    let total = self.source.census.lines
    _ = await self.ledger.reaching(total * 2 / 5).value(within: Self.stepTimeout)
    let old = try await self.leader(client)
    guard let victim = self.servers.server(old.id) else {
      throw Failure(.failed, "node \(old.id) leads, but does not belong to the demonstration")
    }
    let resumed = self.ledger.resuming(after: old.vote.leader)
    await victim.kill()
    self.timeline.report(
      "\(self.ledger.count) lines are acknowledged; leader \(old.id) is killed (SIGKILL)")
    try await self.writeMark(client)
    guard let outage = await resumed.value(within: Self.stepTimeout) else {
      throw Failure(.failed, "no write was acknowledged by a new leader")
    }
    let new = try await self.leader(client)
    self.timeline.report(
      "node \(new.id) leads in term \(new.vote.term); no write was acknowledged for "
        + "\(outage.forPeople)")

    _ = await self.ledger.reaching(total * 3 / 5).value(within: Self.stepTimeout)
    let target = try await self.leader(client).committed
    let restart = ContinuousClock.now
    try await victim.start(with: self.clusterOptions)
    try await self.servers.wait(for: "node \(old.id) to catch up") {
      guard let report = try? await client.metrics(of: victim.api) else { return false }
      return (report.applied?.index ?? 0) >= (target?.index ?? 0)
    }
    self.timeline.report(
      "node \(old.id) has restarted, and caught up in \(restart.duration(to: .now).forPeople)")
  }

  /// Writes one line that certainly comes after the kill.
  private func writeMark(_ client: KVClient) async throws(Failure) {
    let mark = Line(key: "raft-kv demo", text: "written after the leader was killed")
    do throws(ClientError) {
      let receipt = try await client.write(.set(key: Key(mark.key), value: mark.text))
      self.ledger.note(mark, receipt)
    } catch {
      throw Failure(.failed, "the cluster does not recover from the loss of its leader: \(error)")
    }
  }

  private func addFourth(_ client: KVClient) async throws(Failure) {
    let start = ContinuousClock.now
    self.announce(
      try await self.servers.start(
        4, program: CurrentExecutable.path(), in: self.directory, self.clusterOptions))
    try await self.servers.wait(for: "node 4 to become a voter") {
      let report = try? await client.metrics(of: self.servers.all[0].api)
      return report?.committedMembership.membership?.isVoter(4) == true
    }
    self.timeline.report(
      "node 4 joined by itself, caught up as a learner, and was a voter after "
        + "\(start.duration(to: .now).forPeople)")
  }

  // MARK: Means

  /// With these options, the first three servers form a cluster, and any other one joins it.
  private var clusterOptions: [String] {
    let peers = self.servers.all.prefix(3).map { "\($0.raft)" }
    return ["--peers", peers.joined(separator: ","), "--forward-writes"]
      + (self.hasDashboard ? ["--allow-operators"] : [])
  }

  private func operatorClient(of address: String) -> OperatorClient {
    OperatorClient(of: address, timeout: .seconds(5)) { name, body, limit throws(TransportError) in
      try await ServiceRoute.call(
        name, body, at: address, member: nil, within: limit, over: self.http)
    }
  }

  private func announce(_ server: ServerProcess<NodeID>) {
    self.timeline.report("node \(server.id) runs at \(server.api) (\(server.status))")
  }

  /// The metrics of the leader that has quorum contact.
  private func leader(_ client: KVClient) async throws(Failure) -> MetricsReport {
    try await self.servers.find("a leader") {
      for server in self.servers.all {
        guard let report = try? await client.metrics(of: server.api) else { continue }
        if report.state == .leader, report.hasQuorumContact { return report }
      }
      return nil
    }
  }

  /// Waits until all servers have applied the same log.
  private func compareLogs(_ client: KVClient) async throws(Failure) {
    let last = try await self.leader(client).lastLogIndex ?? 0
    for server in self.servers.all {
      try await self.servers.wait(for: "node \(server.id) to apply the log through \(last)") {
        guard let report = try? await client.metrics(of: server.api) else { return false }
        return (report.applied?.index ?? 0) >= last
      }
    }
    self.timeline.report("all four servers have applied the same log, through entry \(last)")
  }
}

extension ServerList<NodeID> {
  /// Timeouts that make a failover take about a second.
  static let timeoutOptions = ["--election-timeout-min", "500", "--election-timeout-max", "900"]

  /// Starts a server with these timeouts on free ports.
  @discardableResult
  func start(_ id: NodeID, program: String, in directory: String, _ options: [String] = [])
    async throws(Failure) -> ServerProcess<NodeID>
  {
    try await self.serve(
      id, program: program, data: "\(directory)/node-\(id)",
      options: Self.timeoutOptions, once: options)
  }
}
