import RaftHTTP
import RaftSockets
import TestPace
import Testing

@Suite("The token of an API", .realTime, .timeLimit(.minutes(5)), LoopPerTest())
struct TokenTests {
  /// A variable that no environment has.
  private static let unset: String = "SWIFT_RAFT_UNSET_TOKEN"

  /// The token for this value of the variable; the address is only parsed.
  private static func token(_ value: String?, at address: String = "0.0.0.0:80") throws
    -> HTTPServer.Token
  {
    try HTTPServer.Token(value, at: SocketAddress(parsing: address), variable: "API_TOKEN")
  }

  @Test(
    "On loopback, a token is needed only if one is set",
    arguments: ["127.0.0.1:80", "127.8.0.1:0", "[::1]:80", "localhost:80", "LocalHost:80"])
  func loopback(address: String) throws {
    let missing = try HTTPServer.Token(at: SocketAddress(parsing: address), variable: Self.unset)
    #expect(missing.admits(authorization: nil) && missing.admits(authorization: "Bearer any"))
    #expect(try !Self.token("secret", at: address).admits(authorization: nil))
  }

  @Test(
    "Beyond loopback, a missing token is an error that names the variable",
    arguments: ["0.0.0.0:80", "[::]:80", "192.0.2.1:80", "api.example:80", "localhost.example:80"])
  func missing(address: String) throws {
    let address = try SocketAddress(parsing: address)
    var configuration = HTTPServer.Configuration()
    let error = #expect(throws: HTTPServer.TokenError.self) {
      try configuration.requireToken(at: address, variable: Self.unset)
    }
    #expect(error?.description.contains("\(address) needs a token: set \(Self.unset)") == true)
  }

  @Test(
    "A token that no client could send is an error, which does not quote it",
    arguments: ["", " ", "hunter2\n", "hunter2 b", "hunter2ü"], ["127.0.0.1:80", "0.0.0.0:80"])
  func unusable(value: String, address: String) {
    let error = #expect(throws: HTTPServer.TokenError.self) { try Self.token(value, at: address) }
    #expect(error?.description.hasPrefix("API_TOKEN ") == true)
    #expect(error?.description.contains("hunter2") == false)
  }

  @Test(
    "Only the whole token is admitted",
    arguments: [
      ("Bearer abc", true), ("bearer  abc", true), (nil, false), ("", false), ("Bearer", false),
      ("Bearer ", false), ("Bearer ab", false), ("Bearer abcabc", false), ("Bearer Abc", false),
      ("Bearer abd", false), ("Basic abc", false), ("abc", false), ("Bearer abc\r\n", false),
    ] as [(String?, Bool)])
  func comparison(authorization: String?, isAdmitted: Bool) throws {
    #expect(try Self.token("abc").admits(authorization: authorization) == isAdmitted)
  }

  @Test("A server checks the token before the body and before its own screen")
  func server() async throws {
    var configuration = HTTPServer.Configuration()
    configuration.screen = { $0.path == "/closed" ? .reject(HTTPResponse(.forbidden)) : .accept }
    configuration.require(try Self.token("abc"))
    let server = try await LoopPerTest.loop.serve(configuration) { _ in .text("served") }
    func exchange(_ start: String, _ fields: String = "") async throws -> String {
      try await rawExchange(
        "\(start) HTTP/1.1\r\nHost: a\r\n\(fields)Connection: close\r\n\r\n",
        with: server.address, on: LoopPerTest.loop)
    }

    // The client waits for permission to send its body, and gets the rejection instead.
    let anonymous = try await exchange("POST /", "Content-Length: 9\r\nExpect: 100-continue\r\n")
    #expect(anonymous.hasPrefix("HTTP/1.1 401"))
    #expect(anonymous.contains("WWW-Authenticate: Bearer realm=\"raft\"\r\n"))
    let wrong = try await exchange("GET /closed", "Authorization: Bearer abd\r\n")
    #expect(wrong.hasPrefix("HTTP/1.1 401") && wrong.contains("invalid_token"))
    #expect(try await exchange("HEAD /").hasPrefix("HTTP/1.1 401"))
    let closed = try await exchange("GET /closed", "Authorization: Bearer abc\r\n")
    #expect(closed.hasPrefix("HTTP/1.1 403"))
    #expect(await server.statistics.requests == 0)

    let client = HTTPClient(on: LoopPerTest.loop)
    let request = HTTPRequest(.get, "/", headers: ["Authorization": "Bearer abc"])
    #expect(try await client.send(request, to: server.address).text == "served")
  }
}
