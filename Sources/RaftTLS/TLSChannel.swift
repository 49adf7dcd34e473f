#if TLS
import CRaftOpenSSL
import RaftSockets

/// The TLS of one connection; confined to the thread of the connection.
final class TLSChannel: SecureChannel {
  /// The side of the connection, and whom a client wants to reach.
  enum Side {
    case server
    case client(of: SocketAddress, member: UInt64?)
  }

  private let session: OpaquePointer
  private let arriving: OpaquePointer
  private let leaving: OpaquePointer
  private let side: Side
  private let context: TLSContext
  private let rules: CertificateRules
  private(set) var peer: PeerIdentity?
  private(set) var isReady = false
  private var hasReceived = false
  private var hasOpened = false
  private var hasFailed = false
  /// Why the peer's certificate was rejected.
  private var rejectionReason: String?

  init(_ context: TLSContext, _ rules: CertificateRules, as side: Side) {
    guard let session = SSL_new(context.pointer), let arriving = BIO_new(BIO_s_mem()),
      let leaving = BIO_new(BIO_s_mem())
    else { preconditionFailure("OpenSSL has no memory") }
    self.session = session
    self.arriving = arriving
    self.leaving = leaving
    self.side = side
    self.context = context
    self.rules = rules
    // The session owns both buffers from now on.
    SSL_set_bio(session, arriving, leaving)
    SSL_set_ex_data(session, 0, Unmanaged.passUnretained(self).toOpaque())
    switch side {
    case .server:
      SSL_set_accept_state(session)
    case .client(let address, _):
      SSL_set_connect_state(session)
      if !address.isResolved { _ = raft_tls_name_server(session, HostPattern(address).text) }
    }
  }

  deinit {
    SSL_free(self.session)
  }

  var isServer: Bool { self.dialed == nil }

  private var dialed: SocketAddress? {
    if case .client(let address, _) = self.side { address } else { nil }
  }

  // MARK: Bytes

  func take(_ received: UnsafeRawBufferPointer) {
    guard !received.isEmpty else { return }
    // The server's first byte tells whether it speaks TLS at all: 21 and 22 begin its messages.
    if !self.hasReceived, !self.isServer, let first = received.first, first != 21, first != 22 {
      self.rejectionReason = "it responds in plain text: it does not use TLS"
    }
    self.hasReceived = true
    BIO_write(self.arriving, received.baseAddress, Int32(received.count))
  }

  func decrypt(into buffer: UnsafeMutableRawBufferPointer) -> Opening {
    if let objection = self.rejectionReason { return .failed(reason: objection) }
    // A call of OpenSSL that finds nothing costs as much as one that decrypts.
    if self.isReady, BIO_ctrl_pending(self.arriving) == 0, SSL_has_pending(self.session) == 0 {
      return .nothing
    }
    // The queue of errors belongs to the thread; an old one would be taken for this call's.
    ERR_clear_error()
    if !self.isReady {
      let result = SSL_do_handshake(self.session)
      guard result == 1 else { return self.opening(after: result) }
      self.isReady = true
      self.peer = self.rules.identity(
        of: SSL_get0_peer_certificate(self.session), in: self.context, dialed: self.dialed)
    }
    var count = 0
    let result = SSL_read_ex(self.session, buffer.baseAddress, buffer.count, &count)
    guard result == 1 else { return self.opening(after: result) }
    self.hasOpened = true
    return .bytes(count)
  }

  private func opening(after result: Int32) -> Opening {
    switch SSL_get_error(self.session, result) {
    case SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE: return .nothing
    case SSL_ERROR_ZERO_RETURN: return .end
    default:
      self.hasFailed = true
      // A client ends its handshake before the server has checked its certificate. A server that
      // rejects it reads nothing further, so the handshake did not complete after all.
      if !self.isServer, !self.hasOpened, Self.isCertificateRejected { self.isReady = false }
      return .failed(reason: self.failure())
    }
  }

  /// Whether the last failure is the peer's alert about the own certificate.
  private static var isCertificateRejected: Bool {
    [
      SSL_R_SSLV3_ALERT_BAD_CERTIFICATE, SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE,
      SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED, SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED,
      SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, SSL_R_TLSV1_ALERT_UNKNOWN_CA,
      SSL_R_TLSV1_ALERT_DECRYPT_ERROR, SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED,
    ].contains(ERR_GET_REASON(ERR_peek_last_error()))
  }

  private func failure() -> String {
    let reason = OpenSSLFailure.take()
    if let objection = self.rejectionReason { return objection }
    let verdict = SSL_get_verify_result(self.session)
    guard verdict == X509_V_OK else {
      return "its certificate is not valid: "
        + String(cString: X509_verify_cert_error_string(verdict))
    }
    return reason.contains("alert") ? "it rejects the connection: \(reason)" : reason
  }

  func encrypt(_ bytes: UnsafeRawBufferPointer) {
    guard !bytes.isEmpty, !self.hasFailed else { return }
    ERR_clear_error()
    var count = 0
    // The buffer in memory accepts everything; anything else is a failed session, whose reason the
    // next read reports.
    _ = SSL_write_ex(self.session, bytes.baseAddress, bytes.count, &count)
  }

  func sendCloseNotify() {
    guard self.isReady, !self.hasFailed else { return }
    ERR_clear_error()
    SSL_shutdown(self.session)
  }

  func takeOutgoing() -> [UInt8] {
    let count = BIO_ctrl_pending(self.leaving)
    guard count > 0 else { return [] }
    return [UInt8](unsafeUninitializedCapacity: count) { buffer, initialized in
      initialized = Int(max(0, BIO_read(self.leaving, buffer.baseAddress, Int32(count))))
    }
  }

  // MARK: The peer

  /// Called by OpenSSL within the handshake when the peer has sent a certificate.
  static func verify(_ store: OpaquePointer?) -> Int32 {
    guard X509_verify_cert(store) == 1 else { return 0 }
    let session = OpaquePointer(
      X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()))
    guard let channel = SSL_get_ex_data(session, 0) else { return 0 }
    let own = Unmanaged<TLSChannel>.fromOpaque(channel).takeUnretainedValue()
    guard let objection = own.rejectionReason(to: X509_STORE_CTX_get0_cert(store)) else { return 1 }
    own.rejectionReason = objection
    X509_STORE_CTX_set_error(store, X509_V_ERR_APPLICATION_VERIFICATION)
    return 0
  }

  /// Why a valid certificate is not that of the server that shall be reached.
  private func rejectionReason(to certificate: OpaquePointer?) -> String? {
    guard case .client(let address, let member) = self.side else { return nil }
    guard let certificate else { return "it has no certificate" }
    return self.rules.rejectionReason(
      to: certificate, in: self.context, at: address, member: member)
  }
}
#endif
