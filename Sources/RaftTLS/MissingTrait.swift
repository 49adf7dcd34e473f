#if !TLS
public import RaftSockets

// Without the trait the module has nothing else. These declarations make the compiler name the
// trait, instead of saying that it cannot find a symbol.

/// Needs the package trait `TLS`.
@available(
  *, unavailable,
  message: "add traits: [\"TLS\"] to the dependency on swift-raft in your Package.swift"
)
public struct CertificateAuthority {
  /// Needs the package trait `TLS`.
  public init(in directory: String, for cluster: String) throws {}
}

extension ConnectionSecurity {
  /// Needs the package trait `TLS`.
  @available(
    *, unavailable,
    message: "add traits: [\"TLS\"] to the dependency on swift-raft in your Package.swift"
  )
  public static func tls(
    certificates directory: String, names: Names = .raft, mode: Mode = .require,
    log: @escaping @Sendable (String) -> Void = { _ in }
  ) throws -> ConnectionSecurity {
    fatalError()
  }
}
#endif
