/// Why a ``TestCluster`` fails a test.
public struct TestClusterError: Error, Hashable, CustomStringConvertible {
  /// What went wrong, with the servers that it concerns.
  public let description: String

  init(_ description: String) { self.description = description }
}
