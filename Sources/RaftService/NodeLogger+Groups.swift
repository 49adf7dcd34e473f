import Raft

extension NodeLogger {
  /// This logger with the field `group`, if there is one.
  func of(group: String?) -> NodeLogger {
    guard let group else { return self }
    var logger: NodeLogger = self
    logger.fields["group"] = group
    return logger
  }
}
