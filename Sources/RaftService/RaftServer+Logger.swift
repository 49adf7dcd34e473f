#if SwiftLog
public import Logging
public import Raft
public import RaftFileStore
public import RaftSockets

extension NodeLogger {
  /// Passes all records to swift-log, with their fields as metadata under the prefix `raft.`.
  public init(_ logger: Logger) {
    self.init(level: .debug) { record in
      var metadata = Logger.Metadata()
      for (name, value) in record.fields { metadata["raft.\(name)"] = .string(value) }
      let level = Logger.Level(rawValue: record.level.rawValue) ?? .info
      logger.log(level: level, "\(record.message)", metadata: metadata)
    }
  }
}

extension RaftNode {
  /// Logs what happens on this node to swift-log; returns a task that ends with the last message.
  @discardableResult
  public func logEvents(to logger: Logger) -> Task<Void, Never> {
    self.logEvents(to: NodeLogger(logger))
  }
}

extension RaftServer {
  /// Opens the directory and the port for a server that logs to swift-log.
  ///
  /// The other parameters and the errors are those of the initializer without a logger.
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
