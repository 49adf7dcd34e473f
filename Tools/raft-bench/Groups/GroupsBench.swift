import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTP
import RaftPlatform
import RaftServing

/// Three servers that run many groups.
protocol GroupCluster: Sendable {
  var servers: ServerList<Int> { get }

  /// Waits until a server that was launched can take requests.
  func waitUntilReady(_ server: ServerProcess<Int>) async throws
  func createGroups() async throws
  /// Returns when each group has acknowledged a write through the last server.
  func writeToAll() async throws
}

/// What many groups cost three servers.
struct GroupsBench: Sendable {
  /// With more, the peer does not settle on a small machine.
  private static let peerGroupsMax = 1000

  private let counts: [Int]
  private let hasPeer: Bool
  private let store: GroupServer.Store
  private let options: ClusterOptions

  init(_ arguments: Arguments) throws {
    var options = try ClusterOptions(arguments)
    options.seconds = try arguments.magnitude("seconds", in: 1...3600) ?? 10
    self.options = options
    self.counts = try ClusterOptions.list("groups", of: arguments, in: 1...1_000_000) ?? [1000]
    self.hasPeer = arguments.has("peer")
    self.store = try arguments.choice("store") ?? .file
  }

  /// Measures, and reports; no process and no file is left, whatever happens.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    try await self.options.inDirectory(until: stop) { directory, loop throws(Failure) in
      let http = HTTPClient(on: loop)
      let result = await outcome {
        var rows: [(system: String, figures: Figures)] = []
        for count in self.counts {
          let own = try HostCluster(
            groups: count, store: self.store, in: "\(directory)/\(rows.count)", http)
          rows.append(("swift-raft", try await self.measure(own, on: loop)))
          guard self.hasPeer, count <= Self.peerGroupsMax else { continue }
          let peer = try NATSCluster(streams: count, in: "\(directory)/\(rows.count)")
          rows.append(("nats", try await self.measure(peer, count, load: { [] })))
        }
        return rows
      }
      await http.close()
      return self.options.report(try result.get())
    }
  }

  private func measure(_ cluster: HostCluster, on loop: EventLoop) async throws -> Figures {
    let load = { try await self.load(cluster, on: loop) }
    guard self.store == .sqlite else {
      return try await self.measure(cluster, cluster.groups, load: load)
    }
    let peaks = Task { await Self.peaks(of: cluster.servers.all) }
    defer { peaks.cancel() }
    let figures = try await self.measure(
      cluster, cluster.groups, whileIdle: { try await self.databases(of: cluster) }, load: load)
    peaks.cancel()
    return figures + (await peaks.value)
  }

  private func measure(
    _ cluster: some GroupCluster, _ count: Int, whileIdle: () async throws -> Figures = { [] },
    load: () async throws -> Figures
  ) async throws -> Figures {
    let (servers, progress) = (cluster.servers.all, ProgressLine())
    defer { progress.clear() }
    func seconds(_ name: String, _ body: () async throws -> Void) async throws -> Figures {
      progress.show("\(count) groups: \(name)")
      return [(name, try await ContinuousClock().measure(body) / .seconds(1))]
    }
    func start(_ some: [ServerProcess<Int>]) async throws {
      for server in some { try await server.launch() }
      for server in some { try await cluster.waitUntilReady(server) }
    }
    do {
      try await start(servers)
      let empty = try servers.map(Usage.init)
      var figures: Figures = [("groups", Double(count))]
      figures += try await seconds("createSeconds") {
        try await cluster.createGroups()
        try await cluster.writeToAll()
      }
      figures += try await self.idle(servers, count, since: empty)
      figures += try await whileIdle()
      await servers[0].kill()
      figures += try await seconds("failoverSeconds", cluster.writeToAll)
      figures += try await seconds("startSeconds") { try await start([servers[0]]) }
      figures += try await load()
      await cluster.servers.killAll()
      figures += try await seconds("clusterStartSeconds") {
        try await start(servers)
        try await cluster.writeToAll()
      }
      await cluster.servers.killAll()
      return figures
    } catch {
      let logs = cluster.servers.logTails
      await cluster.servers.killAll()
      throw Failure(.failed, "\(error)\n\(logs)")
    }
  }

  /// The figures of the server that uses most.
  private func idle(_ servers: [ServerProcess<Int>], _ count: Int, since empty: [Usage])
    async throws -> Figures
  {
    // Leaderships are still being spread at first.
    try await ContinuousClock().sleep(for: .seconds(10))
    let before = try servers.map(Usage.init)
    try await ContinuousClock().sleep(for: .seconds(self.options.seconds))
    let after = try servers.map(Usage.init)
    let shares = zip(after, before).map {
      Double($0.time - $1.time) / 1e7 / (($0.at - $1.at) / .seconds(1))
    }
    return [
      ("idleCPUPercent", shares),
      ("bytesPerReplica", zip(after, empty).map { Double($0.memory - $1.memory) / Double(count) }),
      ("threads", after.map { Double($0.threads) }),
      ("descriptors", after.map { Double($0.descriptors) }),
    ].map { ($0, $1.max() ?? 0) }
  }

  /// The disk space of the server that uses most, and the queries of groups that have idled.
  private func databases(of cluster: HostCluster) async throws -> Figures {
    let disk = cluster.servers.all.map { DiskUsage(of: $0.data) }.max { $0.all < $1.all }
    var (first, second) = ([Double](), [Double]())
    for group in 0..<min(cluster.groups, 200) {
      first.append(try await cluster.query(group) / .milliseconds(1))
      second.append(try await cluster.query(group) / .milliseconds(1))
    }
    return [
      ("diskMiB", (disk?.all ?? 0) / 0x1p20), ("databasesMiB", (disk?.databases ?? 0) / 0x1p20),
      ("sleepingQueryP50Ms", [Measured].median(first)),
      ("awakeQueryP50Ms", [Measured].median(second)),
    ]
  }

  /// The most that any server has, in ten samples a second, until the task is cancelled.
  private static func peaks(of servers: [ServerProcess<Int>]) async -> Figures {
    var (threads, descriptors) = (0, 0)
    while (try? await ContinuousClock().sleep(for: .milliseconds(100))) != nil {
      for usage in servers.compactMap({ try? Usage($0) }) {
        (threads, descriptors) = (max(threads, usage.threads), max(descriptors, usage.descriptors))
      }
    }
    return [("threadsMax", Double(threads)), ("descriptorsMax", Double(descriptors))]
  }

  /// 64 writers at all servers, over at most 1,000 groups and in one.
  private func load(_ cluster: HostCluster, on loop: EventLoop) async throws -> Figures {
    let leaders = try await cluster.waitUntilQuiescent()
    var rates: [Double] = []
    for groups in [min(cluster.groups, 1000), 1] {
      let plan = ClientLoad.Plan(
        system: .raftKV, servers: cluster.servers.all.map(\.api), security: nil, clients: 64,
        sessions: [], valueBytes: self.options.valueBytes, keys: groups, reads: 0, isFilling: false,
        limit: .seconds(self.options.seconds))
      let outcome = try await ClientLoad.run(plan, on: loop)
      guard outcome.errors == 0 else { throw Failure(.failed, "\(outcome.errors) writes failed") }
      rates.append(outcome.operationsPerSecond)
    }
    return [
      ("leadersMin", Double(leaders.min() ?? 0)), ("leadersMax", Double(leaders.max() ?? 0)),
      ("writesPerSecond", rates[0]), ("oneGroupWritesPerSecond", rates[1]),
      ("shareOfOneGroup", rates[0] / rates[1]),
    ]
  }
}

