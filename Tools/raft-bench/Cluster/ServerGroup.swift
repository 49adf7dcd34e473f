import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing
import RaftSockets

/// The servers of one system that form a cluster, each a process.
struct ServerGroup: Sendable {
  let system: ServerSystem
  private let locations: [ServerLocation]
  /// The addresses at which the servers reach each other: their own, or those of the relay.
  let peers: [SocketAddress]
  /// How connections to the servers are encrypted; `nil` for plain ones.
  let security: ConnectionSecurity?
  private let http: HTTPClient
  let servers = ServerList<Int>()

  /// A group whose servers are not started yet; with a relay, all their traffic goes through it.
  init(
    _ system: ServerSystem, _ options: ClusterOptions, through relay: Relay?, in directory: String,
    on loop: EventLoop
  ) throws(Failure) {
    self.system = system
    if system == .encrypted {
      let certificates = ServerSystem.certificates(in: directory)
      for number in 1...options.servers { try certificates.issue(member: UInt64(number)) }
      self.security = try certificates.issue(client: "bench")
    } else {
      self.security = nil
    }
    var configuration = HTTPClient.Configuration()
    configuration.security = self.security
    self.http = HTTPClient(on: loop, configuration)
    self.locations = try (1...options.servers).map { id throws(Failure) in
      try options.ports.location(of: id - 1, data: "\(directory)/\(system.rawValue)-\(id)")
    }
    self.peers = try self.locations.enumerated().map { number, location throws(Failure) in
      // All senders share one port for each receiver.
      let port = try relay?.listen(
        for: DirectedLink(from: 0, to: number + 1), to: location.raft.port)
      return port.map { .loopback(port: $0) } ?? location.raft
    }
    for (id, location) in zip(1..., self.locations) {
      let command = try system.command(
        of: id, at: location, peers: self.peers, directory: directory, options)
      self.servers.add(ServerProcess(id, at: location) { _ in command })
    }
  }

  /// Starts all servers and waits until one leads the others.
  func start() async throws(Failure) {
    for server in self.servers.all { try await server.launch() }
    if let (path, body) = self.system.founding(self.locations, peers: self.peers) {
      try await self.find("the bootstrap") {
        await self.ask(self.locations[0].api, path, body)?.starts(with: self.system.success) == true
          ? () : nil
      }
    }
    _ = try await self.leader()
  }

  /// The address of the server that leads; waits until there is one.
  func leader() async throws(Failure) -> SocketAddress {
    let (path, body) = self.system.leaderRequest
    return try await self.find("a leader") {
      for location in self.locations {
        guard let response = await self.ask(location.api, path, body) else { continue }
        if self.system.isLeader(response) { return location.api }
      }
      return nil
    }
  }

  /// The version of etcd, and how many writes its leader has applied.
  func etcdStatus() async throws(Failure) -> (version: String, revision: Int) {
    let (path, body) = self.system.leaderRequest
    return try await self.find("the leader's status") {
      for location in self.locations {
        guard let response = await self.ask(location.api, path, body),
          self.system.isLeader(response),
          let status = try? JSONDocument(response),
          let version = try? status.root["version"].string(),
          let revision = try? Int(status.root["header"]["revision"].string())
        else { continue }
        return (version, revision)
      }
      return nil
    }
  }

  /// The servers that get the load; waits until they take writes.
  func targets() async throws(Failure) -> [SocketAddress] {
    let leader = try await self.leader()
    guard self.system == .followers, self.locations.count > 1 else { return [leader] }
    let followers = self.locations.filter { $0.api != leader }
    let (path, body) = ServerSystem.raftKV.leaderRequest
    for location in followers {
      try await self.find("a forwarded write") {
        await self.ask(location.api, path, body)?.starts(with: self.system.success) == true
          ? () : nil
      }
    }
    return followers.map(\.api)
  }

  /// Opens so many sessions, if that is what the system is about.
  func openSessions(_ count: Int) async throws(Failure) -> [UInt64] {
    var sessions: [UInt64] = []
    guard self.system == .sessions else { return sessions }
    return try await self.find("sessions") {
      for location in self.locations {
        while sessions.count < count,
          let response = await self.ask(location.api, "/write", #"{"OpenSession":{}}"#),
          let document = try? JSONDocument(response),
          let session = try? document.root["Ok"]["data"]["session"].uint64()
        {
          sessions.append(session)
        }
      }
      return sessions.count == count ? sessions : nil
    }
  }

  /// The processor time that all servers have used, user and system, in nanoseconds.
  func processorTime() throws(Failure) -> UInt64 {
    var sum: UInt64 = 0
    for process in self.servers.all.compactMap(\.child) {
      let time = raft_processor_time(process.pid)
      guard time >= 0 else {
        throw Failure(
          .failed, "a server of \(self.system.rawValue) ended:\n\(self.servers.logTails)")
      }
      sum += UInt64(time)
    }
    return sum
  }

  /// The most memory that one of the servers ever had, in bytes; 0 where that is unknown.
  var peakMemory: Int {
    self.servers.all.compactMap(\.child).map { Int(raft_peak_memory($0.pid)) }.max() ?? 0
  }

  /// Kills all servers; their data is discarded.
  func end() async {
    await self.http.close()
    await self.servers.killAll()
  }

  // MARK: Means

  /// Posts a body, or gets the path without one.
  func ask(_ address: SocketAddress, _ path: String, _ body: String?) async -> [UInt8]? {
    let request = HTTPRequest(
      body == nil ? .get : .post, path, headers: ["Content-Type": "application/json"],
      body: Array((body ?? "").utf8))
    return try? await self.http.send(request, to: address, within: .seconds(5)).body
  }

  private func find<Value>(_ what: String, _ find: () async -> Value?) async throws(Failure)
    -> Value
  {
    do {
      return try await self.servers.find(what, within: .seconds(30), find)
    } catch {
      throw Failure(error.code, "\(self.system.rawValue): \(error)\n\(self.servers.logTails)")
    }
  }
}
