#if TLS
import CRaftOpenSSL
import RaftPlatform

/// Files of certificates and keys.
enum PEM {
  /// The certificates in a file, at least one; the caller frees them.
  static func certificates(in path: String) throws(TLSError) -> [OpaquePointer] {
    let file = try Self.opened(path)
    defer { BIO_free(file) }
    var certificates: [OpaquePointer] = []
    while let next = PEM_read_bio_X509_AUX(file, nil, { _, _, _, _ in -1 }, nil) {
      certificates.append(next)
    }
    // At the end of the file, OpenSSL misses the start of a further certificate.
    let isComplete = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE
    let reason = OpenSSLFailure.take()
    guard isComplete, !certificates.isEmpty else {
      for certificate in certificates { X509_free(certificate) }
      throw TLSError("\(path): \(isComplete ? "it has no certificate in the PEM format" : reason)")
    }
    return certificates
  }

  /// The key in a file; the caller frees it.
  static func key(in path: String) throws(TLSError) -> OpaquePointer {
    let file = try Self.opened(path)
    defer { BIO_free(file) }
    // Without a function of ours, OpenSSL would wait for a passphrase from the terminal.
    let decline:
      @convention(c) (UnsafeMutablePointer<CChar>?, Int32, Int32, UnsafeMutableRawPointer?) -> Int32 =
        { _, _, _, isAsked in
          isAsked?.storeBytes(of: true, as: Bool.self)
          return -1
        }
    var isAsked = false
    if let key = PEM_read_bio_PrivateKey(file, nil, decline, &isAsked) { return key }
    ERR_clear_error()
    throw TLSError(
      isAsked
        ? "\(path) has a passphrase, which is not supported: remove it with 'openssl pkey'"
        : "\(path): it has no private key in the PEM format")
  }

  private static func opened(_ path: String) throws(TLSError) -> OpaquePointer {
    ERR_clear_error()
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else { throw TLSError(errnoAt: path) }
    return Self.file(descriptor)
  }

  private static func file(_ descriptor: Int32) -> OpaquePointer {
    guard let file = BIO_new_fd(descriptor, BIO_CLOSE) else {
      preconditionFailure("OpenSSL has no memory")
    }
    return file
  }

  /// Replaces a file at once, so that nobody reads half of it.
  static func write(
    _ path: String, mode: mode_t, _ write: (OpaquePointer) -> Int32
  ) throws(TLSError) {
    let part = "\(path).new"
    unlink(part)
    let descriptor = open(part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
    guard descriptor >= 0 else { throw TLSError(errnoAt: path) }
    let file = Self.file(descriptor)
    let isWritten = write(file) == 1
    BIO_free(file)
    guard isWritten, rename(part, path) == 0 else {
      throw TLSError("\(path) cannot be written")
    }
  }
}

extension TLSError {
  init(errnoAt path: String) {
    let reason = String(cString: strerror(errno))
    self.init("\(path): \(reason)")
  }
}
#endif