/// What a server's process has used up to now.
private struct Usage {
  let at = ContinuousClock.now
  /// Processor time in nanoseconds, and resident bytes.
  let time: Int64, memory: Int
  let threads: Int, descriptors: Int

  init(_ server: ServerProcess<Int>) throws {
    let (pid, files) = (server.child?.pid ?? 0, SystemFileSystem())
    (self.time, self.memory) = (raft_processor_time(pid), ProcessFigures.memory(of: "\(pid)"))
    self.threads = try files.names(in: "/proc/\(pid)/task").count
    // Since Linux 6.2 the size is their number; listing thousands of them would slow the servers down.
    var status = stat()
    let count = stat("/proc/\(pid)/fd", &status) == 0 ? Int(status.st_size) : 0
    self.descriptors = count > 0 ? count : try files.names(in: "/proc/\(pid)/fd").count
  }
}

/// Three processes of `raft-bench serve`.
private struct HostCluster: GroupCluster {
  let servers = ServerList<Int>()
  let groups: Int
  private let store: GroupServer.Store
  private let http: HTTPClient

  init(groups: Int, store: GroupServer.Store, in directory: String, _ http: HTTPClient) throws {
    (self.groups, self.store, self.http) = (groups, store, http)
    let (program, indices) = (
      try CurrentExecutable.path(),
      try (1...3).map { try ServerLocation(data: "\(directory)-\($0)") }
    )
    let options = [
      "--groups", "\(groups)", "--peers", indices.map { "\($0.raft)" }.joined(separator: ","),
      "--store", store.rawValue,
    ]
    for (id, index) in zip(1..., indices) {
      self.servers.add(ServerProcess(id, at: index) { $0.serve(program, id: id) + options })
    }
  }

  func waitUntilReady(_ server: ServerProcess<Int>) async throws {
    try await self.servers.wait(for: "a server", within: .seconds(600)) {
      (try? await self.ask(server, "/readyz")) != nil
    }
  }

  /// Waits for the replicas too, since thousands of databases may outlast the limit of a write.
  func createGroups() async throws {
    try await self.ask(self.servers.all[2], "/create")
    for server in self.servers.all where self.store == .sqlite {
      _ = try await self.servers.find("the replicas", within: .seconds(600)) {
        try? await ContinuousClock().sleep(for: .seconds(1))
        let status = GroupServerStatus(try? await self.ask(server, "/status"))
        return status?.replicas == self.groups ? status : nil
      }
    }
  }

  func writeToAll() async throws { try await self.ask(self.servers.all[2], "/write-all") }

  /// How long a linearizable query of a group takes.
  func query(_ group: Int) async throws -> Duration {
    let key = Array("\"\(GroupServer.key(group))\"".utf8)
    return try await ContinuousClock().measure {
      try await self.ask(self.servers.all[2], "/linearizable_read", key)
    }
  }

  /// Waits until no group has been awake for a second; returns the leaderships of each server.
  func waitUntilQuiescent() async throws -> [Int] {
    var former: [Int] = []
    return try await self.servers.find("silence", within: .seconds(120)) {
      try? await ContinuousClock().sleep(for: .seconds(1))
      var leaders: [Int] = []
      for server in self.servers.all {
        guard let status = GroupServerStatus(try? await self.ask(server, "/status")),
          status.awake == 0,
          status.problem == nil
        else { return nil }
        leaders.append(status.leaders)
      }
      return exchange(&former, with: leaders) == leaders ? leaders : nil
    }
  }

  @discardableResult
  private func ask(_ server: ServerProcess<Int>, _ path: String, _ body: [UInt8] = []) async throws
    -> [UInt8]
  {
    let response = try await self.http.send(
      HTTPRequest(.get, path, body: body), to: server.api, within: .seconds(290))
    guard response.status == .ok else { throw Failure(.failed, "\(path): \(response.text)") }
    return response.body
  }
}
