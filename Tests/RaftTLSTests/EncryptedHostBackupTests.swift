#if TLS
import RaftCommandLine
import RaftHTTP
import RaftHTTPTransport
import RaftService
import RaftServing
import RaftTCPTransport
import RaftTLS
import TestPace
import Testing

@Suite("Backups of hosts under TLS", .realTime, .timeLimit(.minutes(5)))
struct EncryptedHostBackupTests {
  private static let limit = Duration.generous

  /// A state of any size.
  private struct Filler: SynchronousStateMachine, Codable {
    var text = ""

    mutating func apply(_ count: Int, in context: ApplyContext) -> Int {
      self.text += String(repeating: "x", count: count)
      return self.text.utf8.count
    }
  }

  /// Runs two hosts, and calls the body with an operator's client of the first.
  private static func withHosts(
    named name: String, _ certificates: Certificates, restoring path: String? = nil,
    _ body: ([RaftHost<Filler>], OperatorClient) async throws -> Void
  ) async throws {
    let peers = try (0..<2).map { _ in "\(try ServerLocation(data: "").raft)" }
    try await withThrowingTaskGroup(of: Void.self) { group in
      var hosts: [RaftHost<Filler>] = []
      for id in 1...2 {
        var security = SecurityOptions()
        security.certificates = try certificates.issue(.member(UInt64(id), hosts: []), as: "\(id)")
        let host = try await RaftHost(
          at: peers[id - 1], in: "\(certificates.path)/\(name)-\(id)", peers: peers
        ) { _ in
          Filler()
        } configure: {
          $0.server.transport.security = try security.open { _ in }.connections
          ($0.server.allowsOperators, $0.server.logger) = (true, NodeLogger { _ in })
          $0.server.restore = id == 1 ? path : nil
        }
        hosts.append(host)
        group.addTask { try await host.run() }
      }
      for host in hosts { try await host.waitUntilReady(within: Self.limit) }
      try await EventLoop.with { loop in
        let http = HTTPClient(on: loop, try certificates.client("admin"))
        let client = OperatorClient(of: peers[0], timeout: Self.limit) {
          (name, body, limit) throws(TransportError) in
          try await ServiceRoute.call(
            name, body, at: peers[0], member: nil, within: limit, over: http)
        }
        try await body(hosts, client)
      }
      group.cancelAll()
      try await group.waitForAll()
    }
  }

  @Test("An operator backs up, restores and replaces groups of several pieces through one server")
  func roundTrip() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-tls-")
    defer { directory.remove() }
    let (certificates, path) = (try Certificates(in: directory), "\(directory.path)/backup")
    try await Self.withHosts(named: "old", certificates) { hosts, client in
      for name in ["a", "b"] {
        try await hosts[1].createGroup(name, on: [2], within: Self.limit)
        try await hosts[1].group(name, within: Self.limit).write(600_000, within: Self.limit)
      }
      #expect(try await client.backUpHost(to: path)?.groups.map(\.backup.node) == [2, 2])
    }
    for isAtStart in [false, true] {
      try await Self.withHosts(
        named: "\(isAtStart)", certificates, restoring: isAtStart ? path : nil
      ) {
        hosts, client in
        if !isAtStart { #expect(try await client.restoreHost(from: path) == []) }
        for name in ["a", "b"] {
          let server = try await hosts[1].group(name, within: Self.limit)
          #expect(try await server.write(1, within: Self.limit) == 600_001)
        }
        try await client.replaceGroup("a", restoring: path)
        let replaced: RaftServer<Filler> = try await hosts[1].group("a", within: Self.limit)
        #expect(try await replaced.write(2, within: Self.limit) == 600_002)
      }
    }
  }
}
#endif
