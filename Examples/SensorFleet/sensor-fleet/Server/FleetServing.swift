import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftServing
import RaftTCPTransport
import SensorFleetModel

/// Runs a server from start to end: stores, ports, node, and the tasks beside them.
enum FleetServing {
  /// The addresses of a server that is ready.
  struct Announcement: Sendable {
    let id: ServerID
    let apiAddress: SocketAddress
    let raftAddress: SocketAddress

    /// The announcement as one line of JSON.
    var line: String {
      let ready: JSON = [
        "id": .number(JSONNumber(self.id.rawValue)),
        "api_addr": .string(String(describing: self.apiAddress)),
        "raft_addr": .string(String(describing: self.raftAddress)),
      ]
      return JSON.object(["ready": ready]).text()
    }
  }

  /// The configuration of the fleet is small.
  private static let logFiles = FileStoreConfiguration(
    segmentSize: 4 << 20, reserveSize: 640 << 10, tailSize: 1 << 20)
  private static let drainTimeout: Duration = .seconds(1)
  /// How many requests with readings are handled at once; further ones are refused.
  private static let ingestionsMax = 256

  /// Serves until it is asked to stop; returns when all tasks have ended.
  ///
  /// - Throws: ``Failure`` if a port or the folder cannot be used, or after a permanent error.
  static func run(
    _ options: ServeOptions, until stop: Promise<ExitCode>,
    log: @escaping @Sendable (String) -> Void,
    whenReady: @Sendable (Announcement) -> Void
  ) async throws(Failure) {
    let security = try options.security.open(log: log)
    let transport: TCPTransport
    let loop: EventLoop
    do {
      var configuration = TCPTransport.Configuration()
      configuration.usesFrames = options.transport == .tcp
      configuration.security = security.connections
      configuration.log = { log("connection: \($0)") }
      transport = try TCPTransport(for: FleetMachine.self, configuration)
    } catch {
      throw Failure(.failed, String(describing: error))
    }
    do {
      // Clients' requests have a thread of their own, so that elections never wait for them.
      loop = try EventLoop.start(named: "sensor-fleet")
    } catch {
      await transport.close()
      throw Failure(.failed, String(describing: error))
    }
    let result: Result<Void, Failure>
    do throws(Failure) {
      try await Self.run(
        options, security, over: transport, on: loop, until: stop, log: log, whenReady: whenReady)
      result = .success(())
    } catch {
      result = .failure(error)
    }
    await transport.close()
    await loop.shutdown()
    try result.get()
  }

  private static func run(
    _ options: ServeOptions, _ security: SecurityOptions.Parts, over transport: TCPTransport,
    on loop: EventLoop, until stop: Promise<ExitCode>,
    log: @escaping @Sendable (String) -> Void,
    whenReady: @Sendable (Announcement) -> Void
  ) async throws(Failure) {
    let identity = try FleetIdentity.open(options.data, for: options.id)
    let store: FileStore
    do throws(StorageError) {
      store = try await FileStore.open(
        directory: Self.raftFolder(in: options.data), node: NodeID(options.id.rawValue),
        configuration: Self.logFiles)
    } catch {
      throw Failure(.unusable, "the data folder \(options.data) cannot be used: \(error)")
    }
    let cuts = Cuts()
    let host = FleetHost(
      id: options.id,
      store: try await StoreThread.open(
        "\(options.data)/shards", of: options.id, recentBytes: options.recentBytes
      ) {
        cuts.isDiskFull
      })
    let parts = try await Self.open(
      options, security, identity, store, host, cuts, over: transport, on: loop)
    for warning in ServedAddress.warnings(
      (options.api, String(describing: parts.apiPort.address)),
      (options.raft, parts.raftPort.address))
    {
      log("warning: \(warning)")
    }
    parts.fleet.node.reportWarnings(to: log)
    whenReady(parts.announcement)
    let failure = await Self.run(parts, options, until: stop, log)
    await parts.http.close()
    if let failure { throw failure }
  }

  /// The parts of a running server.
  private struct Parts: Sendable {
    let apiPort: HTTPServer
    let raftPort: RaftPort
    let transport: TCPTransport
    let fleet: FleetNode
    let http: HTTPClient
    let announcement: Announcement
    /// New addresses of the cluster's members, if they have all moved.
    let relocation: Relocation?
  }

  /// The folder of the log, within a server's folder.
  static func raftFolder(in data: String) -> String { "\(data)/raft" }

