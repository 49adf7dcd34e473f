#if !SQLite
// Without the trait the module has nothing else. These declarations make the compiler name the
// trait, instead of saying that it cannot find a symbol.

/// Needs the package trait `SQLite`.
@available(
  *, unavailable,
  message: "add traits: [\"SQLite\"] to the dependency on swift-raft in your Package.swift"
)
public protocol SQLiteApplication {}

/// Needs the package trait `SQLite`.
@available(
  *, unavailable,
  message: "add traits: [\"SQLite\"] to the dependency on swift-raft in your Package.swift"
)
public struct SQLMachine {
  /// Needs the package trait `SQLite`.
  public init(in directory: String) {}
}
#endif
