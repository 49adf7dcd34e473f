#if TLS
import CRaftOpenSSL
import RaftPlatform

/// An authority for tests and for small clusters, with its key in a directory.
///
/// Whoever reads `ca.key` can make certificates for every member: keep it away from the servers.
public final class CertificateAuthority {
  /// For whom a certificate is.
  public enum Subject: Hashable, Sendable {
    /// A server of the cluster; `hosts` are the names and addresses that clients of others use.
    case member(UInt64, hosts: [String] = ["localhost", "127.0.0.1", "::1"])
    /// A client with this name, of at most 64 characters; it cannot be used by a server.
    case client(String)
  }

  /// The cluster that all certificates name.
  public let cluster: String
  private let directory: String
  /// All of `ca.crt`, which lists further authorities while one replaces another.
  private let trusted: [OpaquePointer]
  private let certificate: OpaquePointer
  private let key: OpaquePointer

  /// The most characters of a common name (RFC 5280).
  private static let nameLengthMax = 64

  /// Opens the authority in a directory, or makes a new one that is valid for ten years.
  ///
  /// - Parameters:
  ///   - directory: The directory of `ca.crt` and `ca.key`.
  ///   - cluster: The name of the cluster: letters, digits, `-`, `.` and `_`.
  /// - Throws: ``TLSError`` if the name has another character, or the files cannot be used.
  public init(in directory: String, for cluster: String) throws(TLSError) {
    let isName = cluster.utf8.allSatisfy { byte in
      switch byte {
      case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
        UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."),
        UInt8(ascii: "_"):
        true
      default: false
      }
    }
    guard isName, !cluster.isEmpty else {
      throw TLSError(
        "'\(cluster)' is not a valid cluster name: use letters, digits, '-', '.' and '_'")
    }
    guard mkdir(directory, 0o755) == 0 || errno == EEXIST else {
      throw TLSError(errnoAt: directory)
    }
    let paths = (certificate: "\(directory)/\(TLSContext.authorities)", key: "\(directory)/ca.key")
    if access(paths.key, F_OK) != 0 {
      guard access(paths.certificate, F_OK) != 0 else {
        throw TLSError("\(paths.certificate) is there, but its key \(paths.key) is not")
      }
      try Self.found(cluster, at: paths)
    }
    let key = try PEM.key(in: paths.key)
    var trusted: [OpaquePointer] = []
    do throws(TLSError) {
      trusted = try PEM.certificates(in: paths.certificate)
      self.certificate = try Self.certificate(of: key, among: trusted, at: paths)
    } catch {
      for certificate in trusted { X509_free(certificate) }
      EVP_PKEY_free(key)
      throw error
    }
    (self.cluster, self.directory, self.trusted, self.key) = (cluster, directory, trusted, key)
  }

  deinit {
    for certificate in self.trusted { X509_free(certificate) }
    EVP_PKEY_free(self.key)
  }

  /// The certificate of this key that is valid for longest.
  private static func certificate(
    of key: OpaquePointer, among trusted: [OpaquePointer],
    at paths: (certificate: String, key: String)
  ) throws(TLSError) -> OpaquePointer {
    let own = trusted.filter { X509_check_private_key($0, key) == 1 }
    ERR_clear_error()
    guard let newest = own.max(by: { Validity([$0]).end < Validity([$1]).end }) else {
      throw TLSError("no certificate in \(paths.certificate) belongs to the key \(paths.key)")
    }
    if let fault = Validity([newest]).fault {
      throw TLSError("the authority in \(paths.certificate) \(fault)")
    }
    return newest
  }

  private static func found(
    _ cluster: String, at paths: (certificate: String, key: String)
  ) throws(TLSError) {
    let key = try Self.makeKey()
    defer { EVP_PKEY_free(key) }
    let certificate = try Self.sign(
      "\(cluster.prefix(Self.nameLengthMax - 10)) authority", key, by: (nil, key), days: 3650,
      [
        (NID_basic_constraints, "critical,CA:TRUE,pathlen:0"),
        (NID_key_usage, "critical,keyCertSign,cRLSign"),
        (NID_subject_key_identifier, "hash"),
      ])
    defer { X509_free(certificate) }
    try PEM.write(paths.key, mode: 0o600) {
      PEM_write_bio_PrivateKey($0, key, nil, nil, 0, nil, nil)
    }
    try PEM.write(paths.certificate, mode: 0o644) { PEM_write_bio_X509($0, certificate) }
  }

  /// Makes a certificate with a new key, and puts both with the authority's `ca.crt` into a
  /// directory for `ConnectionSecurity`; replaces what is there.
  ///
  /// - Parameters:
  ///   - subject: For whom it is.
  ///   - days: How long it is valid.
  ///   - directory: The directory; made if it is missing.
  /// - Throws: ``TLSError`` if a name is not valid, or a file cannot be written.
  public func issue(
    for subject: Subject, validFor days: Int = 365, into directory: String
  ) throws(TLSError) {
    let name: String
    let alternatives: [String]
    var uses = "clientAuth"
    switch subject {
    case .member(let id, let hosts):
      name = "member \(id)"
      alternatives = try ["URI:raft://\(self.cluster)/\(id)"] + Self.alternatives(for: hosts)
      uses = "serverAuth,clientAuth"
    case .client(let client):
      name = client
      alternatives = ["URI:raft://\(self.cluster)"]
    }
    guard (1...Self.nameLengthMax).contains(name.unicodeScalars.count) else {
      throw TLSError("a client's name has 1 to \(Self.nameLengthMax) characters, unlike '\(name)'")
    }
    try self.issue(name, alternatives, uses: uses, days: days, into: directory)
  }