  private static func open(
    _ options: ServeOptions, _ security: SecurityOptions.Parts, _ identity: FleetIdentity,
    _ store: FileStore, _ host: FleetHost, _ cuts: Cuts, over transport: TCPTransport,
    on loop: EventLoop
  ) async throws(Failure) -> Parts {
    let http = HTTPClient(
      on: loop,
      security.client(.init(limits: .replication, connectionsPerServer: 64, idlePerServer: 64)))
    let relocation = try RelocationFile(in: options.data).read()
    let reaching = relocation?.transport(over: transport) ?? transport
    let node: RaftNode<FleetMachine>
    do {
      node = try RaftNode(
        id: NodeID(options.id.rawValue),
        machine: FleetMachine { host.follow($0, at: $1) }, logStore: store.log,
        snapshotStore: store.snapshots,
        transport: options.allowsCuts ? CutTransport(whole: reaching, cuts: cuts) : reaching,
        configuration: options.configuration)
    } catch {
      throw Failure(.usage, String(describing: error))
    }
    let raftPort: RaftPort
    do {
      raftPort = try await transport.open(String(describing: options.raft.listening), for: node)
    } catch {
      throw Failure(.unusable, "--raft-addr: \(error)")
    }
    // Handlers need the real ports, which are known when both are open.
    let api = Promise<FleetAPI>()
    let apiPort: HTTPServer
    let workload: Workload
    do {
      workload = try Workload()
      apiPort = try await HTTPServer.bind(
        to: options.api.listening, on: loop, Self.apiConfiguration(security)
      ) { request in
        await api.value()?.answer(request) ?? .text("not ready\n", .serviceUnavailable)
      }
    } catch {
      await raftPort.close(within: .zero)
      throw Failure(.unusable, "--api-addr: \(error)")
    }
    let announcement = Announcement(
      id: options.id, apiAddress: options.api.announced(from: apiPort.address.port),
      raftAddress: options.raft.announced(from: raftPort.port))
    let member = Member(
      id: NodeID(options.id.rawValue), address: String(describing: announcement.raftAddress),
      metadata: [NodeInfo.apiKey: String(describing: announcement.apiAddress)])
    let fleet = FleetNode(
      member: member, identity: identity, zone: options.zone, data: options.data,
      node: node, host: host, http: http,
      cuts: cuts)
    api.keep(FleetAPI(fleet: fleet, allowsCuts: options.allowsCuts, workload: workload))
    return Parts(
      apiPort: apiPort, raftPort: raftPort, transport: transport, fleet: fleet, http: http,
      announcement: announcement, relocation: relocation)
  }

  private static func apiConfiguration(_ security: SecurityOptions.Parts)
    -> HTTPServer.Configuration
  {
    var configuration = HTTPServer.Configuration(limits: .replication)
    // Requests of other servers are always served.
    configuration.load.requests = Self.ingestionsMax
    configuration.load.isCounted = { $0.path == "/ingest" }
    configuration.load.bodyBytes = Workload.bodyBytes
    configuration.screen = { FleetAPI.screen($0, by: security.access) }
    configuration.security = security.connections
    return configuration
  }

  // MARK: Running

  /// Runs all parts until the first one ends; returns the error.
  private static func run(
    _ parts: Parts, _ options: ServeOptions, until stop: Promise<ExitCode>,
    _ log: @escaping @Sendable (String) -> Void
  ) async -> Failure? {
    let fleet = parts.fleet
    return await withTaskGroup(of: Failure?.self) { group in
      group.addTask {
        do throws(NodeFailure) {
          try await parts.transport.run(fleet.node)
          return nil
        } catch {
          return Failure(.failed, "the node stopped: \(error)")
        }
      }
      group.addTask {
        _ = await stop.value()
        return nil
      }
      if let relocation = parts.relocation {
        group.addTask {
          await RelocationFile(in: options.data).settle(relocation, in: fleet.node, log: log)
          _ = await stop.value()
          return nil
        }
      }
      group.addTask {
        switch await fleet.end.value() {
        case .failure(let failure): return failure
        case .success:
          log("has left the fleet, and ends")
          return nil
        case nil: return nil
        }
      }
      group.addTask {
        guard let reason = await fleet.host.store.ending.value(), !reason.isEmpty else {
          return nil
        }
        return Failure(.failed, reason)
      }
      group.addTask {
        do throws(Failure) {
          try await fleet.enter(options, log)
        } catch {
          return error
        }
        await fleet.serve(log: log)
        return nil
      }
      var failure = await group.next() ?? nil
      fleet.host.close()
      await parts.apiPort.shutdown(within: Self.drainTimeout)
      await fleet.node.shutdown()
      await parts.raftPort.close(within: Self.drainTimeout)
      group.cancelAll()
      for await other in group { failure = failure ?? other }
      // Last, since the other tasks may have waited for the disk.
      await fleet.host.store.end()
      return failure
    }
  }
}
