package import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
package import RaftService

/// A live, read-only page about a cluster, on a loopback port.
package struct Dashboard: Sendable {
  /// The page loads nothing from elsewhere, and its script cannot turn text into markup.
  private static let policy = """
    default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
    base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'
    """
  private static let files: [Substring: (type: String, content: [UInt8])] = [
    "/": ("text/html", PackageResources.dashboard_html),
    "/dashboard.css": ("text/css", PackageResources.dashboard_css),
    "/dashboard.js": ("text/javascript", PackageResources.dashboard_js),
    "/icon.svg": ("image/svg+xml", PackageResources.icon_svg),
  ]

  static var portSettings: HTTPServer.Configuration {
    var settings = HTTPServer.Configuration(limits: HTTPLimits(bodyBytes: 1024), connections: 128)
    settings.browserGuard?.isForBrowsersOnly = true
    return settings
  }

  /// The address for a browser.
  package let url: String
  private let watch: ClusterWatch

  /// Serves the page while the body runs.
  ///
  /// - Parameters:
  ///   - seeds: The raft addresses to begin with; the other members are learned from them.
  ///   - port: The port on 127.0.0.1; 0 for a free one.
  ///   - client: Makes the client of a server, with the operator's credentials.
  ///   - body: Gets the dashboard when its port is open.
  package static func serve<Value>(
    _ seeds: [String], port: UInt16, client: @escaping @Sendable (String) -> OperatorClient,
    while body: (Dashboard) async throws -> Value
  ) async throws(Failure) -> Value {
    let watch = ClusterWatch(seeds, clock: SystemClock(), client: client)
    return try await EventLoop.with { loop in
      let server: HTTPServer
      do {
        server = try await HTTPServer.bind(to: .loopback(port: port), on: loop, Self.portSettings) {
          Self.respond(to: $0, from: watch)
        }
      } catch {
        throw Failure(.unusable, "the dashboard cannot listen on port \(port): \(error)")
      }
      async let _ = watch.run()
      let result = await outcome {
        try await body(Dashboard(url: "http://\(server.address)/", watch: watch))
      }
      await server.shutdown(within: .seconds(1))
      return try result.get()
    }
  }

  /// Returns when a browser shows the page, or the task is cancelled.
  package func waitUntilShown() async { _ = await self.watch.shown.value() }

  static func respond(to request: HTTPRequest, from watch: ClusterWatch) -> HTTPResponse {
    var response = Self.content(for: request, from: watch)
    response.headers.append("Content-Security-Policy", Self.policy)
    response.headers.append("Cross-Origin-Resource-Policy", "same-origin")
    response.headers.append("X-Content-Type-Options", "nosniff")
    response.headers.append("Cache-Control", "no-store")
    return response
  }

  private static func content(for request: HTTPRequest, from watch: ClusterWatch) -> HTTPResponse {
    guard request.method == .get else {
      var response = HTTPResponse.text("the dashboard is read-only\n", .methodNotAllowed)
      response.headers.append("Allow", "GET, HEAD")
      return response
    }
    if request.path == "/state" {
      let offset = request.queryValue("offset").flatMap { Int($0) } ?? 0
      let state = watch.state(search: request.queryValue("search") ?? "", offset: offset)
      return HTTPResponse(headers: ["Content-Type": "application/json"], body: state.jsonBytes())
    }
    guard let file = Self.files[request.path] else { return .text("no such page\n", .notFound) }
    return HTTPResponse(
      headers: ["Content-Type": "\(file.type); charset=utf-8"], body: file.content)
  }
}
