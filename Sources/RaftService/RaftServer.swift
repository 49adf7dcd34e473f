public import Raft
import RaftCluster
import RaftConcurrency
public import RaftFileStore
import RaftPlatform
import RaftSockets

/// One server of a replicated service, with its node, its stores, its port and their lifecycle.
///
/// A bare `RaftNode` accepts writes only while it leads, and leaves storage, networking and the
/// formation of a cluster to you. A server provides those, and accepts writes and reads at any
/// member. It forwards each write to the leader, retries it across changes of the leader without
/// applying it twice, and returns once its own state machine has applied it.
///
/// ```swift
/// let server = try await RaftServer(Counter(), at: address, in: "data", peers: addresses)
/// try await server.runUntilTerminated {
///   print(try await server.write(Add(amount: 1)))  // at any server, exactly once
///   …
/// }
/// ```
///
/// Messages travel over `RaftTCPTransport`, unless ``ServerOptions/makeTransport`` is set. A server
/// that is created from a directory uses `RaftFileStore`, with which `Configuration.writeBytesMax`
/// can be raised to 1 KiB less than 64 MiB. For other stores and limits, pass the stores and
/// ``ServerOptions``.
public final class RaftServer<Machine: StateMachine>: Sendable {
  /// The node, for its metrics and events, and for all requests that only the leader takes.
  public let node: RaftNode<Machine>
  /// This server as a member of a cluster, with the address at which other servers reach it.
  public let member: Member

  /// The node together with the services that forward its writes and run its timers and effects.
  let replica: ReplicaService<Machine>
  /// Whether this server runs its replica itself, or a host runs it as one of its groups.
  let role: ServerRole
  /// The options, port and monitors, which a host's server shares with the replicas of its groups.
  let shared: SharedResources
  let logger: NodeLogger
  let transfers: BackupTransfers
  /// Takes scheduled backups; `nil` without ``ServerOptions/backups``, and for the replica of a
  /// group.
  let backups: BackupScheduler?
  /// Is fulfilled when corruption is found for which the server must stop.
  let corruption = Promise<StorageError>()

  /// Opens the directory and the port of a server that forms a cluster with its peers, or joins theirs.
  ///
  /// All servers can run the same program with the same peers, and start in any order. If the directory
  /// has corruption that was not repaired, and the peers are a working majority within 15 seconds, it is
  /// moved aside as a ``Rebuilder`` does, and the server joins them again.
  ///
  /// - Parameters:
  ///   - machine: The state machine in its initial state.
  ///   - id: This server's node ID, which must never change. By default it is that of the
  ///     directory; for a new one, the position of the server's address in `peers`, from 1, or a
  ///     number that is derived from an unlisted address.
  ///   - address: The `host:port` for messages of other servers.
  ///   - directory: The directory of log and snapshots; created if it is missing.
  ///   - peers: The `host:port` of each initial server; see ``ServerOptions/peers``.
  ///   - configure: Changes further options.
  /// - Throws: `StorageError` if the directory cannot be used, `TCPTransportError` if an address is
  ///   not valid or the port cannot be opened, `ConfigurationError` if the configuration breaks a rule.
  @inlinable
  public convenience init(
    _ machine: Machine, id: NodeID? = nil, at address: String, in directory: String,
    peers: [String], configure: (inout ServerOptions) throws -> Void = { _ in }
  ) async throws {
    try await self.init(machine, ServerStart(id, address, directory, peers: peers, configure))
  }

  /// Opens the directory and the port of a server with peers, whose machine applies its commands
  /// without waiting.
  @inlinable
  public convenience init(
    _ machine: Machine, id: NodeID? = nil, at address: String, in directory: String,
    peers: [String], configure: (inout ServerOptions) throws -> Void = { _ in }
  ) async throws where Machine: SynchronousStateMachine {
    try await self.init(machine, ServerStart(id, address, directory, peers: peers, configure))
  }

  @inlinable
  package convenience init(_ machine: Machine, _ start: ServerStart) async throws {
    try await self.init(start.id, start.store.log, start.options, in: start.directory) {
      try RaftNode(
        id: start.id, machine: machine, logStore: start.store.log,
        snapshotStore: start.store.snapshots, transport: $0,
        configuration: start.options.configuration, clock: start.options.clock)
    }
  }

