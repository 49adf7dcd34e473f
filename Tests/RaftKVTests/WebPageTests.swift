import Raft
import RaftHTTP
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("A web page cannot use the ports of a server", .realTime, .timeLimit(.minutes(5)))
struct WebPageTests {
  private static let write = #"{"Set":{"key":"a","value":"from a page"}}"#

  @Test("Both ports reject cross-site requests and rebound names, and serve programs by any name")
  func ports() async throws {
    try await ServerUnderTest.with([1]) { servers in
      let server = servers[0]
      let raft = try SocketAddress(parsing: server.announcement.member.address)
      let browser = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
      let cases: [(HTTPRequest, SocketAddress)] = [
        (.init(.post, "/write", body: Array(Self.write.utf8)), server.api),
        (.init(.get, "/metrics"), server.api), (.init(.get, "/livez"), server.api),
        (.init(.post, "/service/keys"), raft),
      ]
      for (request, address) in cases {
        func status(_ headers: HTTPHeaders) async throws -> Int {
          var request = request
          request.headers = headers
          return try await server.http.send(request, to: address, within: .generous)
            .status.code
        }
        #expect(try await status(["Origin": "http://page.example"]) == 403)
        var rebound: HTTPHeaders = ["Host": "page.example", "User-Agent": browser]
        if request.method == .post { rebound["Origin"] = "http://page.example" }
        #expect(try await status(rebound) == 421)
        #expect(try await status(["Host": "any.example", "User-Agent": "curl/8"]) == 200)
      }
    }
  }

  @Test("A browser may use the names that the server is given")
  func names() async throws {
    try await ServerUnderTest.with([1]) {
      $0.security.browserNames = ["kv.example"]
    } _: { servers in
      let headers: HTTPHeaders = ["Host": "KV.example:80", "User-Agent": "Mozilla/5.0"]
      let response = try await servers[0].ask("/metrics", headers: headers)
      #expect(response.status == .ok)
    }
  }
}
