import CRaftMemory
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTP
import RaftService
import RaftServing

/// One process of a cluster: a server or a host with the application, and the port by which it is steered.
struct EnduranceServer: Sendable {
  /// The group of a host that lasts as long as the cluster.
  static let group = "main"

  private let options: TestServerOptions
  private let kind: ClusterKind
  private let backups: String
  private let probes: String

  init(_ arguments: Arguments) throws(UsageError) {
    self.options = try TestServerOptions(arguments)
    self.kind = try arguments.choice(arguments.required("kind"), for: "kind")
    self.backups = try arguments.required("backups")
    self.probes = try arguments.required("probes-addr")
  }

  private var peers: [String] {
    self.options.peers.flatMap { $0.split(separator: ",") }.map(String.init)
  }

  /// Runs until a signal arrives, and exits.
  func run() -> Never {
    raft_set_stack_bytes(ServerSettings.stackBytes)
    self.options.run(as: Invocation.program) { logger, stop in
      let settings = ServerSettings(kind: self.kind, backups: self.backups, logger: logger)
      guard self.kind.usesSQLite else {
        return try await self.serve(MemoryApplication.self, settings, until: stop)
      }
      #if SQLite
      try await self.serve(DatabaseApplication.self, settings, until: stop)
      #else
      throw Failure(.unusable, "\(self.kind.rawValue) needs a build with the trait SQLite")
      #endif
    }
  }

  private func serve<Application: CounterApplication>(
    _ application: Application.Type, _ settings: ServerSettings, until stop: Promise<ExitCode>
  ) async throws {
    if self.kind.hasHosts {
      try await self.runHost(of: application, settings, until: stop)
    } else {
      try await self.runServer(of: application, settings, until: stop)
    }
  }

  private func runServer<Application: CounterApplication>(
    of _: Application.Type, _ settings: ServerSettings, until stop: Promise<ExitCode>
  ) async throws {
    var options = ServerOptions(address: self.options.address)
    options.peers = self.peers
    options.configuration.applyMarker = "\(self.options.data)/APPLYING"
    settings.apply(to: &options)
    let start = try await ServerStart(
      self.options.id, in: self.options.data, on: SystemFileSystem(), settings.store, options)
    let server = try await Application.server(in: self.options.data, start)
    try await server.serveProbesAndMetrics(at: self.probes)
    let routes = ServerRoutes<Application>(.server(server), mix: self.kind.mix, peers: self.peers)
    let port = try await self.options.openPort(on: server.executor) { await routes.respond(to: $0) }
    try await server.run {
      Output.write("ready\n")
      _ = await stop.race { try? await routes.performEffects(of: server) }
      await port.shutdown(within: .seconds(2))
    }
  }

  private func runHost<Application: CounterApplication>(
    of _: Application.Type, _ settings: ServerSettings, until stop: Promise<ExitCode>
  ) async throws {
    let host = try await Application.host(
      at: self.options.address, in: self.options.data, peers: self.peers
    ) { settings.apply(to: &$0) }
    try await host.serveProbesAndMetrics(at: self.probes)
    let routes = ServerRoutes<Application>(.host(host), mix: self.kind.mix, peers: self.peers)
    host.runOnEachReplica { _, replica in try await routes.performEffects(of: replica) }
    let port = try await self.options.openPort(on: host.executor) { await routes.respond(to: $0) }
    try await host.run {
      Output.write("ready\n")
      _ = await stop.value()
      await port.shutdown(within: .seconds(2))
    }
  }
}
