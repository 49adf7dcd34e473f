#if !RocksDB
public import Raft

// Without the trait the module has nothing else. These declarations make the compiler name the
// trait, instead of saying that it cannot find a symbol.

/// Needs the package trait `RocksDB`.
@available(
  *, unavailable,
  message: "add traits: [\"RocksDB\"] to the dependency on swift-raft in your Package.swift"
)
public struct RocksDBStore {
  /// Needs the package trait `RocksDB`.
  public static func open(directory: String, node: NodeID) async throws -> RocksDBStore {
    fatalError()
  }
}
#endif
