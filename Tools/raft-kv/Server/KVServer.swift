import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftServing
import RaftTCPTransport

/// One server of the cluster: a node, a port for clients, and a port for the other servers.
enum KVServer {
  /// The addresses and the folder of a server that is ready.
  struct Announcement: Sendable {
    let id: NodeID
    let apiAddress: SocketAddress
    let raftAddress: SocketAddress
    let data: String?

    /// One line of JSON.
    var line: String {
      let ready: JSON = [
        "id": .number(JSONNumber(self.id.rawValue)),
        "api_addr": .string(String(describing: self.apiAddress)),
        "raft_addr": .string(String(describing: self.raftAddress)),
        "data": self.data.map { .string($0) } ?? .null,
      ]
      return JSON.object(["ready": ready]).text()
    }

    /// The server as a member of a cluster.
    func member(_ role: Member.Role = .replica) -> Member {
      Member(
        id: self.id, address: String(describing: self.raftAddress),
        metadata: [NodeInfo.apiKey: String(describing: self.apiAddress)], role: role)
    }
  }

  /// The longest time that running requests get when the server stops.
  private static let drainTimeout: Duration = .seconds(2)

  /// Runs a server until `stop` is kept; returns when all its parts have ended.
  ///
  /// - Parameters:
  ///   - options: The options of the command line.
  ///   - stop: Kept when the server shall stop.
  ///   - log: Takes one line for each change that concerns an operator.
  ///   - whenReady: Called once, when both ports answer and the stores have been read.
  /// - Returns: The damage for which the server ended, if its data shall be rebuilt; `nil` after a
  ///   stop on request.
  /// - Throws: ``Failure`` if a port or the folder cannot be used, or the node failed.
  static func run(
    _ options: ServeOptions, until stop: Promise<ExitCode>,
    log: @escaping @Sendable (String) -> Void,
    whenReady: @Sendable (Announcement) -> Void
  ) async throws(Failure) -> StorageError? {
    let security = try options.security.open(log: log)
    let transport: TCPTransport
    do {
      var configuration = TCPTransport.Configuration()
      configuration.usesFrames = options.transport == .tcp
      configuration.snapshotBytesPerSecondMax = options.snapshotRate
      configuration.messageBytesMax = max(
        configuration.messageBytesMax, Self.requestBytesMax(options.configuration) / 3 * 4)
      configuration.security = security.connections
      configuration.log = { log("connection: \($0)") }
      transport = try TCPTransport(for: KVReplica.self, configuration)
    } catch {
      throw Failure(.failed, String(describing: error))
    }
    let damage: StorageError?
    do throws(Failure) {
      damage = try await Self.run(
        options, security, over: transport, until: stop, log: log, whenReady: whenReady)
    } catch {
      await transport.close()
      throw error
    }
    await transport.close()
    return damage
  }

