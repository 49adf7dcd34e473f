public import Raft
import RaftConcurrency
public import RaftFileStore
public import RaftSockets
public import RaftTCPTransport

/// One server of a cluster in one object: a node, its stores in a folder, its port, and their orderly
/// end.
///
/// ```swift
/// let server = try await RaftServer(id: 1, machine: Counter(), at: "10.0.0.1:7000", in: "data")
/// try await server.runUntilTerminated()
/// ```
///
/// Log and snapshots are those of `RaftFileStore`, and messages travel over `RaftTCPTransport`. To
/// replace one of these parts, make a `RaftNode` from parts of your choice. Commands must be 1 KiB
/// shorter than 64 MiB, whatever `Configuration.writeBytesMax` allows.
public final class RaftServer<Machine: StateMachine>: Sendable {
  /// The node, for writes, reads and changes of the membership.
  public let node: RaftNode<Machine>
  /// This server as a member of a cluster, with the address at which other servers reach it.
  public let member: Member

  private let port: RaftPort
  private let parts: ServerParts
  private let phase = Guarded(Phase.ready)

  private enum Phase {
    case ready, begun, closed
  }

  /// Opens the folder and the port; ``run()`` starts the node.
  ///
  /// A server that shall not run after all is released by ``shutdown()``.
  ///
  /// - Parameters:
  ///   - id: This server's number.
  ///   - machine: The state machine in its first state.
  ///   - address: The `host:port` for messages of other servers; port 0 lets the system choose.
  ///     Others must reach the server there, or at `advertised`.
  ///   - folder: The folder of log and snapshots; made if it is missing.
  ///   - advertised: The `host:port` at which others reach the server, if it is another one. It is
  ///     needed if `address` means all addresses of the machine, as `0.0.0.0` does.
  ///   - metadata: What clients and operators need to know of the server, such as an address for
  ///     clients.
  ///   - configuration: Timeouts, limits and policies.
  ///   - security: How connections to other servers are encrypted; `RaftTLS` makes it.
  ///   - log: Called with what an operator should know: the node's warnings, corruption in the log,
  ///     and connections that were rejected or ended early. It must not block.
  /// - Throws: `StorageError` if the folder cannot be used, `TCPTransportError` if the port cannot be
  ///   opened, `ConfigurationError` if the configuration breaks a rule. Each says what to do.
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in folder: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    log: (@Sendable (String) -> Void)? = nil
  ) async throws {
    let parts = try await ServerParts(
      id, for: Machine.self, in: folder, security, log, writeBytesMax: configuration.writeBytesMax)
    try await self.init(
      parts, at: address, advertising: advertised, metadata: metadata
    ) { () throws(ConfigurationError) in
      try RaftNode(
        id: id, machine: machine, logStore: parts.store.log, snapshotStore: parts.store.snapshots,
        transport: parts.transport, configuration: parts.completing(configuration))
    }
  }

  /// Opens the folder and the port, for a machine that applies its commands without waiting.
  ///
  /// - Parameters:
  ///   - id: This server's number.
  ///   - machine: The state machine in its first state.
  ///   - address: The `host:port` for messages of other servers; port 0 lets the system choose.
  ///     Others must reach the server there, or at `advertised`.
  ///   - folder: The folder of log and snapshots; made if it is missing.
  ///   - advertised: The `host:port` at which others reach the server, if it is another one. It is
  ///     needed if `address` means all addresses of the machine, as `0.0.0.0` does.
  ///   - metadata: What clients and operators need to know of the server, such as an address for
  ///     clients.
  ///   - configuration: Timeouts, limits and policies.
  ///   - security: How connections to other servers are encrypted; `RaftTLS` makes it.
  ///   - log: Called with what an operator should know: the node's warnings, corruption in the log,
  ///     and connections that were rejected or ended early. It must not block.
  /// - Throws: `StorageError` if the folder cannot be used, `TCPTransportError` if the port cannot be
  ///   opened, `ConfigurationError` if the configuration breaks a rule. Each says what to do.
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in folder: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    log: (@Sendable (String) -> Void)? = nil
  ) async throws where Machine: SynchronousStateMachine {
    let parts = try await ServerParts(
      id, for: Machine.self, in: folder, security, log, writeBytesMax: configuration.writeBytesMax)
    try await self.init(
      parts, at: address, advertising: advertised, metadata: metadata
    ) { () throws(ConfigurationError) in
      try RaftNode(
        id: id, machine: machine, logStore: parts.store.log, snapshotStore: parts.store.snapshots,
        transport: parts.transport, configuration: parts.completing(configuration))
    }
  }

  /// Makes the node from the parts, which are closed if anything fails.
  ///
  /// The node is made by the caller, whose module compiles it for its machine.
  @usableFromInline
  init(
    _ parts: ServerParts, at address: String, advertising advertised: String?,
    metadata: [String: String], _ makeNode: () throws(ConfigurationError) -> RaftNode<Machine>
  ) async throws {
    do {
      let announced = try AnnouncedAddress(advertised, listeningAt: address)
      let node = try makeNode()
      if let warn = parts.warn { node.reportWarnings(to: warn) }
      let port = try await parts.transport.open(address, for: node)
      self.node = node
      self.port = port
      self.parts = parts
      self.member = Member(
        id: node.id, address: announced.text(port: port.port), metadata: metadata,
        role: node.configuration.role)
    } catch {
      await parts.close()
      throw error
    }
  }

  /// Takes part in the cluster until the task is cancelled or ``shutdown()`` is called.
  ///
  /// A leader hands its leadership over first. When the method returns, the port and the folder are
  /// free. May be called once; after ``shutdown()`` it returns at once. With the package trait
  /// `ServiceLifecycle`, a graceful shutdown of the service group ends it as well.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func run() async throws(NodeFailure) {
    let isReady = self.phase.withLock { phase in
      guard phase == .ready else {
        precondition(phase == .closed, "a server can run only once: make a new one")
        return false
      }
      phase = .begun
      return true
    }
    guard isReady else { return }
    let result: Result<Void, NodeFailure>
    do throws(NodeFailure) {
      result = .success(
        try await heedingGracefulShutdown { () async throws(NodeFailure) in
          try await self.parts.transport.run(self.node)
        })
    } catch {
      result = .failure(error)
    }
    await self.port.close()
    await self.parts.transport.close()
    await self.node.finishLogs()
    try result.get()
  }

  /// Takes part in the cluster until the process is asked to end by SIGTERM, or by Ctrl-C (SIGINT).
  ///
  /// A second signal ends the process at once. The task can be cancelled, too.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func runUntilTerminated() async throws(NodeFailure) {
    let node = self.node
    let watch = Task {
      guard await TerminationSignal.next() != nil else { return }
      await node.shutdown()
    }
    defer { watch.cancel() }
    try await self.run()
  }

  /// Asks the node to stop, and waits until it takes no requests any more; ``run()`` then returns.
  ///
  /// Frees the folder and the port of a server that never ran.
  public func shutdown() async {
    let neverRan = self.phase.withLock { phase in
      defer { if phase == .ready { phase = .closed } }
      return phase == .ready
    }
    await self.node.shutdown()
    guard neverRan else { return }
    await self.port.close()
    await self.parts.close()
  }
}

