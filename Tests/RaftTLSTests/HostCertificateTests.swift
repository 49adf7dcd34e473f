#if TLS
import RaftCommandLine
import RaftHTTP
import RaftHTTPTransport
import RaftMemoryStore
import RaftService
import RaftServing
import RaftTCPTransport
import RaftTLS
import TestPace
import Testing

@Suite(
  "Members with ordinary certificates", .needsPrograms("openssl"), .realTime, .serialized,
  .timeLimit(.minutes(5)))
struct HostCertificateTests {
  private static let limit = Duration.generous

  private static func server(
    _ id: NodeID, at address: String, _ certificates: String, _ names: ConnectionSecurity.Names,
    peers: [String] = [], usesFrames: Bool = true
  ) async throws -> RaftServer<Sum> {
    var options = ServerOptions(address: address)
    options.peers = peers
    options.transport.security = try .tls(certificates: certificates, names: names)
    options.transport.usesFrames = usesFrames
    options.allowsOperators = true
    options.logger = NodeLogger { _ in }
    // Handshakes must fit into the timeouts on a busy host, too.
    options.configuration.heartbeatInterval = .milliseconds(500).scaled
    options.configuration.electionTimeoutMin = .seconds(3).scaled
    options.configuration.electionTimeoutMax = .seconds(5).scaled
    options.configuration.appendTimeout = .seconds(3).scaled
    return try await RaftServer(
      id: id, machine: Sum(), logStore: MemoryLogStore(), snapshotStore: MemorySnapshotStore(),
      options: options)
  }

  private static func running(_ servers: [RaftServer<Sum>], _ body: () async throws -> Void)
    async throws
  {
    try await withThrowingTaskGroup(of: Void.self) { group in
      for server in servers { group.addTask { try await server.run() } }
      try await body()
      group.cancelAll()
      try await group.waitForAll()
    }
  }

  private static func address(_ host: String) throws -> String {
    "\(host):\(try ServerLocation(data: "").raft.port)"
  }

  @Test(
    "Peers form a cluster, forward writes, and admit only members and operators",
    arguments: [true, false])
  func peers(isShared: Bool) async throws {
    try await OpenSSLProgram.with { openssl in
      let peers = try ["localhost", "127.0.0.1", "127.0.0.1"].map(Self.address)
      let first = try await openssl.make(
        "first", for: isShared ? "DNS:localhost,IP:127.0.0.1" : "DNS:localhost")
      let rest = isShared ? first : try await openssl.make("rest", for: "IP:127.0.0.1")
      var servers: [RaftServer<Sum>] = []
      for (index, address) in peers.enumerated() {
        servers.append(
          try await Self.server(
            NodeID(UInt64(index + 1)), at: address, index == 0 ? first : rest,
            .dns(members: ["*.raft.example"]), peers: peers, usesFrames: isShared))
      }
      try await Self.running(servers) {
        for (index, server) in servers.enumerated() {
          try await server.waitUntilReady(within: Self.limit)
          #expect(try await server.write(1, within: Self.limit) == index + 1)
        }
        try await Self.checkRights(at: SocketAddress(parsing: peers[1]), openssl)
      }
    }
  }

  private static func checkRights(at address: SocketAddress, _ openssl: OpenSSLProgram) async throws
  {
    let cases: [(name: String, names: String?, uses: String, isMember: Bool)] = [
      ("new", "DNS:new.raft.example", "serverAuth,clientAuth", true),
      ("web", "DNS:web.example", "serverAuth,clientAuth", false),
      ("deep", "DNS:a.b.raft.example", "serverAuth,clientAuth", false),
      ("client", "DNS:localhost", "clientAuth", false),
      ("localhost", nil, "serverAuth,clientAuth", false),
      ("released", "URI:raft://orders,DNS:localhost", "serverAuth,clientAuth", false),
      ("admin", nil, "clientAuth", false),
      ("application admin", nil, "clientAuth", false),
      ("application server", "DNS:localhost", "serverAuth,clientAuth", true),
    ]
    try await EventLoop.with { loop in
      for (name, names, uses, isMember) in cases {
        let own = try await openssl.make(name, for: names, ["extendedKeyUsage=\(uses)"])
        let client = HTTPClient(on: loop, try .tls(certificates: own))
        for (call, isAllowed) in [
          ("write", isMember), ("admin/status", isMember || name == "admin"),
          (ServiceRequest.clientCall, isMember || name == "application admin"),
        ] {
          let response = try await client.send(
            HTTPRequest(.post, "/service/\(call)"), to: address, within: Self.limit)
          #expect((response.status != .forbidden) == isAllowed, "\(name) \(call)")
        }
      }
    }
  }