  private static func run(
    _ options: ServeOptions, _ security: SecurityOptions.Parts, over transport: TCPTransport,
    until stop: Promise<ExitCode>,
    log: @escaping @Sendable (String) -> Void,
    whenReady: @Sendable (Announcement) -> Void
  ) async throws(Failure) -> StorageError? {
    let rebuilding = Rebuilding(options)
    let stores: NodeStores
    do throws(StorageError) {
      stores = try await NodeStores(options)
    } catch {
      if error.kind == .corrupted, rebuilding != nil { return error }
      throw Failure(
        .unusable, "the data folder \(options.data ?? "") cannot be used: \(error)")
    }
    let parts: Parts
    do throws(Failure) {
      parts = try await Self.open(options, security, stores, over: transport)
    } catch {
      await stores.log.close()
      throw error
    }
    for warning in ServedAddress.warnings(
      (options.api, String(describing: parts.apiPort.address)),
      (options.raft, parts.raftPort.address))
    {
      log("warning: \(warning)")
    }
    let node = parts.node
    node.reportWarnings { log("warning: \($0)") }
    let damage = Promise<StorageError>()
    stores.reportDamage { found in
      // A server that rebuilds its data logs the damage then.
      if rebuilding != nil { damage.keep(found) } else { log("damage: \(found)") }
    }
    let failure = await withTaskGroup(of: NodeFailure?.self) { group -> NodeFailure? in
      group.addTask {
        do throws(NodeFailure) {
          try await transport.run(node)
          return nil
        } catch {
          return error
        }
      }
      if await Self.hasRecovered(node) {
        whenReady(parts.announcement)
        group.addTask {
          _ = await stop.value()
          return nil
        }
        group.addTask {
          _ = await damage.value()
          return nil
        }
        group.addTask {
          await KeyExpiry.run(on: node, MemberVersions(node: node, http: parts.http), log: log)
          _ = await stop.value()
          return nil
        }
        if let relocation = parts.relocation, let data = options.data {
          group.addTask {
            await RelocationFile(in: data).settle(relocation, in: node, log: log)
            _ = await stop.value()
            return nil
          }
        }
        group.addTask {
          async let isBack: Void? = rebuilding.flatMap { $0.folder.isBeingRebuilt ? $0 : nil }?
            .comeBack(
              as: parts.announcement.member(options.configuration.role), over: parts.http,
              isReached: { node.metrics.leader != nil }, log: log)
          await Self.report(node, to: log)
          _ = await isBack
          return nil
        }
      }
      var failure = await group.next() ?? nil
      if Self.leadsOthers(node) {
        // During the transfer of leadership the node can still redirect clients.
        await node.shutdown()
      }
      await parts.apiPort.shutdown(within: Self.drainTimeout)
      await node.shutdown()
      await parts.raftPort.close(within: Self.drainTimeout)
      group.cancelAll()
      for await other in group { failure = failure ?? other }
      return failure
    }
    await parts.http.close()
    if let damage = damage.current { return damage }
    if case .storage(let error) = failure, error.kind == .corrupted, rebuilding != nil {
      return error
    }
    if let failure { throw Failure(.failed, "the node stopped: \(failure)") }
    return nil
  }

  /// The greatest size of a message that holds the longest allowed command.
  private static func requestBytesMax(_ configuration: Configuration) -> Int {
    configuration.writeBytesMax + 1 << 20
  }

  /// The parts of a running server.
  private struct Parts {
    let apiPort: HTTPServer
    let raftPort: RaftPort
    let node: RaftNode<KVReplica>
    let http: HTTPClient
    let announcement: Announcement
    /// The new addresses of members, if the cluster has moved.
    let relocation: Relocation?
  }

  /// Creates the node and opens both ports for it.
  private static func open(
    _ options: ServeOptions, _ security: SecurityOptions.Parts, _ stores: NodeStores,
    over transport: TCPTransport
  ) async throws(Failure) -> Parts {
    // All work for a request runs on one thread.
    guard let loop = transport.executor as? EventLoop else {
      preconditionFailure("the transport's executor is not an event loop")
    }
    let http = HTTPClient(on: loop, security.client(.init()))
    let relocation = try options.data.flatMap { folder throws(Failure) in
      try RelocationFile(in: folder).read()
    }
    let node: RaftNode<KVReplica>
    do {
      node = try RaftNode(
        id: options.id, machine: stores.machine, logStore: stores.log,
        snapshotStore: stores.snapshots,
        transport: relocation?.transport(over: transport) ?? transport,
        configuration: options.configuration)
    } catch {
      throw Failure(.usage, String(describing: error))
    }
    let measures = MeasureBoard()
    node.setMetricsRecorder(measures)
    let raftPort: RaftPort
    do {
      raftPort = try await transport.open(String(describing: options.raft.listening), for: node)
    } catch {
      throw Failure(.unusable, "--raft-addr: \(error)")
    }
    // The API's answers contain the real ports, which are known only when both are open.
    let api = Promise<API>()
    let apiPort: HTTPServer
    var configuration = Self.apiConfiguration(options, loop)
    configuration.security = security.connections
    configuration.screen = security.access?.screen(needing: API.right)
    do throws(Failure) {
      apiPort = try await Self.bind(
        options.api.listening, "--api-addr", on: loop, configuration
      ) { request in
        guard let api = api.current else { return .text("not ready", .serviceUnavailable) }
        return await api.answer(request)
      }
    } catch {
      await raftPort.close(within: .zero)
      throw error
    }
    let announcement = Announcement(
      id: options.id, apiAddress: options.api.announced(from: apiPort.address.port),
      raftAddress: options.raft.announced(from: raftPort.port), data: options.data)
    api.keep(
      API(
        member: announcement.member(), node: node, http: http,
        portStatistics: { [weak apiPort] in await apiPort?.statistics }, measures: measures))
    return Parts(
      apiPort: apiPort, raftPort: raftPort, node: node, http: http, announcement: announcement,
      relocation: relocation)
  }

