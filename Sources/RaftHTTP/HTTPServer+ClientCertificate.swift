import RaftSockets

extension HTTPServer {
  /// Whether the clients of a server must prove who they are.
  public enum ClientCertificate: Sendable {
    /// A client needs a certificate of a trusted authority that names no other cluster.
    ///
    /// Other requests, also plain ones in any mode, get 401 before the screen or the handler sees them.
    case required
    /// Every client is admitted; the screen or the handler checks tokens, or
    /// `request.identity?.isAuthenticated`.
    case optional
  }
}

extension HTTPServer.Configuration {
  /// These settings, with a screen that enforces ``clientCertificate``.
  var checkingCertificates: Self {
    let isRequired: Bool = self.clientCertificate.map { $0 == .required } ?? (self.security != nil)
    guard isRequired else { return self }
    var checking = self
    checking.screen = { [screen] request in
      guard request.identity?.isAuthenticated != true else { return screen?(request) ?? .accept }
      let reason = request.identity?.nonMemberReason ?? "this port needs a client certificate"
      // The challenge makes a client in the mode `allow` show its certificate.
      return .reject(.challenge(.unauthorized, reason))
    }
    return checking
  }
}
