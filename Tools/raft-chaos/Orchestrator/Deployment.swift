import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing

/// Servers with the same peers, as an orchestrator sees them: processes, volumes and probes.
final class Deployment {
  typealias Server = ServerProcess<String>

  let label: String
  let clusterName: String?
  let site: ChaosEnvironment
  let clients: Clients
  /// The servers by ordinal; the first three are the peers.
  private(set) var servers: [Server] = []
  /// The raft address of each ordinal; it stays when the server is deleted.
  private(set) var addresses: [SocketAddress]
  /// The servers that shall run, with the times of their last starts.
  private var starts: [String: ContinuousClock.Instant] = [:]

  /// Creates three servers, which do not run yet; the first get these addresses, and others free
  /// ones.
  init(
    _ label: String, clusterName: String?, at site: ChaosEnvironment,
    reusing reused: [SocketAddress] = []
  )
    throws(Failure)
  {
    (self.label, self.clusterName, self.site, self.addresses) = (label, clusterName, site, reused)
    self.clients = Clients(of: label, at: site)
    while self.addresses.count < Clients.serversMax { self.addresses.append(try .freePort()) }
    for _ in 0..<3 { try self.add() }
  }

  /// The servers that shall run.
  var running: [Server] { self.servers.filter { self.starts[$0.id] != nil } }

  // MARK: Processes

  /// Creates the server with the next ordinal and an empty volume.
  @discardableResult
  func add(asLearner: Bool = false) throws(Failure) -> Server {
    let server = try self.site.server(
      "\(self.label)-\(self.servers.count)", at: self.addresses[self.servers.count],
      peers: Array(self.addresses[..<3]), clusterName: self.clusterName,
      arguments: self.site.autopilotArguments(
        of: self.label, self.servers.count, isLearner: asLearner))
    self.servers.append(server)
    return server
  }

  /// Kills the server with the last ordinal, and deletes its volume.
  func deleteLast() async throws(Failure) {
    guard let server = self.servers.last else { return }
    try await self.stop([server], gracefully: false)
    server.emptyVolume()
    self.servers.removeLast()
  }

  /// Starts servers without waiting for them.
  func start(_ servers: [Server]) async throws(Failure) {
    for server in servers {
      try await server.launch()
      self.starts[server.id] = .now
    }
    self.publish()
  }

  /// Stops servers at the same time, and waits until they are gone.
  func stop(_ servers: [Server], gracefully: Bool) async throws(Failure) {
    // Before its ready line, a server may not handle the signal yet.
    for server in servers where gracefully { _ = try await self.id(of: server) }
    let alive = servers.filter(\.isRunning)
    for server in servers { self.starts[server.id] = nil }
    for server in alive {
      server.expectEnd()
      server.child?.signal(gracefully ? SIGTERM : SIGKILL)
    }
    for server in alive {
      if gracefully { try await server.waitForExit(within: self.site.options.timeout) }
      await server.kill()
    }
    self.publish()
  }

  private func publish() {
    let addresses = self.running.map(\.api)
    self.clients.addresses.withLock { $0 = addresses }
    self.clients.client.setServers(addresses)
  }

  /// The node ID in the ready line of a server.
  func id(of server: Server) async throws(Failure) -> UInt64 {
    var id: UInt64?
    try await self.wait(for: "the ready line of \(server.id)") {
      let line = await server.child?.line(within: .seconds(1)) ?? ""
      id = try? JSONDocument(Array(line.utf8)).root["ready"]["id"].uint64()
      return id == nil ? "there is none" : nil
    }
    return id ?? 0
  }

  // MARK: Probes

  /// The response to a probe; `nil` if there is none.
  private func probe(_ path: String, _ server: Server) async -> HTTPResponse? {
    try? await self.site.http.send(HTTPRequest(.get, path), to: server.api, within: .seconds(5))
  }

  /// Why a server is not ready; `nil` if it is.
  func unreadiness(of server: Server) async -> String? {
    guard let response = await self.probe("/readyz", server) else { return "no response" }
    return response.status == .ok ? nil : String(response.text.prefix { !$0.isNewline })
  }

  /// Why the first of these servers is not ready; `nil` if all are.
  func unreadiness(of servers: [Server]) async -> String? {
    for server in servers {
      if let reason = await self.unreadiness(of: server) { return "\(server.id): \(reason)" }
    }
    return nil
  }

  /// Restarts the servers that have exited or fail their liveness probe, each once a second at
  /// most.
  private func supervise() async throws(Failure) {
    let failures = self.site.processes.all.flatMap(\.failures)
    if let crash = failures.first(where: { $0.split(separator: " ").contains("crashed:") }) {
      throw Failure(.failed, crash)
    }
    for server in self.running {
      guard let start = self.starts[server.id], start + .seconds(1) < .now else { continue }
      self.starts[server.id] = .now
      let response = await self.probe("/livez", server)
      guard !server.isRunning || response?.status == .serviceUnavailable else { continue }
      let reason = server.isRunning ? "/livez: \(response?.text ?? "")" : server.status
      self.site.timeline.report("  \(server.id) is restarted after \(reason)")
      self.site.count("restarts after an exit or a failed /livez")
      await server.kill()
      try await server.launch()
    }
  }

  /// Supervises the servers until the check returns no objection.
  ///
  /// - Throws: ``Failure`` after the timeout, with the last objection and the readiness of each
  ///   server.
  func wait(for what: String, _ check: () async throws -> String?) async throws(Failure) {
    var last: String?
    do {
      try await poll(for: what, within: self.site.options.timeout) { () throws(Failure) in
        try await self.supervise()
        last = try await outcome(of: check).get()
        return last == nil ? () : nil
      }
    } catch {
      guard error.code == .failed else { throw error }
      var message = "\(error): \(last ?? "")"
      for server in self.running {
        message += "\n    \(server.id): \(await self.unreadiness(of: server) ?? "ready")"
      }
      throw Failure(.failed, message)
    }
  }
}

extension ServerProcess {
  /// Deletes the volume of a stopped server.
  func emptyVolume() { TemporaryDirectory(existing: self.data).remove() }

  /// Copies the volume atomically, as a snapshot of a disk does.
  func copyVolume(to path: String) async throws(Failure) {
    defer { self.child?.signal(SIGCONT) }
    self.child?.signal(SIGSTOP)
    try await poll(for: "\(self.id) to be suspended", within: ChaosCluster.stepTimeout) {
      self.isAnyThreadRunning ? nil : ()
    }
    try await SystemTool.run(["cp", "-a", self.data, path])
  }

  /// A signal stops each thread only after its system call, which may still change the files.
  private var isAnyThreadRunning: Bool {
    guard self.isRunning, let pid = self.child?.pid, let tasks = opendir("/proc/\(pid)/task") else {
      return false
    }
    defer { closedir(tasks) }
    while let entry = readdir(tasks) {
      let name = withUnsafeBytes(of: entry.pointee.d_name) {
        String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
      }
      guard Int(name) != nil, let line = FileContent.bytes(of: "/proc/\(pid)/task/\(name)/stat"),
        let end = line.lastIndex(of: UInt8(ascii: ")")), let state = line[end...].dropFirst(2).first
      else { continue }
      if !"TtZX".utf8.contains(state) { return true }
    }
    return false
  }
}