  /// The limits of the port for clients.
  private static func apiConfiguration(
    _ options: ServeOptions, _ loop: EventLoop
  ) -> HTTPServer.Configuration {
    var configuration = HTTPServer.Configuration()
    configuration.limits.bodyBytes = Self.requestBytesMax(options.configuration)
    configuration.handlerExecutor = loop
    // More than writes under way, so that clients can read, and learn that writes are refused.
    configuration.connections = max(4096, 2 * options.writesMax)
    configuration.load.requests = options.writesMax
    configuration.load.isCounted = { $0.target.hasPrefix("/write") }
    configuration.load.bodyBytes = Self.bodyBytesMax
    configuration.load.refusal = API.response(Envelope<JSON, WriteError>.failure(.overloaded))
    configuration.load.refusal.status = .serviceUnavailable
    return configuration
  }

  /// As many bytes of long values as the node lets wait for its log by default.
  private static let bodyBytesMax = 64 << 20

  private static func bind(
    _ address: SocketAddress, _ option: String, on loop: EventLoop,
    _ configuration: HTTPServer.Configuration,
    handler: @escaping HTTPServer.Handler
  ) async throws(Failure) -> HTTPServer {
    do {
      return try await HTTPServer.bind(
        to: address, on: loop, configuration, handler: handler)
    } catch {
      throw Failure(.unusable, "\(option): \(error)")
    }
  }

  /// Whether the node leads a cluster with another voter, which can take over.
  private static func leadsOthers(_ node: RaftNode<KVReplica>) -> Bool {
    let metrics = node.metrics
    let voters = metrics.effectiveMembership.membership?.voters ?? []
    return metrics.state == .leader && voters.contains { $0 != node.id }
  }

  /// Waits until the node has read its stores; returns `false` if that failed.
  private static func hasRecovered(_ node: RaftNode<KVReplica>) async -> Bool {
    do {
      _ = try await node.readBarrier()
    } catch .stopped {
      return false
    } catch {
      // Every other error comes from a running node.
    }
    return true
  }

  /// Logs each change of role, term, leader and machine version until the node stops.
  private static func report(
    _ node: RaftNode<KVReplica>, to log: @escaping @Sendable (String) -> Void
  ) async {
    async let _: Void = Self.reportVersion(of: node, to: log)
    var last = ""
    for await server in node.watch(\.server) {
      let leader = server.leader.map { "leader \($0)" } ?? "no leader"
      let line = "\(server.state) in term \(server.vote.leader.term), \(leader)"
      guard line != last else { continue }
      last = line
      log(line)
    }
  }

  private static func reportVersion(
    of node: RaftNode<KVReplica>, to log: @Sendable (String) -> Void
  ) async {
    var last = 1
    for await logged in node.watch(\.committedMembership) {
      guard let version = logged.membership?.terms.machineVersion, version != last else { continue }
      last = version
      log("machine version \(version) is in force")
    }
  }
}
