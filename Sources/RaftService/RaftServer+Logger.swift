#if SwiftLog
public import Logging
public import Raft
public import RaftFileStore
public import RaftSockets

extension RaftServer {
  /// Opens the folder and the port, and logs what an operator should know; ``run()`` starts the node.
  ///
  /// These are the events of the node, which `RaftNode.logEvents(to:)` logs, damage that was found in
  /// the log (`error`), and connections that were refused or ended early (`info`).
  ///
  /// - Parameters:
  ///   - id: This server's number.
  ///   - machine: The state machine in its first state.
  ///   - address: The `host:port` for messages of other servers; port 0 lets the system choose.
  ///   - folder: The folder of log and snapshots; made if it is missing.
  ///   - advertised: The `host:port` at which others reach the server, if it is another one.
  ///   - metadata: What clients and operators need to know of the server.
  ///   - configuration: Timeouts, limits and policies.
  ///   - security: How connections to other servers are encrypted; `RaftTLS` makes it.
  ///   - logger: Where the messages go.
  /// - Throws: What the initializer without a logger throws.
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in folder: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    logger: Logger
  ) async throws {
    let parts = try await ServerParts(
      id, for: Machine.self, in: folder, security, logger,
      writeBytesMax: configuration.writeBytesMax)
    try await self.init(
      parts, at: address, advertising: advertised, metadata: metadata
    ) { () throws(ConfigurationError) in
      try RaftNode(
        id: id, machine: machine, logStore: parts.store.log, snapshotStore: parts.store.snapshots,
        transport: parts.transport, configuration: parts.completing(configuration))
    }
    self.node.logEvents(to: logger)
  }

  /// Opens the folder and the port, and logs what an operator should know, for a machine that applies
  /// its commands without waiting.
  ///
  /// - Parameters:
  ///   - id: This server's number.
  ///   - machine: The state machine in its first state.
  ///   - address: The `host:port` for messages of other servers; port 0 lets the system choose.
  ///   - folder: The folder of log and snapshots; made if it is missing.
  ///   - advertised: The `host:port` at which others reach the server, if it is another one.
  ///   - metadata: What clients and operators need to know of the server.
  ///   - configuration: Timeouts, limits and policies.
  ///   - security: How connections to other servers are encrypted; `RaftTLS` makes it.
  ///   - logger: Where the messages go.
  /// - Throws: What the initializer without a logger throws.
  @inlinable
  public convenience init(
    id: NodeID, machine: Machine, at address: String, in folder: String,
    advertising advertised: String? = nil, metadata: [String: String] = [:],
    configuration: Configuration = Configuration(), security: ConnectionSecurity? = nil,
    logger: Logger
  ) async throws where Machine: SynchronousStateMachine {
    let parts = try await ServerParts(
      id, for: Machine.self, in: folder, security, logger,
      writeBytesMax: configuration.writeBytesMax)
    try await self.init(
      parts, at: address, advertising: advertised, metadata: metadata
    ) { () throws(ConfigurationError) in
      try RaftNode(
        id: id, machine: machine, logStore: parts.store.log, snapshotStore: parts.store.snapshots,
        transport: parts.transport, configuration: parts.completing(configuration))
    }
    self.node.logEvents(to: logger)
  }
}

extension ServerParts {
  @usableFromInline
  init<Machine: StateMachine>(
    _ id: NodeID, for machine: Machine.Type, in folder: String, _ security: ConnectionSecurity?,
    _ logger: Logger, writeBytesMax: Int
  ) async throws {
    let facts: Logger.Metadata = ["raft.node": "\(id)"]
    try await self.init(
      id, for: machine, in: folder, security, { logger.info("\($0)", metadata: facts) },
      damage: { logger.error("\($0)", metadata: facts) }, writeBytesMax: writeBytesMax)
  }
}
#endif
