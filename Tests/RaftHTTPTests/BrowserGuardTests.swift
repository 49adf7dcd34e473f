import RaftHTTP
import RaftSockets
import TestPace
import Testing

@Suite("The guard against web pages", .realTime, .timeLimit(.minutes(5)), LoopPerTest())
struct BrowserGuardTests {
  private static let firefox =
    "User-Agent: Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/140.0"
  private static let disguised = "User-Agent: curl/8|Accept-Language: *"

  /// The method, the host and the further fields of a request.
  typealias Head = (method: String, host: String, fields: String)

  private static let crossSite: [Head] = [
    ("POST", "127.0.0.1:80", "Origin: http://page.example"),
    ("POST", "127.0.0.1:80", "Origin: null"),
    ("OPTIONS", "[::1]:80", "Origin: http://page.example"),
    ("POST", "localhost:8000", "Origin: http://localhost:3000|Sec-Fetch-Site: same-site"),
    ("POST", "own.example:8000", "Origin: http://own.example:3000"),
    ("GET", "localhost", "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: no-cors"),
    (
      "GET", "localhost",
      "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: iframe"
    ),
    (
      "POST", "localhost",
      "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: document"
    ),
  ]

  private static let rebound: [Head] = [
    ("POST", "page.example:80", "Origin: http://page.example:80"),
    ("POST", "page.example:80", "Origin: https://page.example:80"),
    ("GET", "page.example", Self.firefox), ("GET", "127.0.0.1.page.example", Self.firefox),
    ("GET", "localhost.page.example", Self.firefox), ("GET", "x.own.example", Self.firefox),
    ("GET", "page.example", "\(Self.disguised)|Accept-Encoding: gzip, deflate"),
    ("GET", "page.example", "\(Self.disguised)|Range: bytes=0-|Accept-Encoding: identity"),
  ]

  private static let permitted: [Head] = [
    // Programs: curl, Go, Python, Node, Deno and PowerShell.
    ("POST", "any.example", "User-Agent: curl/8"),
    ("GET", "any.example", "Accept-Encoding: gzip|Referer: http://other.example/"),
    ("GET", "any.example", "Accept-Encoding: gzip, deflate"),
    (
      "GET", "any.example", "Accept-Language: *|Sec-Fetch-Mode: cors|Accept-Encoding: gzip, deflate"
    ),
    ("GET", "any.example", "Accept-Language: *|Accept-Encoding: gzip, br"),
    ("GET", "any.example", "User-Agent: Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4"),
    // The port's own pages.
    ("GET", "10.0.0.1:80", Self.firefox), ("GET", "[fe80::1]", Self.firefox),
    ("GET", "a.localhost:1", Self.firefox), ("GET", "OWN.example:1", Self.firefox),
    ("POST", "own.example:1", "Origin: http://own.example:1"),
    (
      "GET", "localhost",
      "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: document"
    ),
    // The same behind a proxy with HTTPS.
    ("GET", "proxy.example", "\(Self.firefox)|Sec-Fetch-Site: none"),
    ("POST", "upstream", "Origin: https://proxy.example|Sec-Fetch-Site: same-origin"),
  ]

  @Test(
    "Foreign pages are rejected with the cause, but only with a guard", arguments: [true, false])
  func requests(isGuarded: Bool) async throws {
    var configuration = HTTPServer.Configuration()
    #expect(configuration.browserGuard != nil)
    configuration.browserGuard = isGuarded ? HTTPServer.BrowserGuard(names: ["Own.example"]) : nil
    let server = try await LoopPerTest.loop.serve(configuration) { _ in .text("served") }
    let kinds = [
      (Self.crossSite, 403, "cross-site request"), (Self.rebound, 421, "DNS rebinding"),
      (Self.permitted, 200, "served"),
    ]
    for (heads, status, text) in kinds {
      for head in heads {
        let connection = try await connect(to: server.address, on: LoopPerTest.loop)
        let fields = head.fields.split(separator: "|").joined(separator: "\r\n")
        try await connection.write(
          "\(head.method) / HTTP/1.1\r\nHost: \(head.host)\r\n\(fields)\r\nConnection: close\r\n\r\n"
        )
        let response = try await connection.readToEnd()
        #expect(response.hasPrefix("HTTP/1.1 \(isGuarded ? status : 200)"), "\(head)")
        #expect(response.contains(isGuarded ? text : "served"), "\(head)")
      }
    }
    let served = isGuarded ? Self.permitted.count : kinds.map(\.0.count).reduce(0, +)
    #expect(await server.statistics.requests == served)
  }
}
