import RaftCommandLine
import RaftFiles
import RaftHTTP
import RaftPlatform
import RaftServing

/// The three processes of a cluster, as the run sees them from outside.
///
/// The first two are ``Elder``s, which grow old and are measured. The third one meets each ``Disruption``.
struct ProcessCluster: Sendable {
  /// Longer than a process repeats a call, so that its own account of a failure arrives first.
  private static let requestLimit: Duration = .seconds(280)
  /// Twice the size at which a write-ahead log gets a checkpoint.
  ///
  /// It takes hundreds of rounds to get there, so these logs have a limit instead of a trend.
  private static let writeAheadBytesMax: Double = 64 * 1024 * 1024
  private static let stopLimit: Duration = .seconds(60)
  /// Starts a program without glibc's caches of freed blocks.
  ///
  /// Each thread has such a cache, whose blocks count as used. They fill over thousands of rounds, by
  /// megabytes in all, which would look like a leak.
  private static let launcher = ["/usr/bin/env", "GLIBC_TUNABLES=glibc.malloc.tcache_count=0"]

  let kind: ClusterKind
  /// The name of its directory, and in messages.
  let name: String
  let servers = ServerList<Int>()
  private let backups: String
  /// Where each process serves its metrics.
  private let probes: [SocketAddress]
  private let http: HTTPClient

  /// Prepares the processes, and starts none.
  init(
    _ kind: ClusterKind, named name: String, in parent: String, ports: PortSource, http: HTTPClient
  ) throws(Failure) {
    let directory = "\(parent)/\(name)"
    let backups = "\(directory)/backups"
    for path in [directory, backups] where mkdir(path, 0o755) != 0 {
      throw Failure(.unusable, "\(path) cannot be created: \(systemMessage(errno))")
    }
    var locations: [ServerLocation] = []
    var probes: [SocketAddress] = []
    for id in 1...3 {
      let data = "\(directory)/server-\(id)"
      locations.append(ServerLocation(api: try ports.take(), raft: try ports.take(), data: data))
      probes.append(try ports.take())
    }
    self.kind = kind
    self.name = name
    self.backups = backups
    self.probes = probes
    self.http = http

    let program = try CurrentExecutable.path()
    let peers = locations.map { "\($0.raft)" }.joined(separator: ",")
    for (index, location) in locations.enumerated() {
      let options = [
        "--kind", kind.rawValue, "--peers", peers, "--backups", backups, "--probes-addr",
        "\(probes[index])",
      ]
      let id = index + 1
      self.servers.add(
        ServerProcess(id, at: location) { Self.launcher + $0.serve(program, id: id) + options })
    }
  }

  private var disrupted: ServerProcess<Int> { self.servers.all[2] }

  private func process(_ elder: Elder) -> ServerProcess<Int> { self.servers.all[elder.id - 1] }

  // MARK: Steering

  /// Starts all processes, and lets the first one lead.
  func start() async throws {
    try await self.servers.concurrently { try await $0.start() }
    try await self.send(.lead, to: self.process(.leader))
  }

  /// Stops all processes, which must exit with 0, and starts them again.
  func restart() async throws {
    try await self.servers.concurrently { try await $0.stop(within: Self.stopLimit) }
    try await self.start()
  }

  /// Lets the first process make the calls of the next round, with a disruption before or during them.
  func performRound(with disruption: Disruption? = nil) async throws {
    switch disruption {
    case .promote:
      try await self.send(.lead, to: self.disrupted)
    case .restart:
      try await self.disrupted.start()
      try await self.send(.lead, to: self.process(.leader))
    case .kill, .stop, nil:
      break
    }
    async let ending: Void = self.endProcess(by: disruption)
    try await self.send(.round, to: self.process(.leader))
    try await ending
  }

  private func endProcess(by disruption: Disruption?) async throws {
    let delay = Duration.milliseconds(Int.random(in: 0...50))
    switch disruption {
    case .kill:
      try await ContinuousClock().sleep(for: delay)
      await self.disrupted.kill()
    case .stop:
      try await ContinuousClock().sleep(for: delay)
      try await self.disrupted.stop(within: Self.stopLimit)
    case .promote, .restart, nil:
      break
    }
  }

