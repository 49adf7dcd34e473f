#if TLS
public import RaftSockets

extension ConnectionSecurity {
  /// TLS 1.3 with the certificates in a directory, in the files that Kubernetes and cert-manager
  /// write, too.
  ///
  /// | file | content |
  /// |---|---|
  /// | `ca.crt` | the authorities that are trusted |
  /// | `tls.crt` | the own certificate, followed by those between it and the authority |
  /// | `tls.key` | its key |
  ///
  /// The certificate of a server names its cluster and its node ID as a URI: `raft://orders/3`.
  /// Servers accept each other only if both names are right. A client needs no certificate where
  /// tokens are used; one with the URI `raft://orders` accepts the members of that cluster under
  /// any address, and one without it the host that its address names.
  ///
  /// Replaced files are read at the next connection. If they do not fit together, the earlier ones
  /// stay in use until they do.
  ///
  /// - Parameters:
  ///   - folder: The directory of the certificates.
  ///   - mode: Which connections are encrypted.
  ///   - log: Called when replaced certificates are in use, or cannot be used.
  /// - Throws: ``TLSError`` if the files are missing or do not fit together.
  public static func tls(
    certificates folder: String, mode: Mode = .require,
    log: @escaping @Sendable (String) -> Void = { _ in }
  ) throws(TLSError) -> ConnectionSecurity {
    ConnectionSecurity(try CertificateFolder(folder, log: log), mode: mode)
  }
}

/// Why certificates cannot be used.
public struct TLSError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The cause, and the file that has it.
  public let description: String

  init(_ description: String) {
    self.description = description
  }
}
#endif
