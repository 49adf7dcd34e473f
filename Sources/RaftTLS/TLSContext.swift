#if TLS
import CRaftOpenSSL
import RaftPlatform

/// Certificates that fit together, as OpenSSL keeps them.
final class TLSContext: @unchecked Sendable {
  static let authorities = "ca.crt"
  static let certificate = "tls.crt"
  static let key = "tls.key"
  static let files = [authorities, certificate, key]

  /// The own certificate.
  struct LocalCertificate {
    /// It belongs to the context.
    let certificate: OpaquePointer
    let names: CertificateNames
    let validity: Validity
    /// Why `ca.crt` does not trust it, whatever the date.
    let trustFailure: String?
  }

  /// Not changed after the initializer; OpenSSL counts its users by atomic operations.
  let pointer: OpaquePointer
  let directory: String
  /// `nil` for a client without a certificate.
  let own: LocalCertificate?

  init(_ directory: String) throws(TLSError) {
    // OpenSSL would clean up at the exit of the process, while other threads still use it.
    OPENSSL_init_crypto(UInt64(OPENSSL_INIT_NO_ATEXIT), nil)
    guard let pointer = SSL_CTX_new(TLS_method()) else {
      throw TLSError("OpenSSL makes no context: \(OpenSSLFailure.take())")
    }
    do throws(TLSError) {
      try Self.configure(pointer, trusting: "\(directory)/\(Self.authorities)")
      self.own = try Self.load(directory, into: pointer)
    } catch {
      SSL_CTX_free(pointer)
      throw error
    }
    (self.pointer, self.directory) = (pointer, directory)
  }

  deinit {
    SSL_CTX_free(self.pointer)
  }

  /// Whether `ca.crt` trusts the certificate of another context, whatever the date.
  func trusts(_ other: TLSContext) -> Bool {
    Self.verify(other.pointer, by: self.pointer, flags: X509_V_FLAG_NO_CHECK_TIME).reason == nil
  }

  private static func configure(_ pointer: OpaquePointer, trusting path: String) throws(TLSError) {
    guard raft_tls_set_version(pointer) == 1 else {
      throw TLSError("OpenSSL does not know TLS 1.3: \(OpenSSLFailure.take())")
    }
    // Connections are few and last long; a request ID would look like an unexpected response.
    SSL_CTX_set_num_tickets(pointer, 0)
    let trusted = try PEM.certificates(in: path)
    defer { for certificate in trusted { X509_free(certificate) } }
    guard trusted.allSatisfy({ X509_STORE_add_cert(SSL_CTX_get_cert_store(pointer), $0) == 1 })
    else { throw TLSError("\(path): \(OpenSSLFailure.take())") }
    raft_tls_trust_all_listed(pointer)
    SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER, nil)
    SSL_CTX_set_cert_verify_callback(pointer, { store, _ in TLSChannel.verify(store) }, nil)
  }

  private static func load(_ directory: String, into pointer: OpaquePointer) throws(TLSError)
    -> LocalCertificate?
  {
    let paths = (certificate: "\(directory)/\(Self.certificate)", key: "\(directory)/\(Self.key)")
    guard access(paths.certificate, F_OK) == 0 || access(paths.key, F_OK) == 0 else { return nil }
    let chain = try PEM.certificates(in: paths.certificate)
    defer { for certificate in chain { X509_free(certificate) } }
    let key = try PEM.key(in: paths.key)
    defer { EVP_PKEY_free(key) }
    guard X509_check_private_key(chain[0], key) == 1 else {
      ERR_clear_error()
      throw TLSError("\(paths.key) is not the key of \(paths.certificate)")
    }
    guard SSL_CTX_use_certificate(pointer, chain[0]) == 1,
      SSL_CTX_use_PrivateKey(pointer, key) == 1,
      chain.dropFirst().allSatisfy({ raft_tls_add_issuer(pointer, $0) == 1 })
    else { throw TLSError("\(paths.certificate): \(OpenSSLFailure.take())") }
    // First with the date, by which OpenSSL chooses between an authority and its renewal.
    var result = Self.verify(pointer, by: pointer, flags: 0)
    if result.reason != nil {
      result = Self.verify(pointer, by: pointer, flags: X509_V_FLAG_NO_CHECK_TIME)
    }
    return LocalCertificate(
      certificate: chain[0], names: CertificateNames(chain[0]), validity: result.validity,
      trustFailure: result.reason)
  }

  /// Verifies a context's certificate as a peer with the authorities of `trusting` would.
  private static func verify(
    _ context: OpaquePointer, by trusting: OpaquePointer, flags: Int32
  ) -> (reason: String?, validity: Validity) {
    guard let certificate = SSL_CTX_get0_certificate(context) else {
      return ("there is none", Validity([]))
    }
    guard let store = X509_STORE_CTX_new(),
      X509_STORE_CTX_init(
        store, SSL_CTX_get_cert_store(trusting), certificate, raft_tls_own_chain(context)) == 1
    else { preconditionFailure("OpenSSL has no memory") }
    defer { X509_STORE_CTX_free(store) }
    X509_STORE_CTX_set_flags(store, UInt(flags))
    guard X509_verify_cert(store) == 1 else {
      ERR_clear_error()
      let verdict = Int(X509_STORE_CTX_get_error(store))
      return (String(cString: X509_verify_cert_error_string(verdict)), Validity([certificate]))
    }
    let chain = X509_STORE_CTX_get0_chain(store)
    let links = (0..<OPENSSL_sk_num(chain)).compactMap {
      OpaquePointer(OPENSSL_sk_value(chain, $0))
    }
    return (nil, Validity(links))
  }
}

enum OpenSSLFailure {
  /// The reason of the last failure on this thread, which is then forgotten.
  static func take() -> String {
    let code = ERR_peek_last_error()
    ERR_clear_error()
    guard code != 0 else { return "unknown error" }
    guard let reason = ERR_reason_error_string(code) else { return "error \(code)" }
    return String(cString: reason)
  }
}
#endif
