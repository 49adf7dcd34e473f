import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing
import TestPace
import Testing

@testable import raft_kv

#if TLS
import RaftHTTPTransport
#endif

@Suite("Servers that protect themselves", .realTime, .timeLimit(.minutes(5)))
struct SecurityTests {
  #if TLS
  @Test("Tokens have the rights that the list gives them, and servers use one for each other")
  func tokens() async throws {
    try await Program.withDirectory { directory in
      let access = "\(directory)/access"
      let list = "read token look\nwrite token change\noperate token rule\n"
      #expect(Output.write(list, toFile: access))
      for word in ["look", "change", "rule"] {
        #expect(Output.write("\(word)\n", toFile: "\(directory)/\(word)"))
      }
      let certificates = IssuedCertificates(in: "\(directory)/tls", cluster: "test")
      try certificates.issue(member: 1)
      // In this mode the servers' connections are plain, so they need a token.
      let options: [String] = [
        "--access", access, "--tls", certificates.directory(ofMember: 1), "--tls-mode", "allow",
      ]
      try await Program.withServers([1, 2], in: directory, options) { servers in
        func run(_ words: String..., as who: String?) async throws -> Program.Outcome {
          try await Program.run(
            words + ["--cluster", "\(servers.all[0].api)"]
              + (who.map { ["--token-file", "\(directory)/\($0)"] } ?? []))
        }
        try await servers.found(token: "rule")
        #expect(try await run("put", "k", "v", as: "change").ending == .exited(0))
        #expect(try await run("get", "k", as: "look").output == "v\n")
        let tooLittle = try await run("put", "k", "w", as: "look")
        #expect(tooLittle.ending == .exited(1))
        #expect(tooLittle.errors.contains("your right is 'read', and this needs 'write'"))
        #expect(try await run("leave", "2", as: "change").errors.contains("needs 'operate'"))
        #expect(try await run("leave", "9", as: "rule").output == "server 9 is not a member\n")
        #expect(try await run("get", "k", as: nil).errors.contains("say who you are"))
      }
    }
  }

  @Test("Without a list, a client's certificate may read and write, and only admin may operate")
  func defaultRights() async throws {
    try await Program.withDirectory { directory in
      let certificates = IssuedCertificates(in: "\(directory)/tls", cluster: "test")
      try certificates.issue(member: 1)
      var configuration = HTTPClient.Configuration()
      configuration.security = try certificates.issue(client: "admin")
      _ = try certificates.issue(client: "billing")
      let options: [String] = ["--tls", certificates.directory(ofMember: 1)]
      try await Program.withServers([1], in: directory, options) { servers in
        let api: SocketAddress = servers.all[0].api
        func run(_ words: String..., as name: String) async throws -> Program.Outcome {
          try await Program.run(
            words + ["--cluster", "\(api)", "--tls", certificates.directory(ofClient: name)])
        }
        try await HTTPClient.with(configuration) {
          try await KVClient([api], http: $0, timeout: .ample).found(at: api)
        }
        let backup: String = "\(directory)/backup"
        #expect(try await run("put", "k", "v", as: "billing").ending == .exited(0))
        #expect(try await run("backup", backup, as: "billing").errors.contains("needs 'operate'"))
        #expect(try await run("backup", backup, as: "admin").ending == .exited(0))
      }
    }
  }

  @Test("A join that fails names the certificate's fault")
  func join() async throws {
    try await Program.withDirectory { directory in
      let certificates = IssuedCertificates(in: "\(directory)/tls", cluster: "test")
      try certificates.issue(member: 1)
      var configuration = HTTPClient.Configuration()
      configuration.security = try certificates.issue(client: "admin")
      let options = ["--tls", certificates.directory(ofMember: 1)]
      try await Program.withServers([1, 2], in: directory, options) { servers in
        let (leader, new) = (servers.all[0], servers.all[1])
        try await HTTPClient.with(configuration) {
          try await KVClient([leader.api], http: $0, timeout: .ample).found(at: leader.api)
        }
        let outcome = try await Program.run(
          [
            "join", "2", "\(new.api)", "\(new.raft)", "--cluster", "\(leader.api)", "--tls",
            certificates.directory(ofClient: "admin"),
          ])
        #expect(outcome.errors.contains("its certificate names member 1 of test, not member 2"))
      }
    }
  }

  /// Writes keys one after the other, and keeps those that were acknowledged.
  private final class Writer: Sendable {
    private struct State {
      var client: KVClient
      var isOver = false
    }

    private let state: Guarded<State>

    init(_ client: KVClient) {
      self.state = Guarded(State(client: client))
    }

    func use(_ client: KVClient) { self.state.withLock { $0.client = client } }
    func end() { self.state.withLock { $0.isOver = true } }

    func run() async throws -> Int {
      var count = 0
      while true {
        let (client, isOver) = self.state.withLock { ($0.client, $0.isOver) }
        guard !isOver else { return count }
        _ = try await client.write(.set(key: Key("key-\(count)"), value: "\(count)"))
        count += 1
      }
    }
  }

  @Test("A running cluster moves from plain text to TLS, and loses no write")
  func move() async throws {
    try await Program.withCluster { servers, directory in
      try await EventLoop.with { try await Self.move(servers, in: directory, on: $0) }
    }
  }

  private static func move(
    _ servers: ServerList<NodeID>, in directory: String, on loop: EventLoop
  ) async throws {
    let certificates = IssuedCertificates(in: "\(directory)/tls", cluster: "test")
    var encrypted = HTTPClient.Configuration()
    encrypted.security = try certificates.issue(client: "writer")
    let addresses = servers.all.map(\.api)
    let plain = KVClient(addresses, http: HTTPClient(on: loop), timeout: .ample)
    let safe = KVClient(addresses, http: HTTPClient(on: loop, encrypted), timeout: .ample)
    let writer = Writer(plain)
    async let written = writer.run()
    for mode in ConnectionSecurity.Mode.allCases {
      // Clients change between the steps, when all servers accept both.
      if mode == .require { writer.use(safe) }
      for server in servers.all {
        let id = server.id.rawValue
        try certificates.issue(member: id)
        try await server.stop(within: .generous)
        try await server.start(with: [
          "--tls", certificates.directory(ofMember: id), "--tls-mode", mode.rawValue,
        ])
        // The next one stops when this one has caught up.
        try await Self.await(server.api, safe)
      }
    }
    writer.end()
    let count = try await written
    #expect(count > 10)
    for number in 0..<count {
      #expect(try await safe.read(Key("key-\(number)"))?.value == "\(number)")
    }
    let rejected = try await Program.run(["get", "key-0", "--cluster", "\(addresses[0])"])
    #expect(rejected.errors.contains("use TLS"))
  }

  private static func await(_ server: SocketAddress, _ client: KVClient) async throws {
    let isBack = try await Program.await {
      guard let own = try? await client.metrics(of: server) else { return false }
      return own.leader != nil && own.applied != nil
    }
    #expect(isBack)
  }
  #endif
}
