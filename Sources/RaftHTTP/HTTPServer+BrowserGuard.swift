import RaftPlatform
import RaftSockets

extension HTTPServer {
  /// Keeps web pages of other sites from using a port through their visitors' browsers.
  ///
  /// A cross-site request is rejected with 403, unless a user follows a link. A page can also let its own
  /// name resolve to the port (DNS rebinding), so a browser gets 421 over plain HTTP unless it uses an IP
  /// address, `localhost`, the machine's host name or one of ``names``. Other programs may use any name,
  /// unless they send a browser's header fields.
  public struct BrowserGuard: Sendable {
    /// The further host names under which browsers may reach the port, in lower case.
    public let names: Set<String>
    /// Whether every request is taken for a browser's.
    package var isForBrowsersOnly = false

    /// Creates a guard that also accepts these host names, which have no port.
    public init(names: [String] = []) {
      var buffer = [CChar](repeating: 0, count: 256)
      gethostname(&buffer, buffer.count - 1)
      let own = String(
        decoding: buffer.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
      self.names = Set((names + [own]).map { $0.lowercased() })
    }

    /// The response to a request that a foreign page may have made; `nil` for all others.
    package func rejection(of request: HTTPRequest) -> HTTPResponse? {
      let (origin, site) = (request.headers["origin"], request.headers["sec-fetch-site"])
      guard origin != nil || site != nil || self.isForBrowsersOnly || Self.isReadOfBrowser(request)
      else { return nil }
      let host = request.headers.values(named: "host").joined(separator: ", ").lowercased()
      // The browser's own verdict holds behind a proxy that changes the host.
      let isOwn =
        site.map { $0 == "same-origin" || $0 == "none" || Self.followsLink(request) }
        ?? origin.map { ["http://\(host)", "https://\(host)"].contains($0.lowercased()) } ?? true
      guard isOwn else {
        let page =
          origin.map { "the web page at \($0.prefix(200))" } ?? "a web page of another site"
        return .text("cross-site request: \(page) may not use this port\n", .forbidden)
      }
      // A rebound name has no certificate, and browsers send Sec-Fetch-Site only to HTTPS and loopback.
      let isSecure = site != nil && origin?.hasPrefix("http://") != true
      let isKnown = request.target.hasPrefix("/") && self.knows(host)
      guard request.identity == nil, !isSecure, !isKnown else { return nil }
      return .text(
        "possible DNS rebinding: a browser may not use this port under the name "
          + "'\(host.prefix(200))'; use an IP address, localhost or HTTPS, or a name that the "
          + "port has for browsers\n", .misdirectedRequest)
    }

    /// Whether a request without `Origin` and `Sec-Fetch-Site` has the marks of a browser.
    ///
    /// Browsers send `Origin` with all other methods.
    private static func isReadOfBrowser(_ request: HTTPRequest) -> Bool {
      // No page can set a `Sec-` field; Node's `fetch` sends this one.
      guard request.method == .get || request.method == .head,
        request.headers["sec-fetch-mode"] == nil
      else { return false }
      if let agent = request.headers["user-agent"], agent.hasPrefix("Mozilla/"),
        !agent.contains("PowerShell"), !agent.contains("(compatible;")
      {
        return true
      }
      // A page can replace its agent, but can neither remove the language nor choose the encodings.
      guard request.headers["accept-language"] != nil,
        let encodings = request.headers["accept-encoding"]
      else { return false }
      return encodings.hasPrefix("gzip, deflate") || encodings.hasPrefix("identity")
    }

    /// Whether the response is shown in a window of its own, which the other page cannot read.
    private static func followsLink(_ request: HTTPRequest) -> Bool {
      request.method == .get && request.headers["sec-fetch-mode"] == "navigate"
        && request.headers["sec-fetch-dest"] == "document"
    }

    /// Whether no stranger decides to what a host resolves; any port passes, since tunnels change it.
    private func knows(_ host: String) -> Bool {
      guard let address = (try? SocketAddress(parsing: host)) ?? (try? .init(parsing: "\(host):80"))
      else { return false }
      return address.isResolved || address.host == "localhost"
        || address.host.hasSuffix(".localhost")
        || self.names.contains(address.host)
    }
  }
}

extension HTTPServer.Configuration {
  /// These settings, with a screen that first asks ``browserGuard``.
  var checkingBrowsers: Self {
    guard let browserGuard else { return self }
    var checking = self
    checking.screen = { [screen] request in
      browserGuard.rejection(of: request).map { .reject($0) } ?? screen?(request) ?? .accept
    }
    return checking
  }
}
