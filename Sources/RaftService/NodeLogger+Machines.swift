public import Raft

extension NodeLogger {
  /// The logger of the test cluster whose server the calling task works for.
  package static let ofTest = TaskLocal<NodeLogger?>(wrappedValue: nil)

  /// The default logger of a state machine: standard error, or the records of a `TestCluster`.
  ///
  /// A SQLite machine replaces it by the logger of its server.
  public static var forMachines: NodeLogger {
    var logger: NodeLogger = Self.ofTest.get() ?? .standardError()
    logger.isProvisional = true
    return logger
  }
}