  @Test("A member whose certificate lacks the usage clientAuth is not ready until it is replaced")
  func usage() async throws {
    try await OpenSSLProgram.with { openssl in
      let peers = try (1...3).map { _ in try Self.address("127.0.0.1") }
      let good = try await openssl.make("good", for: "IP:127.0.0.1")
      try await openssl.make("bad", for: "IP:127.0.0.1", ["extendedKeyUsage=serverAuth"])
      var servers: [RaftServer<Sum>] = []
      for (id, directory) in try zip([NodeID(1), 2, 3], [good, good, openssl.install("bad")]) {
        let address = peers[servers.count]
        servers.append(try await Self.server(id, at: address, directory, .dns(), peers: peers))
      }
      try await Self.running(servers) {
        #expect(
          try await repeated(until: "clientAuth") { await servers[2].readiness.description } == nil)
        try openssl.install("good")
        try await servers[2].waitUntilReady(within: Self.limit)
        #expect(try await servers[2].write(1, within: Self.limit) == 1)
      }
    }
  }

  @Test("Servers that the environment gives one shared certificate form a cluster")
  func environment() async throws {
    try await OpenSSLProgram.with { openssl in
      let certificates = IssuedCertificates(in: "\(openssl.path)/tls", cluster: "orders")
      try certificates.issue(membersAt: ["*.raft.example", "127.0.0.1"])
      let peers = try (1...2).map { _ in try Self.address("127.0.0.1") }
      var servers: [RaftServer<Sum>] = []
      for address in peers {
        let settings = try ServerEnvironment(variables: [
          "RAFT_ADDRESS": address, "RAFT_PEERS": peers.joined(separator: ","),
          "RAFT_DIRECTORY": "\(openssl.path)/\(servers.count)", "RAFT_LOG_LEVEL": "error",
          "RAFT_TLS": certificates.sharedDirectory, "RAFT_TLS_MEMBERS": "*.raft.example",
        ])
        servers.append(
          try await RaftServer(
            Sum(), at: settings.address, in: settings.directory, peers: settings.peers,
            configure: settings.configure))
      }
      try await Self.running(servers) {
        let sum = try await servers[1].write(2, within: Self.limit)
        #expect(sum == 2)
        #expect(await servers[0].prometheusText.contains("raft_certificate_trouble 0"))
      }
    }
  }

  @Test(
    "A server joins, or the leader tells why it cannot",
    arguments: [
      ("IP:127.0.0.1", ConnectionSecurity.Names.dns(members: ["localhost"]), nil),
      ("IP:127.0.0.1", .dns(), "--tls-members"),
      ("IP:127.0.0.1", .raft, "needs the certificate of a member"),
      ("DNS:other.example", .dns(members: ["localhost"]), "names other.example, not 127.0.0.1"),
    ])
  func join(hosts: String, names: ConnectionSecurity.Names, reason: String?) async throws {
    try await OpenSSLProgram.with { openssl in
      let leader = try await Self.server(
        1, at: Self.address("localhost"), openssl.make("1", for: "DNS:localhost"), .dns())
      let new = try await Self.server(2, at: "127.0.0.1:0", openssl.make("2", for: hosts), names)
      try await Self.running([leader, new]) {
        try await leader.node.bootstrap(with: [leader.member])
        try await leader.waitUntilReady(within: Self.limit)
        do throws(AdmissionError) {
          _ = try await leader.admit(new.member) { () async throws(MembershipChangeError) in
            try await leader.node.addVoter(new.member, within: Self.limit)
          }
        } catch {
          #expect(reason.map { error.description.contains($0) } == true, "\(error)")
          return
        }
        #expect(reason == nil)
        // The leader knows the new host only from its membership.
        #expect(try await new.write(5, within: Self.limit) == 5)
        #expect(await new.securityProblem(with: leader.member) == nil)
      }
    }
  }
}
#endif