  @discardableResult
  private func send(_ request: ServerRequest, to server: ServerProcess<Int>) async throws -> String
  {
    let response = try await self.http.send(
      HTTPRequest(.post, "/\(request.rawValue)"), to: server.api, within: Self.requestLimit)
    guard response.status == .ok else {
      throw Failure(.failed, "server \(server.id): \(response.text)")
    }
    return response.text
  }

  // MARK: Checking

  /// Throws if a process has ended, and the run did not cause that.
  func checkProcesses() throws(Failure) {
    let failures = self.servers.all.flatMap(\.failures)
    guard failures.isEmpty else { throw Failure(.failed, failures.joined(separator: "; ")) }
  }

  /// Waits until the own replica of every process has exactly the results of so many rounds.
  func checkReplicas(after rounds: Int) async throws {
    let expected = self.kind.mix.counters(after: rounds)
    for server in self.servers.all {
      let clock = ContinuousClock()
      let deadline = clock.now + retryLimit
      while let problem = await self.problem(of: server, expecting: expected) {
        try self.checkProcesses()
        guard clock.now < deadline else {
          throw Failure(.failed, "wrong data at server \(server.id): \(problem)")
        }
        try await clock.sleep(for: .milliseconds(50))
      }
    }
  }

  private func problem(of server: ServerProcess<Int>, expecting expected: Counters) async -> String?
  {
    do {
      let text = try await self.send(.counters, to: server)
      guard let counters = Counters(text: text) else { return "it reports '\(text)'" }
      let differences = counters.differences(from: expected)
      return differences.isEmpty ? nil : differences.joined(separator: ", ")
    } catch {
      return "\(error)"
    }
  }

  // MARK: Measuring

  /// The CPU time that an elder has used since its start.
  func processorTime(of elder: Elder) -> Duration {
    .nanoseconds(self.process(elder).child.map { raft_processor_time($0.pid) } ?? 0)
  }

  /// The names of the scheduled backups, which are in a directory with the cluster's ID.
  func backupNames() throws -> Set<String> {
    let files = SystemFileSystem()
    let names = try files.names(in: self.backups).flatMap { cluster in
      try files.names(in: "\(self.backups)/\(cluster)")
    }
    return Set(names.filter { $0.hasSuffix(".backup") })
  }

  /// Waits until the recurring timer fires again.
  func checkRecurringTimer() async throws {
    let clock = ContinuousClock()
    let deadline = clock.now + retryLimit
    let before: Int = try await self.tickCount()
    while try await self.tickCount() == before {
      guard clock.now < deadline else { throw Failure(.failed, "the recurring timer has stopped") }
      try await clock.sleep(for: .milliseconds(50))
    }
  }

  private func tickCount() async throws -> Int {
    Counters(text: try await self.send(.counters, to: self.process(.leader)))?[.ticks] ?? 0
  }

  /// How many effects have succeeded in an elder.
  func effectCount(of elder: Elder) async throws -> Int {
    Int(try await self.send(.effects, to: self.process(elder))) ?? 0
  }

  /// Scrapes an elder's metrics, and measures what it holds.
  func measure(_ elder: Elder) async throws -> [Resource: Double] {
    let server: ServerProcess<Int> = self.process(elder)
    let metrics = try await self.http.send(
      HTTPRequest(.get, "/metrics"), to: self.probes[elder.id - 1], within: Self.requestLimit)
    guard metrics.status == .ok else { throw Failure(.failed, "a scrape got \(metrics.status)") }
    let memory = try await self.send(.memory, to: server).split(separator: " ")
      .compactMap { Double($0) }
    guard memory.count == 2, memory.allSatisfy({ $0 > 0 }), let pid = server.child?.pid else {
      throw Failure(.unusable, "heap and stacks cannot be measured; that needs glibc 2.33")
    }
    let files = SystemFileSystem()
    let data = DiskUsage(of: server.data)
    guard data.writeAheadLogs <= Self.writeAheadBytesMax else {
      throw Failure(.failed, "server \(server.id): SQLite's write-ahead logs get no checkpoints")
    }
    return [
      .heap: memory[0],
      .stack: memory[1],
      .descriptors: Double(try files.names(in: "/proc/\(pid)/fd").count),
      .threads: Double(try files.names(in: "/proc/\(pid)/task").count),
      .files: Double(data.fileCount),
      .disk: data.all - data.writeAheadLogs,
      .backupFiles: Double(DiskUsage(of: self.backups).fileCount),
      .metrics: Double(metrics.body.count),
    ]
  }
}
