import RaftSockets

extension ServerConnection {
  /// The first byte of a connection with TLS, which no request begins with.
  private static let handshakeMark: UInt8 = 22

  /// Whether these are the first bytes of an encrypted connection; its content is then delivered
  /// decrypted.
  ///
  /// Rejects plain text where encryption is required.
  func isHandshake(_ input: UnsafeRawBufferPointer) -> Bool {
    guard let security = self.core.configuration.security, !self.isSecurityKnown else {
      return false
    }
    self.isSecurityKnown = true
    if input.first == Self.handshakeMark {
      self.connection.secure(with: security.accept(), received: input)
      return true
    }
    guard security.mode == .require else { return false }
    self.core.configuration.reportInsecurity?(
      self.connection.peer, "it sent plain text, and this port accepts only TLS")
    var response = HTTPResponse.text(
      "this port accepts only encrypted connections: use TLS\n", .upgradeRequired)
    response.headers["Upgrade"] = "TLS/1.3, HTTP/1.1"
    self.core.statistics.refusals += 1
    _ = self.write(response, without: input.starts(with: "HEAD ".utf8), ending: .close)
    self.closeAfterResponse()
    return true
  }
}
