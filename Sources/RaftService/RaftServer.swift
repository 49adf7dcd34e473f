public import Raft
import RaftConcurrency
public import RaftFileStore
import RaftPlatform
public import RaftSockets
import RaftTCPTransport

/// One server of a cluster in one object: a node, its stores, its port, its log and their shutdown.
///
/// ```swift
/// let server = try await RaftServer(id: 1, machine: Counter(), at: "10.0.0.1:7000", in: "data")
/// try await server.runUntilTerminated()
/// ```
///
/// Messages travel over `RaftTCPTransport`. A server that is created from a directory uses
/// `RaftFileStore`, and its commands must be 1 KiB shorter than 64 MiB. For other stores and limits,
/// pass the stores and ``ServerOptions``.
public final class RaftServer<Machine: StateMachine>: Sendable {
  /// The node, for writes, reads and changes of the membership.
  public let node: RaftNode<Machine>
  /// This server as a member of a cluster, with the address at which other servers reach it.
  public let member: Member

  private let port: RaftPort
  private let transport: TCPTransport
  private let options: ServerOptions
  private let corruption = Promise<StorageError>()
  private let phase = Guarded(Phase.ready)

  private enum Phase {
    case ready, begun, closed
  }

  /// Opens the directory and the port; ``run()`` starts the node.
  ///
  /// A server that is not run after all is released by ``shutdown()``.
  ///
  /// - Parameters:
  ///   - id: This server's node ID.
  ///   - machine: The state machine in its initial state.
  ///   - address: The `host:port` for messages of other servers; port 0 lets the system choose.
  ///   - directory: The directory of log and snapshots; created if it is missing.
  ///   - advertised: The `host:port` at which others reach the server, if it is another one. It is
  ///     needed if `address` means all addresses of the machine, as `0.0.0.0` does.
  ///   - metadata: What clients and operators need to know of the server, such as an address for
  ///     clients.
  ///   - configuration: Timeouts, limits and policies.
  ///   - security: How connections to other servers are encrypted; `RaftTLS` creates it.
  ///   - log: Called with warnings, errors and failed connections; it must not block. Without it,
  ///     warnings and errors go to standard error.
  /// - Throws: `StorageError` if the directory cannot be used, `TCPTransportError` if the port cannot
  ///   be opened, `ConfigurationError` if the configuration breaks a rule. Each says what to do.
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in directory: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    log: (@Sendable (String) -> Void)? = nil
  ) async throws {
    let store = try await FileStore.open(directory: directory, node: id)
    try await self.init(
      id: id, machine: machine, logStore: store.log, snapshotStore: store.snapshots,
      options: ServerOptions(
        address, directory, advertised, metadata, configuration, security, log: log))
  }

  /// Opens the directory and the port, for a machine that applies its commands without waiting.
  ///
  /// The parameters and the errors are the same as for other machines.
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in directory: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    log: (@Sendable (String) -> Void)? = nil
  ) async throws where Machine: SynchronousStateMachine {
    let store = try await FileStore.open(directory: directory, node: id)
    try await self.init(
      id: id, machine: machine, logStore: store.log, snapshotStore: store.snapshots,
      options: ServerOptions(
        address, directory, advertised, metadata, configuration, security, log: log))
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
        configuration: options.configuration)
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
        configuration: options.configuration)
    }
  }

  /// The node is created by the caller, whose module compiles it for its machine.
  @usableFromInline
  init(
    _ id: NodeID, _ logStore: any LogStore, _ options: ServerOptions,
    _ makeNode: (any Transport) throws -> RaftNode<Machine>
  ) async throws {
    let logger = options.logger.of(id)
    var settings = options.transport
    if settings.log == nil {
      settings.log = { logger.log(.info, "connection failed", ["reason": $0]) }
    }
    if options.raisesDescriptorLimit { raft_raise_descriptor_limit() }
    var opened: TCPTransport?
    do {
      let address = try options.announcedAddress()
      let transport = try TCPTransport(for: Machine.self, settings)
      opened = transport
      let wrapped = options.wrapTransport(
        options.relocation?.transport(over: transport) ?? transport)
      // A wrapper may not pass the limit on, and a longer command would block the log.
      let node = try makeNode(
        WrappingTransport(wrapped, commandBytesMax: transport.commandBytesMax) { peer, _ in peer })
      let port = try await transport.open(options.address, for: node)
      (self.node, self.port, self.transport, self.options) = (node, port, transport, options)
      self.member = Member(
        id: id, address: "\(address.port == 0 ? address.withPort(port.port) : address)",
        metadata: options.metadata, role: options.configuration.role)
    } catch {
      await logStore.close()
      await opened?.close()
      throw error
    }
    (logStore as? FileLogStore)?.reportDamage { [corruption] error in
      logger.log(.error, "corruption found", ["reason": error])
      if options.stopsOnCorruption { corruption.keep(error) }
    }
  }

  /// The `host:port` at which the server listens, with the host resolved.
  public var listeningAddress: String { self.port.address }

  /// The thread that serves the sockets and runs the node, until ``run()`` returns.
  ///
  /// A task that prefers this executor writes and reads without a change of threads. It must not
  /// block or compute for long, since heartbeats wait meanwhile. Start such tasks in
  /// ``run(alongside:)``. The executor is an `EventLoop`, on which `RaftHTTP` can open a port.
  public var executor: any TaskExecutor { self.transport.executor }

  /// Takes part in the cluster until the task is cancelled or ``shutdown()`` is called.
  ///
  /// A leader transfers its leadership first. When the method returns, the port and the stores are
  /// closed. May be called once; after ``shutdown()`` it returns at once. With the package trait
  /// `ServiceLifecycle`, a graceful shutdown of the service group ends it as well.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func run() async throws(NodeFailure) {
    try await self.run(alongside: { _ = await Promise<Void>().value() })
  }

  /// Runs the server as ``run()`` does, together with the application's own work.
  ///
  /// The server stops when the work returns, and the work is cancelled when the node has stopped.
  /// The ``executor`` runs until the work has returned.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func run(alongside work: @escaping @Sendable () async -> Void) async throws(NodeFailure) {
    let isReady = self.phase.withLock { phase in
      precondition(phase != .begun, "a server can run only once: create a new one")
      defer { if phase == .ready { phase = .begun } }
      return phase == .ready
    }
    guard isReady else { return }
    self.node.logEvents(to: self.options.logger)
    let fatal = Promise<StorageError>()
    let failure = await withTaskGroup(of: Void.self) { group -> NodeFailure? in
      group.addTask {
        await work()
        await self.node.shutdown()
      }
      group.addTask {
        guard let error = await self.corruption.value(), await self.becomesDispensable() else {
          return
        }
        fatal.keep(error)
        await self.node.shutdown()
      }
      group.addTask { await self.settleRelocation() }
      defer { group.cancelAll() }
      do throws(NodeFailure) {
        try await heedingGracefulShutdown { () async throws(NodeFailure) in
          try await self.transport.run(self.node)
        }
        return nil
      } catch {
        return error
      }
    }
    await self.close()
    if let failure = fatal.current.map(NodeFailure.storage) ?? failure { throw failure }
  }

  /// Takes part in the cluster until the process is asked to end by SIGTERM, or by Ctrl-C (SIGINT).
  ///
  /// A second signal ends the process at once. The task can be cancelled, too.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func runUntilTerminated() async throws(NodeFailure) {
    try await self.runUntilTerminated(alongside: { _ = await Promise<Void>().value() })
  }

  /// Runs the server as ``run(alongside:)`` does; SIGTERM or SIGINT cancels the work, and the server
  /// stops when that has returned.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func runUntilTerminated(alongside work: @escaping @Sendable () async -> Void)
    async throws(NodeFailure)
  {
    try await self.run {
      await withTaskGroup(of: Void.self) { group in
        group.addTask { await work() }
        group.addTask { _ = await TerminationSignal.next() }
        await group.next()
        group.cancelAll()
      }
    }
  }

  /// Asks the node to stop, and waits until it takes no requests any more; ``run()`` then returns.
  ///
  /// Closes the stores and the port of a server that never ran.
  public func shutdown() async {
    let neverRan = self.phase.withLock { phase in
      defer { if phase == .ready { phase = .closed } }
      return phase == .ready
    }
    await self.node.shutdown()
    if neverRan { await self.close() }
  }

  /// Waits until the other voters are a quorum; without one, the server could never be rebuilt.
  private func becomesDispensable() async -> Bool {
    await self.node.watch(\.effectiveMembership).contains { [id = self.node.id] logged in
      logged.membership?.isQuorum { $0 != id } == true
    }
  }

  private func settleRelocation() async {
    guard let relocation = self.options.relocation,
      (try? await relocation.settle(in: self.node)) != nil, self.node.metrics.failure == nil
    else { return }
    self.options.onRelocated()
    self.options.logger.of(self.node.id)
      .log(.notice, "membership has the new addresses", ["servers": relocation.moves.count])
  }

  private func close() async {
    await self.port.close()
    await self.transport.close()
    await self.node.finishLogs()
  }
}
