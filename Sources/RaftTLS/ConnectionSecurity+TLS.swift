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
  /// An application's `HTTPServer` admits only clients with a certificate, unless its configuration
  /// has `clientCertificate = .optional`.
  ///
  /// A raft port looks for replaced files every second, other users at their next connection. The
  /// earlier files stay in use if the new certificate is missing, not valid now, from an authority
  /// that is not trusted, or somebody else's.
  ///
  /// - Parameters:
  ///   - directory: The directory of the certificates.
  ///   - mode: Which connections are encrypted.
  ///   - log: Called when certificates are replaced or rejected, and with the faults of those in
  ///     use. A `RaftServer` writes the same to its own log.
  /// - Throws: ``TLSError`` if the files are missing, do not fit together or need a passphrase.
  public static func tls(
    certificates directory: String, mode: Mode = .require,
    log: @escaping @Sendable (String) -> Void = { _ in }
  ) throws(TLSError) -> ConnectionSecurity {
    try .tls(certificates: directory, names: .raft, mode: mode, log: log)
  }

  /// TLS 1.3 with the certificates in a directory, which identify members by these names.
  ///
  /// With `.dns()`, ordinary certificates for the members' hosts are accepted, too.
  ///
  /// - Throws: ``TLSError`` if a host in `names` is not valid, or the files cannot be used.
  public static func tls(
    certificates directory: String, names: Names, mode: Mode = .require,
    log: @escaping @Sendable (String) -> Void = { _ in }
  ) throws(TLSError) -> ConnectionSecurity {
    guard !directory.isEmpty else { throw TLSError("the name of the directory is empty") }
    var hosts: [HostPattern]?
    if case .dns(let members) = names {
      hosts = try members.map { host throws(TLSError) in try HostPattern(host) }
    }
    return ConnectionSecurity(
      try CertificateDirectory(directory, hosts: hosts, log: log), mode: mode)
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