  /// Makes the certificate of a `RaftClient`, which has no other rights, as
  /// ``issue(for:validFor:into:)`` makes those of members and operators.
  ///
  /// - Throws: ``TLSError`` unless the name has 1 to 52 characters, or if a file cannot be written.
  public func issue(
    forApplication name: String, validFor days: Int = 365, into directory: String
  ) throws(TLSError) {
    // Release 0.3.0 knows operators by the common name alone if its own certificate has no URI.
    let prefix = CertificateNames.applicationPrefix
    let lengthMax = Self.nameLengthMax - prefix.count
    guard (1...lengthMax).contains(name.unicodeScalars.count) else {
      throw TLSError("an application's name has 1 to \(lengthMax) characters, unlike '\(name)'")
    }
    try self.issue(
      prefix + name, ["URI:raft://\(self.cluster)/\(CertificateNames.Raft.application)"],
      uses: "clientAuth", days: days, into: directory)
  }

  /// Makes one certificate for all members at these hosts, which then need the names `.dns()`.
  ///
  /// `*.raft.example` stands for each host directly in that domain. The certificate names no cluster, so
  /// use the authority for only one.
  ///
  /// - Throws: ``TLSError`` if there is no host or one is not valid, or if a file cannot be written.
  public func issue(
    forMembersAt hosts: [String], validFor days: Int = 365, into directory: String
  ) throws(TLSError) {
    guard !hosts.isEmpty else { throw TLSError("a shared certificate needs at least one host") }
    try self.issue(
      "members", Self.alternatives(for: hosts), uses: "serverAuth,clientAuth", days: days,
      into: directory)
  }

  private static func alternatives(for hosts: [String]) throws(TLSError) -> [String] {
    try hosts.map { host throws(TLSError) in
      let pattern = try HostPattern(host)
      return (pattern.isAddress ? "IP:" : "DNS:") + pattern.text
    }
  }

  private func issue(
    _ name: String, _ alternatives: [String], uses: String, days: Int, into directory: String
  ) throws(TLSError) {
    let key = try Self.makeKey()
    defer { EVP_PKEY_free(key) }
    let certificate = try Self.sign(
      name, key, by: (self.certificate, self.key), days: days,
      [
        (NID_basic_constraints, "critical,CA:FALSE"),
        (NID_key_usage, "critical,digitalSignature"),
        (NID_ext_key_usage, uses),
        (NID_subject_alt_name, alternatives.joined(separator: ",")),
        (NID_authority_key_identifier, "keyid"),
      ])
    defer { X509_free(certificate) }
    guard mkdir(directory, 0o755) == 0 || errno == EEXIST else {
      throw TLSError(errnoAt: directory)
    }
    try PEM.write("\(directory)/\(TLSContext.authorities)", mode: 0o644) { file in
      self.trusted.allSatisfy { PEM_write_bio_X509(file, $0) == 1 } ? 1 : 0
    }
    try PEM.write("\(directory)/\(TLSContext.key)", mode: 0o600) {
      PEM_write_bio_PrivateKey($0, key, nil, nil, 0, nil, nil)
    }
    try PEM.write("\(directory)/\(TLSContext.certificate)", mode: 0o644) {
      PEM_write_bio_X509($0, certificate)
    }
  }

  private static func makeKey() throws(TLSError) -> OpaquePointer {
    guard let key = raft_tls_make_key() else {
      throw TLSError("OpenSSL makes no key: \(OpenSSLFailure.take())")
    }
    return key
  }

  /// Makes a certificate; without an issuer it is signed by itself.
  private static func sign(
    _ name: String, _ key: OpaquePointer, by issuer: (OpaquePointer?, key: OpaquePointer),
    days: Int, _ extensions: [(Int32, String)]
  ) throws(TLSError) -> OpaquePointer {
    guard let certificate = X509_new() else { preconditionFailure("OpenSSL has no memory") }
    let authority = issuer.0 ?? certificate
    X509_set_version(certificate, 2)
    ASN1_INTEGER_set_uint64(
      X509_get_serialNumber(certificate), UInt64.random(in: 1...UInt64(Int64.max)))
    // Clocks of machines differ a little.
    X509_gmtime_adj(X509_getm_notBefore(certificate), min(-3600, days * 86400 - 3600))
    X509_gmtime_adj(X509_getm_notAfter(certificate), days * 86400)
    let subject = X509_get_subject_name(certificate)
    var isDone =
      X509_NAME_add_entry_by_NID(
        subject, NID_commonName, MBSTRING_UTF8, Array(name.utf8), Int32(name.utf8.count), -1, 0)
      == 1
    X509_set_issuer_name(certificate, X509_get_subject_name(authority))
    X509_set_pubkey(certificate, key)
    var context = X509V3_CTX()
    X509V3_set_ctx(&context, authority, certificate, nil, nil, 0)
    for (kind, text) in extensions {
      guard let item = X509V3_EXT_conf_nid(nil, &context, kind, text) else {
        isDone = false
        break
      }
      X509_add_ext(certificate, item, -1)
      X509_EXTENSION_free(item)
    }
    guard isDone, X509_sign(certificate, issuer.key, EVP_sha256()) > 0 else {
      X509_free(certificate)
      throw TLSError("OpenSSL makes no certificate for \(name): \(OpenSSLFailure.take())")
    }
    return certificate
  }
}
#endif
