/// All rules for a node's stores.
///
/// The suites use the stores like a node does: one write after the other, only through the public
/// protocols. Each case gets new stores.
public enum StoreTestSuite {
  /// The cases for stores that can be opened again after closing.
  public static let cases: [StoreCase] = Self.rules + ClusterSuite.cases

  /// The cases that cut the power, let devices fail, or change stored data.
  public static let trials: [StoreCase] =
    PowerCutSuite.cases + FailureSuite.cases + DamageSuite.cases

  /// The cases that need neither faults nor real nodes.
  package static let rules: [StoreCase] =
    LogStoreSuite.cases + SnapshotStoreSuite.cases + ReopenedStoreSuite.cases
    + RecoverySuite.cases

  /// All cases for stores of this factory; the last ones run real nodes on them.
  public static func cases(for factory: some StoreFactory) -> [StoreCase] {
    (self.rules + self.trials + ClusterSuite.cases).filter { $0.suits(factory) }
  }
}
