#if SwiftLog
public import Logging
public import Raft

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
#endif
