public import Raft

extension NodeLogger {
  /// The logger of the test cluster whose server the calling task works for.
  package static let ofTest = TaskLocal<NodeLogger?>(wrappedValue: nil)

  /// The default logger of a state machine: standard error, or the records of a `TestCluster`.
  public static var forMachines: NodeLogger { Self.ofTest.get() ?? .standardError() }
}