/// The address at which the others reach a server.
private struct AnnouncedAddress {
  private let address: SocketAddress

  init(_ advertised: String?, listeningAt listening: String) throws(TCPTransportError) {
    do throws(SocketAddressError) {
      // The host as it was given: a name may have another address on this machine than elsewhere.
      self.address = try SocketAddress(parsing: advertised ?? listening)
    } catch {
      throw TCPTransportError(error)
    }
    guard !self.address.isUnspecified else {
      throw TCPTransportError(
        "\(self.address) means all addresses of this machine: pass the host:port at which others "
          + "reach this server as 'advertising'")
    }
  }

  /// The address as `host:port`, with this port if its own is 0.
  func text(port: UInt16) -> String {
    String(describing: self.address.port == 0 ? self.address.withPort(port) : self.address)
  }
}

/// The stores and the transport of a server.
@usableFromInline
struct ServerParts: Sendable {
  @usableFromInline let store: FileStore
  @usableFromInline let transport: TCPTransport
  let warn: (@Sendable (String) -> Void)?
  private let folder: String

  @usableFromInline
  init<Machine: StateMachine>(
    _ id: NodeID, for machine: Machine.Type, in folder: String, _ security: ConnectionSecurity?,
    _ log: (@Sendable (String) -> Void)?, damage: (@Sendable (String) -> Void)? = nil,
    writeBytesMax: Int
  ) async throws {
    let store = try await FileStore.open(directory: folder, node: id)
    if let damage = damage ?? log { store.log.reportDamage { damage(String(describing: $0)) } }
    var configuration = TCPTransport.Configuration()
    // Room for long commands in Base64, but for none whose frame a server with the default limit
    // would reject.
    if writeBytesMax > configuration.messageBytesMax / 2 {
      configuration.messageBytesMax = configuration.messageBytesMax / 3 * 4
    }
    configuration.security = security
    configuration.log = log
    do {
      self.transport = try TCPTransport(for: machine, configuration)
    } catch {
      await store.close()
      throw error
    }
    self.store = store
    self.warn = damage ?? log
    self.folder = folder
  }

  /// The configuration with the files that a server keeps in its directory.
  @usableFromInline
  func completing(_ configuration: Configuration) -> Configuration {
    var configuration = configuration
    configuration.applyMarker = configuration.applyMarker ?? "\(self.folder)/APPLYING"
    return configuration
  }

  func close() async {
    await self.store.close()
    await self.transport.close()
  }
}
