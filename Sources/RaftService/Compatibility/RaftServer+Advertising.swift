public import Raft
public import RaftFileStore
public import RaftSockets

#if SwiftLog
public import Logging
#endif

// Initializers of earlier releases. They take no peers, so the program must bootstrap the cluster itself.
extension RaftServer {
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
  ///   - configuration: Timeouts, limits and policies. With the default election timeouts, those of
  ///     ``ServerOptions/configuration`` apply.
  ///   - security: How connections to other servers are encrypted; `RaftTLS` creates it.
  ///   - log: Called with warnings, errors and failed connections; it must not block. Without it,
  ///     warnings and errors go to standard error.
  /// - Throws: `StorageError` if the directory cannot be used, `TCPTransportError` if the port cannot
  ///   be opened, `ConfigurationError` if the configuration breaks a rule. Each says what to do.
  @available(
    *, deprecated,
    message: "use RaftServer(_:id:at:in:peers:configure:), which forms the cluster from its peers"
  )
  @_documentation(visibility: internal)
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in directory: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    log: (@Sendable (String) -> Void)? = nil
  ) async throws {
    let store = try await FileStore.open(directory, of: id, repairs: true)
    try await self.init(
      id: id, machine: machine, logStore: store.log, snapshotStore: store.snapshots,
      options: ServerOptions(
        address, directory, advertised, metadata, configuration, security, log: log))
  }

  /// Opens the directory and the port, for a machine that applies its commands without waiting.
  ///
  /// The parameters and the errors are the same as for other machines.
  @available(
    *, deprecated,
    message: "use RaftServer(_:id:at:in:peers:configure:), which forms the cluster from its peers"
  )
  @_documentation(visibility: internal)
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in directory: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    log: (@Sendable (String) -> Void)? = nil
  ) async throws where Machine: SynchronousStateMachine {
    let store = try await FileStore.open(directory, of: id, repairs: true)
    try await self.init(
      id: id, machine: machine, logStore: store.log, snapshotStore: store.snapshots,
      options: ServerOptions(
        address, directory, advertised, metadata, configuration, security, log: log))
  }
}

#if SwiftLog
extension RaftServer {
  /// Opens the directory and the port for a server that logs to swift-log.
  ///
  /// The other parameters and the errors are those of the initializer without a logger.
  @available(
    *, deprecated,
    message: "use RaftServer(_:id:at:in:peers:configure:), which forms the cluster from its peers"
  )
  @_documentation(visibility: internal)
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in directory: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    logger: Logger
  ) async throws {
    let store = try await FileStore.open(directory, of: id, repairs: true)
    try await self.init(
      id: id, machine: machine, logStore: store.log, snapshotStore: store.snapshots,
      options: ServerOptions(
        address, directory, advertised, metadata, configuration, security,
        logger: NodeLogger(logger)))
  }

  /// Opens the directory and the port for a server that logs to swift-log, and whose machine applies
  /// its commands without waiting.
  @available(
    *, deprecated,
    message: "use RaftServer(_:id:at:in:peers:configure:), which forms the cluster from its peers"
  )
  @_documentation(visibility: internal)
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in directory: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    logger: Logger
  ) async throws where Machine: SynchronousStateMachine {
    let store = try await FileStore.open(directory, of: id, repairs: true)
    try await self.init(
      id: id, machine: machine, logStore: store.log, snapshotStore: store.snapshots,
      options: ServerOptions(
        address, directory, advertised, metadata, configuration, security,
        logger: NodeLogger(logger)))
  }
}
#endif
