import RaftHTTP
import RaftSockets
import TestPace
import Testing

@Suite("Requests that a server rejects whole", LoopPerTest(), .realTime, .timeLimit(.minutes(5)))
struct RequestTextTests {
  /// Sends a request to a server that responds with its key and its tenant.
  private static func response(to request: [UInt8]) async throws -> String {
    let server: HTTPServer = try await LoopPerTest.loop.serve {
      .text("\($0.headers["key"] ?? "")/\($0.queryValue("tenant") ?? "")")
    }
    let connection = try await connect(to: server.address, on: LoopPerTest.loop)
    try await connection.write(request)
    return try await connection.readToEnd()
  }

  private static func request(for target: String, key: [UInt8]) -> [UInt8] {
    Array("GET \(target) HTTP/1.1\r\nHost: a\r\nConnection: close\r\nKey: ".utf8) + key
      + Array("\r\n\r\n".utf8)
  }

  @Test("Text in UTF-8 arrives unchanged")
  func valid() async throws {
    let request: [UInt8] = Self.request(for: "/%C3%BC?tenant=M%C3%B6+%", key: Array("Mü".utf8))
    #expect(try await Self.response(to: request).hasSuffix("Mü/Mö %"))
  }

  @Test(
    "Other bytes in a field or a target are rejected, since different names would become the same",
    arguments: [
      ("/", [0x4D, 0xFC]), ("/?tenant=M%F6", [0x4D]), ("/M%FC", [0x4D]), ("/?a=%C3&b=%BC", []),
    ]
      as [(String, [UInt8])])
  func invalid(target: String, key: [UInt8]) async throws {
    let response: String = try await Self.response(to: Self.request(for: target, key: key))
    #expect(response.hasPrefix("HTTP/1.1 400") && response.contains("is not UTF-8"))
  }
}
