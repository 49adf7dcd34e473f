import Raft

extension NodeLogger {
  /// Returns a logger that adds the field `group` to each line, or this logger if `group` is `nil`.
  func of(group: String?) -> NodeLogger {
    guard let group else { return self }
    var logger: NodeLogger = self
    logger.fields["group"] = group
    return logger
  }
}
