import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing
import RaftTCPTransport

/// One server of the cluster: its stores, its API and its background tasks.
struct KVServer: Sendable {
  let options: ServeOptions
  let logger: NodeLogger

  /// As many bytes of long values as the node lets wait for its log by default.
  private static let bodyBytesMax = 64 << 20

  /// `nil` if the server stops at corruption instead.
  private let rebuilder: Rebuilder?

  init(options: ServeOptions, logger: NodeLogger) {
    (self.options, self.logger) = (options, logger)
    let rebuilds =
      options.store.hasFiles && (!options.rebuildFrom.isEmpty || options.peers.count > 1)
    self.rebuilder = rebuilds ? options.data.map { Rebuilder(directory: $0, logger: logger) } : nil
  }

  /// Runs the server until `stop` is kept; `whenReady` is called again after each rebuild.
  func run(
    until stop: Promise<ExitCode>, whenReady: @escaping @Sendable (Announcement) -> Void
  ) async throws {
    let open = { try await (self.host(), NodeStores(self.options)) }
    guard let rebuilder else { return try await self.serve(open(), until: stop, whenReady) }
    do {
      try await rebuilder.run(open: open) {
        try await self.serve($0, until: stop, whenReady)
      } waiting: {
        try await self.wait($0, of: rebuilder, on: self.host(), until: stop, whenReady)
      }
    } catch is CancellationError where stop.current != nil {}
  }

  private func serve(
    _ parts: (ServerRunner, NodeStores), until stop: Promise<ExitCode>,
    _ whenReady: @escaping @Sendable (Announcement) -> Void
  ) async throws {
    let (host, stores) = parts
    try await host.run(until: stop, whenReady: whenReady) { settings in
      try await RaftServer(
        id: self.options.id, machine: stores.machine, logStore: stores.log,
        snapshotStore: stores.snapshots, options: settings)
    } service: { server, member, http, port in
      let node = server.node
      let api = API(
        member: member, server: server, node: node, http: http, forwardTimeout: host.forwardTimeout,
        quota: self.options.quota, size: stores.machine.size,
        formsCluster: !self.options.peers.isEmpty || self.options.restore != nil,
        bootstrap: PendingBootstrap(in: self.options.data),
        portStatistics: { [weak port] in await port?.statistics })
      var service = HostedService { await api.respond($0) }
      service.respondToBatch = { await api.respond(batch: $0) }
      service.tasks.append {
        if !api.formsCluster { await api.bootstrap.resume(on: server) }
        async let _: Void = self.rejoin(server, as: member, over: http)
        await KeyExpiry.run(on: node, MemberVersions(node: node, http: http), self.logger)
      }
      return service
    }
  }

  private func host() throws(Failure) -> ServerRunner {
    var host = try ServerRunner(self.options, data: self.options.data, logger: self.logger)
    let requestBytesMax = self.options.configuration.writeBytesMax + 1 << 20
    host.settings.peers = self.options.peers.map { "\($0)" }
    host.settings.clusterName = self.options.clusterName
    host.settings.restore = self.options.restore
    self.options.autopilot.apply(to: &host.settings)
    host.settings.allowsOperators = self.options.allowsOperators
    host.settings.isStateInMemory = self.options.store != .rocksdb
    host.settings.repairsCorruption = self.options.repairsCorruption
    self.rebuilder?.prepare(&host.settings)
    if self.options.forwardsWrites {
      let limit = API.retryTimeout(self.options.configuration)
      host.forwardTimeout = limit
      host.settings.drainTimeout += limit
    }
    host.settings.transport.snapshotBytesPerSecondMax = self.options.snapshotRate
    host.settings.transport.messageBytesMax = max(
      host.settings.transport.messageBytesMax, requestBytesMax / 3 * 4)
    host.api.screen = host.security.access?.authorize(needing: API.right)
    if !self.options.forwardsWrites, self.options.quota == nil { host.isBatched = API.isBatched }
    host.api.limits.bodyBytes = requestBytesMax
    // More than writes in flight, so that clients can read, and learn that writes are rejected.
    host.api.connections = max(4096, 2 * self.options.writesMax)
    host.api.load.requests = self.options.writesMax
    host.api.load.isCounted = { $0.target.utf8.starts(with: "/write".utf8) }
    host.api.load.bodyBytes = Self.bodyBytesMax
    host.api.load.refusal = API.response(Envelope<JSON, WriteError>.failure(.overloaded))
    host.api.load.refusal.status = .serviceUnavailable
    return host
  }

  /// After a rebuild, asks the cluster to add the server again.
  ///
  /// The cluster may know the server by another address than the server itself, for example behind
  /// published ports. It is added with the address that the cluster knows, or with its own if the
  /// leader does not reach it at that one.
  private func rejoin(_ server: RaftServer<KVReplica>, as member: Member, over http: HTTPClient)
    async
  {
    guard let rebuilder else { return }
    guard !self.options.rebuildFrom.isEmpty else { return await rebuilder.rejoin(server) }
    var timeout = KVClient.Timeouts()
    // The next request continues the work of one that timed out.
    timeout.total = .seconds(20)
    let client = KVClient(self.options.rebuildFrom, http: http, timeout: timeout)
    var candidates = self.options.raft.advertised == nil ? [] : [member]
    await rebuilder.rejoin {
      if candidates.isEmpty {
        candidates =
          try await client.members().filter { $0.id == member.id && $0.address != member.address }
          .map { Member(id: $0.id, address: $0.address, metadata: $0.metadata, role: member.role) }
          + [member]
      } else if server.node.metrics.leader == nil {
        candidates.reverse()
      }
      try await client.join(candidates[0])
    }
  }
}
