import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftHTTP
import RaftService
import RaftServing
import SensorFleetModel

/// One server of the fleet: its stores, its API and its background tasks.
struct FleetServing: Sendable {
  let options: ServeOptions
  let logger: NodeLogger
  let cuts = InjectedFaults()

  /// The configuration of the fleet is small.
  private static let logFiles = FileStoreConfiguration(
    segmentSize: 4 << 20, reserveSize: 640 << 10, tailSize: 1 << 20)
  /// How many requests with readings are handled at once; further ones are rejected.
  private static let ingestionsMax = 256

  /// The directory of the Raft log, within a server's directory.
  static func raftDirectory(in data: String) -> String { "\(data)/raft" }

  /// Serves until it is asked to stop; the process ends afterwards.
  func run(until stop: Promise<ExitCode>) async throws {
    let (options, id) = (self.options, NodeID(self.options.id.rawValue))
    let (server, workload) = (try self.host(), try Workload())
    let identity = try FleetIdentity.open(options.data, for: options.id)
    let store = try await FileStore.open(
      directory: Self.raftDirectory(in: options.data), node: id, configuration: Self.logFiles)
    let shards = try await StoreThread.open(
      "\(options.data)/shards", of: options.id, recentBytes: options.recentBytes,
      logger: self.logger
    ) { self.cuts.isDiskFull }
    let host = FleetHost(id: options.id, store: shards)
    try await server.run(until: stop) {
      $0.print()
    } server: { settings in
      try await RaftServer(
        id: id, machine: FleetMachine { host.follow($0, at: $1) }, logStore: store.log,
        snapshotStore: store.snapshots, options: settings)
    } service: { server, member, http, _ in
      let fleet = FleetNode(
        member: member, identity: identity, zone: options.zone, data: options.data, server: server,
        host: host, http: http, cuts: self.cuts)
      return self.service(of: fleet, on: server, workload)
    }
    // Last, since the other tasks may have waited for the disk.
    await shards.end()
  }

  private func host() throws -> ServerRunner {
    var host = try ServerRunner(self.options, data: self.options.data, logger: self.logger)
    if self.options.allowsCuts {
      host.settings.wrapTransport = { CutTransport(whole: $0, cuts: self.cuts) }
      host.settings.clock = ShiftedClock()
    }
    // Clients' requests have a thread of their own, so that elections never wait for them.
    host.loop = try EventLoop.start(named: "sensor-fleet")
    host.client = .init(limits: .replication, connectionsPerServer: 64, idlePerServer: 64)
    host.api.limits = .replication
    // Requests of other servers are always served.
    host.api.load.requests = Self.ingestionsMax
    host.api.load.isCounted = { FleetAPI.right(for: $0) == .write }
    host.api.load.bodyBytes = Workload.bodyBytes
    host.api.screen = { [access = host.security.access] in FleetAPI.authorize($0, by: access) }
    return host
  }

  private func service(
    of fleet: FleetNode, on server: RaftServer<FleetMachine>, _ workload: Workload
  ) -> HostedService {
    let api = FleetAPI(
      fleet: fleet, server: server, allowsCuts: self.options.allowsCuts, workload: workload)
    var service = HostedService { await api.respond($0) }
    service.willStop = { fleet.host.close() }
    service.tasks.append {
      if try await fleet.end.value()?.get() != nil { self.logger.log(.notice, "left the fleet") }
    }
    service.tasks.append {
      guard let reason = await fleet.host.store.ending.value(), !reason.isEmpty else { return }
      throw Failure(.failed, reason)
    }
    service.tasks.append {
      try await fleet.enter(self.options, self.logger)
      await fleet.serve(self.logger)
    }
    return service
  }
}
