#if TLS
import RaftCommandLine
import RaftFiles
import RaftHTTP
@testable import RaftHTTPTransport
import RaftService
import RaftServing
import RaftTCPTransport
import RaftTLS
import TestPace
import Testing

@Suite("Servers with peers under TLS", .realTime, .timeLimit(.minutes(5)))
struct OperatorRightsTests {
  private static let limit = Duration.generous

  /// Runs three servers; the third has an access list that makes only `carol` an operator.
  private static func withCluster(
    _ body: ([RaftServer<Sum>], Certificates, EventLoop) async throws -> Void
  ) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-tls-")
    defer { directory.remove() }
    let certificates = try Certificates(in: directory)
    let peers = try (0..<3).map { _ in "\(try ServerLocation(data: "").raft)" }
    let list = "\(directory.path)/access"
    try SystemFileSystem().replaceFile(
      at: list,
      with: Array(
        "operate certificate carol\nwrite certificate admin\noperate token rule\nread token look"
          .utf8))
    try await withThrowingTaskGroup(of: Void.self) { group in
      var servers: [RaftServer<Sum>] = []
      for id in 1...3 {
        var security = SecurityOptions()
        security.certificates = try certificates.issue(
          .member(UInt64(id), hosts: id == 1 ? ["127.0.0.1"] : []), as: "\(id)")
        security.access = id == 3 ? list : nil
        let server = try await RaftServer(
          Sum(), at: peers[id - 1], in: "\(directory.path)/\(id)", peers: peers
        ) {
          $0.transport.security = try security.open { _ in }.connections
          $0.allowsOperators = true
          $0.logger = NodeLogger { _ in }
        }
        servers.append(server)
        group.addTask { try await server.run() }
      }
      for server in servers { try await server.waitUntilReady(within: Self.limit) }
      try await EventLoop.with { try await body(servers, certificates, $0) }
      group.cancelAll()
      try await group.waitForAll()
    }
  }

  @Test("They form a cluster and forward writes, and an operator operates it")
  func cluster() async throws {
    try await Self.withCluster { servers, certificates, loop in
      for (index, server) in servers.enumerated() {
        #expect(try await server.write(1, within: Self.limit) == index + 1)
      }
      let http = HTTPClient(on: loop, try certificates.client("admin"))
      let address = servers[1].member.address
      let client = OperatorClient(of: address, timeout: Self.limit) {
        (name, body, limit) throws(TransportError) in
        try await ServiceRoute.call(name, body, at: address, member: nil, within: limit, over: http)
      }
      #expect(try await client.status().members.count == 3)
      #expect(try await client.transferLeadership(to: 3) == 3)
      #expect(try await client.backUp(to: "\(certificates.path)/backup").node == 2)
      #expect(try await client.removeMember(1))
    }
  }

  @Test("Only operators send operator calls, and they send nothing else")
  func rights() async throws {
    try await Self.withCluster { servers, certificates, loop in
      func status(
        _ security: ConnectionSecurity, _ path: String = "/service/admin/status", at id: Int = 1,
        bytes: Int = 0, token: String? = nil
      ) async throws -> HTTPStatus {
        var request = HTTPRequest(.post, path, body: [UInt8](repeating: 0, count: bytes))
        request.headers["Authorization"] = token.map { "Bearer \($0)" }
        return try await HTTPClient(on: loop, security).send(
          request, to: SocketAddress(parsing: servers[id - 1].member.address), within: Self.limit
        ).status
      }
      let (admin, carol) = try (certificates.client("admin"), certificates.client("carol"))
      #expect(try await [status(admin), status(carol)] == [.ok, .forbidden])
      #expect(try await [status(admin, at: 3), status(carol, at: 3)] == [.forbidden, .ok])
      #expect(try await status(certificates.member(7)) == .ok)
      #expect(try await status(admin, at: 3, token: "rule") == .ok)
      #expect(try await status(admin, at: 3, token: "look") == .unauthorized)
      #expect(try await status(carol, token: "rule") == .unauthorized)
      #expect(try await status(admin, "/service/write", at: 3, token: "rule") == .forbidden)
      for call in ["transfer", "remove", "backup", "host-backup", "replace-group"] {
        #expect(try await status(carol, "/service/admin/\(call)") == .forbidden)
      }
      let paths = ["write", "join", "hello", "manage"].map { "/service/\($0)" }
      for path in paths + RaftRoute.allCases.map(\.rawValue) {
        #expect(try await status(admin, path) == .forbidden, "\(path)")
      }
      #expect(try await status(admin, "/service/admin/../manage") == .notFound)
      #expect(try await status(admin, bytes: 1025) == .contentTooLarge)

      // The operator of another cluster with the same authority.
      let foreign = "\(certificates.path)/foreign"
      try CertificateAuthority(in: certificates.path, for: "billing")
        .issue(for: .client("admin"), into: foreign)
      let rejection = await #expect(throws: HTTPClientError.self) {
        try await status(.tls(certificates: foreign))
      }
      #expect("\(rejection as Any)".contains("not a member of billing"))
      // It is the server's check that counts.
      let curl = Curl(certificates: foreign, directory: foreign)
      let response = try await curl.send(
        HTTPRequest(.post, "/service/admin/status"),
        to: SocketAddress(parsing: servers[0].member.address), within: Self.limit)
      #expect(response.status == .forbidden)
    }
  }
}
#endif
