#if TLS
import RaftCommandLine
import RaftHTTP
@testable import RaftHTTPTransport
import RaftService
import RaftServing
import RaftTCPTransport
import RaftTLS
import TestPace
import Testing

@Suite("The certificates of applications", .realTime, .timeLimit(.minutes(5)))
struct ApplicationRightsTests {
  private static let limit = Duration.generous

  private static func application(of cluster: String, in path: String) throws -> ConnectionSecurity
  {
    let directory = "\(path)/application-\(cluster)"
    try CertificateAuthority(in: path, for: cluster).issue(forApplication: "admin", into: directory)
    return try .tls(certificates: directory)
  }

  @Test("They admit a client and nothing else, and no other certificate of a client does")
  func rights() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-tls-")
    defer { directory.remove() }
    let certificates = try Certificates(in: directory)
    let peers = ["\(try ServerLocation(data: "").raft)"]
    let server = try await RaftServer(Sum(), at: peers[0], in: "\(directory.path)/1", peers: peers)
    {
      $0.transport.security = try certificates.member(1)
      $0.transport.security?.isOperator = { _ in true }
      ($0.allowsClients, $0.allowsOperators, $0.logger) = (true, true, NodeLogger { _ in })
    }
    let own = try Self.application(of: "orders", in: certificates.path)
    let others: [(ConnectionSecurity?, String)] = try [
      (certificates.client("admin"), "needs the certificate of an application"),
      (Self.application(of: "billing", in: certificates.path), "not a member of billing"),
      (nil, "does not accept this client"),
    ]
    try await server.run {
      try await server.waitUntilReady(within: Self.limit)
      #expect(try await RaftClient<Sum>(peers, security: own).write(2, within: Self.limit) == 2)
      for (security, reason) in others {
        let error = await #expect(throws: ClusterError.self) {
          try await RaftClient<Sum>(peers, security: security).write(1, within: Self.limit)
        }
        #expect(
          error?.kind == .unsupported && error?.message.contains(reason) == true, "\(error as Any)")
      }
      try await EventLoop.with { loop in
        let (http, address) = (HTTPClient(on: loop, own), try SocketAddress(parsing: peers[0]))
        let calls = [
          "write", "join", "hello", "manage", "admin/status", "admin/backup", "client/x",
        ]
        for path in calls.map({ "/service/\($0)" }) + RaftRoute.allCases.map(\.rawValue) {
          let response = try await http.send(
            HTTPRequest(.post, path), to: address, within: Self.limit)
          #expect(response.status == .forbidden, "\(path)")
        }
      }
      #expect(try await server.read(within: Self.limit) { $0.value } == 2)
    }
  }

  @Test("A filter confines one to its tenant")
  func tenant() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-tls-")
    defer { directory.remove() }
    let certificates = try Certificates(in: directory)
    let peers = ["\(try ServerLocation(data: "").raft)"]
    let host = try await RaftHost(at: peers[0], in: "\(directory.path)/1", peers: peers) { _ in
      Sum()
    } configure: {
      $0.server.transport.security = try certificates.member(1)
      ($0.server.allowsClients, $0.server.logger) = (true, NodeLogger { _ in })
      $0.server.clientAccessFilter = { $0.application == $0.group }
    }
    let security = try Self.application(of: "orders", in: certificates.path)
    try await host.run {
      for group in ["admin", "other"] { _ = try await host.createGroup(group, within: Self.limit) }
      let own = try RaftClient<Sum>(peers, group: "admin", security: security)
      #expect(try await own.write(2, within: Self.limit) == 2)
      let error = await #expect(throws: ClusterError.self) {
        try await RaftClient<Sum>(peers, group: "other", security: security).write(
          1, within: Self.limit)
      }
      #expect(error?.message.contains("clientAccessFilter") == true)
      // On a shared connection, each call is checked for its own group.
      let hosts = try RaftClient<Sum>(peers, security: security)
      await #expect(throws: ClusterError.self) {
        try await hosts.group("other").write(1, within: Self.limit)
      }
      #expect(try await hosts.group("admin").write(3, within: Self.limit) == 5)
    }
  }

  @Test("They have no name at other ports")
  func otherPorts() async throws {
    try await withServer { _, certificates, loop, address in
      let security = try Self.application(of: "orders", in: certificates.path)
      #expect(try await HTTPClient(on: loop, security).get(address) == "encrypted - -")
    }
  }
}
#endif