  @inlinable
  package convenience init(_ machine: Machine, _ start: ServerStart) async throws
  where Machine: SynchronousStateMachine {
    try await self.init(start.id, start.store.log, start.options, in: start.directory) {
      try RaftNode(
        id: start.id, machine: machine, logStore: start.store.log,
        snapshotStore: start.store.snapshots, transport: $0,
        configuration: start.options.configuration, clock: start.options.clock)
    }
  }

  /// Opens the port for a node with these stores; ``run()`` starts the node.
  ///
  /// The server closes the log store when it stops, and also if this initializer throws.
  ///
  /// - Throws: `TCPTransportError` if the port cannot be opened, `ConfigurationError` if the
  ///   configuration breaks a rule.
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, logStore: any LogStore, snapshotStore: any SnapshotStore,
    options: ServerOptions
  ) async throws {
    try await self.init(id, logStore, options) {
      try RaftNode(
        id: id, machine: machine, logStore: logStore, snapshotStore: snapshotStore, transport: $0,
        configuration: options.configuration, clock: options.clock)
    }
  }

  /// Opens the port for a node with these stores, whose machine applies its commands without waiting.
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, logStore: any LogStore, snapshotStore: any SnapshotStore,
    options: ServerOptions
  ) async throws where Machine: SynchronousStateMachine {
    try await self.init(id, logStore, options) {
      try RaftNode(
        id: id, machine: machine, logStore: logStore, snapshotStore: snapshotStore, transport: $0,
        configuration: options.configuration, clock: options.clock)
    }
  }

  /// Opens the port, and assembles a standalone server around the node that `makeNode` returns.
  ///
  /// The caller creates the node, so that the compiler can specialize it for the state machine in
  /// the caller's module.
  @usableFromInline
  init(
    _ id: NodeID, _ logStore: any LogStore, _ options: ServerOptions,
    in directory: DataDirectory? = nil,
    _ makeNode: (any Transport) throws -> RaftNode<Machine>
  ) async throws {
    let logger = options.logger.of(id)
    if options.raisesDescriptorLimit { raft_raise_descriptor_limit() }
    let lifecycle = Lifecycle(directory: directory)
    let formation: Formation<Machine>
    var opened: (any ServerTransport)?
    do {
      try options.checkClusterName()
      try options.checkSlowCallThreshold()
      let metadata = try options.memberMetadata()
      self.backups = try options.backups.map {
        try BackupScheduler($0, clock: options.clock, listingFile: ListingFile(beside: logStore))
      }
      let address = try options.announcedAddress()
      let peers = try options.peerAddresses()
      let transport = try options.openTransport(for: Machine.self, reportingTo: logger)
      opened = transport
      let wrapped = options.wrapTransport(
        options.relocation?.transport(over: transport) ?? transport)
      // Restore the transport's size limit, which a wrapper may not forward. A longer command could
      // never be sent, and would block the log.
      let node = try makeNode(
        WrappingTransport(wrapped, commandBytesMax: transport.commandBytesMax) { peer, _ in peer })
      let endpoint = ServerEndpoint(of: node) {
        try await lifecycle.respond(to: $0, allowsOperators: options.allowsOperators)
      }
      let listening = try await options.serve(endpoint, over: transport, logger)
      self.node = node
      self.shared = SharedResources(options, transport, endpoint, listening, logger: logger)
      let port = address.port == 0 ? try SocketAddress(parsing: listening).port : address.port
      self.member = Member(
        id: id, address: "\(address.withPort(port))",
        metadata: metadata, role: options.configuration.role)
      // Only a formation restores a backup, so a server without peers forms a cluster with itself.
      let isAlone = peers.isEmpty && options.restore != nil
      let identity = ServerIdentity(
        address: address.port == 0 ? nil : self.member.address,
        peers: isAlone ? [self.member.address.lowercased()] : peers, name: options.clusterName,
        relocation: options.relocation)
      formation = Formation(
        node, as: self.member, identity, caller: transport, logger: logger,
        hadData: options.isRebuilding, resolve: { await transport.resolve($0) })
    } catch {
      await logStore.close()
      await opened?.close()
      throw error
    }
    self.logger = logger
    self.role = .standalone(lifecycle)
    self.transfers = BackupTransfers(clock: options.clock)
    let caller = formation.memberCaller
    let forwarding = Forwarding(
      self.node, caller: caller, on: self.shared.transport.executor,
      keyLifetime: options.keyLifetime,
      keys: KeyService(
        self.node, caller: caller, keysMax: options.keyCountMax, retention: options.keyRetention,
        logger: logger),
      isStateInMemory: options.isStateInMemory, limits: self.shared.applicationLimits())
    self.replica = ReplicaService(
      forwarding, formation: formation, on: self.shared.transport.executor)
    self.node.setServerRecorder(lifecycle.measures)
    self.node.setMonitor(self.shared.monitor)
    if !self.isRegistry { self.measureCalls(in: nil) }
    if options.isRebuilding { self.shared.repairs.note("its directory", by: "by a rebuild") }
    self.allowRepairs(of: logStore)
    self.backups?.archiver?.attach(self.node)
  }

  /// Creates the replica of a group, which shares the port and the options of the host's own server.
  init(
    _ node: RaftNode<Machine>, beside host: RaftServer<GroupRegistry>, caller: any ServiceCaller,
    sharing: SharedForwarding? = nil, budgets: HostBudgets? = nil, logger: NodeLogger
  ) {
    self.node = node
    self.member = host.member
    self.shared = host.shared
    self.logger = logger
    self.role = .group
    self.backups = nil
    self.transfers = BackupTransfers(clock: node.clock)
    self.replica = ReplicaService(
      Forwarding(
        node, caller: caller, on: host.executor, keyLifetime: host.options.keyLifetime,
        keys: host.forwarding.keys, isStateInMemory: host.options.isStateInMemory,
        limits: host.shared.applicationLimits(within: budgets), shared: sharing),
      on: host.executor)
    node.setMonitor(host.shared.monitor)
    node.reportWarnings(to: logger)
    host.backups?.archiver?.attach(node)
  }

  /// The server's options; the accessor is inlined, so that reading one option does not copy them
  /// all.
  @inline(__always) var options: ServerOptions { self.shared.options }
  var transport: any ServerTransport { self.shared.transport }
  package var forwarding: Forwarding<Machine> { self.replica.forwarding }
  package var queryGate: CallGate { self.replica.queryGate }
  package var migrator: Migrator<Machine>? { self.replica.migrator }
  /// Forms or joins the cluster; `nil` for the replica of a group.
  var formation: Formation<Machine>? { self.replica.formation }

  /// The data directory, if the server opened it itself and can therefore rebuild it from its
  /// peers.
  var directory: DataDirectory? {
    if case .standalone(let lifecycle) = self.role { lifecycle.directory } else { nil }
  }

  /// The running host whose registry this server replicates; `nil` for any other server.
  ///
  /// Setting it also installs the host's handlers for operator calls.
  var host: (any GroupHost)? {
    get {
      guard case .standalone(let lifecycle) = self.role else { return nil }
      return lifecycle.host.withLock { $0 }
    }
    set {
      guard case .standalone(let lifecycle) = self.role else { return }
      var table = self.calls
      newValue?.registerOperatorCalls(in: &table)
      lifecycle.host.withLock { $0 = newValue }
      lifecycle.calls.withLock { [table] in if $0 != nil { $0 = table } }
    }
  }

  /// The `host:port` at which the server listens, with the host resolved.
  public var listeningAddress: String { self.shared.listeningAddress }

  /// The thread that serves the sockets and runs the node, until ``run()`` returns.
  ///
  /// A task that prefers this executor writes and reads without switching threads. It must not
  /// block or compute for long, since heartbeats wait meanwhile. Start such tasks in
  /// ``run(alongside:)``.
  ///
  /// The executor belongs to the transport. With TCP it is an `EventLoop`, on which `RaftHTTP` can
  /// open a port.
  public var executor: any TaskExecutor { self.transport.executor }
}
