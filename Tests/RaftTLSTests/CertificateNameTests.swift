#if TLS
import RaftCommandLine
import RaftFiles
import RaftHTTP
import RaftServing
@testable import RaftTLS
import TestPace
import Testing

@Suite(
  "Whose certificates are accepted", .needsPrograms("openssl"), .realTime, .serialized,
  .timeLimit(.minutes(5)))
struct CertificateNameTests {
  /// The outcome of a request to a server that requires the right to write.
  private static func ask(
    _ server: String, as client: String, access: String? = nil,
    mode: ConnectionSecurity.Mode = .require
  ) async throws -> String {
    try await EventLoop.with { loop in
      var configuration = HTTPServer.Configuration()
      configuration.security = try .tls(certificates: server, mode: mode)
      configuration.clientCertificate = .optional
      configuration.screen = try AccessControl(file: access) { _ in }.authorize { _ in .write }
      let port = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, configuration) {
        .text("hello \($0.identity?.name ?? "-")")
      }
      return try await HTTPClient(on: loop, .tls(certificates: client, mode: mode))
        .outcome(at: SocketAddress(host: "localhost", port: port.address.port))
    }
  }

  @Test(
    "Clients and servers check names; the certificates are shaped like those of 0.2.0",
    arguments: [
      ("URI:raft://orders/1", "URI:raft://orders", "hello admin"),
      ("URI:raft://orders/1", "URI:raft://orders/2,DNS:localhost", "hello admin"),
      ("URI:raft://orders/1", "URI:raft://staging,URI:raft://orders", "hello admin"),
      ("DNS:localhost", "URI:raft://orders", "hello admin"),
      ("URI:raft://orders/1,DNS:localhost", "DNS:admin.example", "hello admin"),
      ("URI:raft://staging/1,DNS:localhost", "URI:raft://orders", "not a member of orders"),
      ("URI:raft://orders", "URI:raft://orders", "a client of orders, no server"),
      ("URI:raft://orders,DNS:localhost", "DNS:admin.example", "a client of orders, no server"),
      ("email:a@example.org", "URI:raft://orders", "not localhost"),
    ])
  func names(server: String, client: String, outcome: String) async throws {
    try await OpenSSLProgram.with { openssl in
      let text = try await Self.ask(
        openssl.make("localhost", for: server, OpenSSLProgram.released),
        as: openssl.make("admin", for: client, OpenSSLProgram.released))
      #expect(text.contains(outcome))
    }
  }

  @Test(
    "Certificates of another cluster have no rights",
    arguments: ["URI:raft://staging", "URI:raft://staging/1", "URI:raft://orders/one"])
  func foreignClient(names: String) async throws {
    try await OpenSSLProgram.with { openssl in
      // Clients accept a server by its host, unless it names another cluster.
      let server = try await openssl.make("server", for: "URI:raft://orders/1,IP:127.0.0.1")
      let client = try await openssl.make("admin", for: names)
      let list = "\(openssl.path)/access"
      try SystemFileSystem().replaceFile(at: list, with: Array("operate certificate admin".utf8))
      try await EventLoop.with { loop in
        for file in [nil, list] {
          var configuration = HTTPServer.Configuration()
          configuration.security = try .tls(certificates: server)
          configuration.screen = try AccessControl(file: file) { _ in }.authorize { _ in .read }
          let port = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, configuration) {
            _ in
            .text("")
          }
          let response = try await Curl(certificates: client, directory: client)
            .send(HTTPRequest(.post, "/"), to: port.address, within: .generous)
          #expect(response.status == .unauthorized && response.text.contains("another cluster"))
        }
      }
    }
  }

  @Test("A wildcard is a whole first label, and the common name is no host")
  func wildcards() async throws {
    try await OpenSSLProgram.with { openssl in
      let partial = try await openssl.make(
        "partial", for: "DNS:db*.a.example,DNS:*.b.example,DNS:one.c.example,IP:::1")
      let common = try await openssl.make("one.c.example")
      let cases = [
        (partial, "db1.a.example", false), (partial, "db1.b.example", true),
        (partial, "x.db1.b.example", false), (partial, "b.example", false),
        (partial, "ONE.c.example.", true), (partial, "::1", true), (partial, "127.0.0.1", false),
        (partial, "*.b.example", true), (partial, "*.c.example", true),
        (partial, "*.example", false), (common, "one.c.example", false),
      ]
      for (directory, host, isNamed) in cases {
        let context = try TLSContext(directory)
        let pattern = try HostPattern(host)
        #expect(context.own.map { pattern.isNamed(in: $0.certificate) } == isNamed, "\(host)")
      }
      for host in ["db*.a.example", "*", "*.", ".example", "*.10.0.0.1", "a,b", "a:1", ""] {
        #expect(throws: TLSError.self, "\(host)") { try HostPattern(host) }
      }
    }
  }

  @Test("Whatever ca.crt lists is trusted, and nothing else")
  func trust() async throws {
    try await OpenSSLProgram.with { openssl in
      try await openssl.authority("middle", by: "root")
      try await openssl.authority("sibling", by: "root")
      try await openssl.authority("namesake")
      let plain = ["authorityKeyIdentifier=none", "keyUsage=digitalSignature"]
      let cases: [(issuer: String?, trusted: [String], outcome: String)] = [
        ("middle", ["middle"], "hello"), ("root", ["own"], "hello"), (nil, ["own"], "hello"),
        ("root", ["namesake", "root"], "hello"), ("namesake", ["namesake", "root"], "hello"),
        ("middle", ["sibling"], "not valid"), ("namesake", ["root"], "not valid"),
        (nil, ["root"], "not valid"),
      ]
      for (issuer, trusted, outcome) in cases {
        let own = try await openssl.make("own", for: "DNS:localhost", by: issuer, plain)
        try openssl.trust(trusted, in: "own")
        #expect(try await Self.ask(own, as: own).contains(outcome), "\(issuer as Any) \(trusted)")
      }
      let own = try await openssl.make("own", for: "DNS:localhost", by: "middle")
      try openssl.join(["own/tls.crt", "middle/tls.crt"], into: "own/tls.crt")
      try openssl.trust(["root"], in: "own")
      #expect(try await Self.ask(own, as: own) == "hello own")
      // A certificate that is no authority's issues nothing.
      try await openssl.make("leaf", OpenSSLProgram.released.dropLast())
      let forged = try await openssl.make("forged", for: "DNS:localhost", by: "leaf")
      #expect(try await Self.ask(forged, as: forged).contains("not valid"))
    }
  }

  @Test("In the mode allow, a server shows its certificate to one that asks for credentials")
  func challenge() async throws {
    try await OpenSSLProgram.with { openssl in
      let server = try await openssl.make("one", for: "URI:raft://orders/1")
      let client = try await openssl.make("two", for: "URI:raft://orders/2")
      let list = "\(openssl.path)/access"
      try SystemFileSystem().replaceFile(at: list, with: Array("read everyone".utf8))
      #expect(try await Self.ask(server, as: client, access: list, mode: .allow) == "hello two")
      #expect(try await Self.ask(server, as: client, mode: .allow) == "hello -")
    }
  }

  @Test("The authority signs with its own certificate, and passes on all of ca.crt")
  func bundle() async throws {
    try await OpenSSLProgram.with { openssl in
      let path = openssl.path
      _ = try CertificateAuthority(in: "\(path)/ca", for: String(repeating: "c", count: 70))
      try openssl.join(["root/tls.crt", "ca/ca.crt"], into: "ca/ca.crt")
      let authority = try CertificateAuthority(in: "\(path)/ca", for: "orders")
      try authority.issue(for: .member(1), into: "\(path)/member")
      try authority.issue(for: .client("new"), into: "\(path)/new")
      let old = try await openssl.make("old", for: "URI:raft://orders")
      try openssl.join(["ca/ca.crt"], into: "old/ca.crt")
      #expect(try await Self.ask("\(path)/member", as: old) == "hello old")
      #expect(try await Self.ask("\(path)/member", as: "\(path)/new") == "hello new")
      #expect(try await Self.ask("\(path)/new", as: old).contains("certificate purpose"))
      #expect(throws: TLSError.self) {
        try authority.issue(for: .client(String(repeating: "n", count: 65)), into: "\(path)/long")
      }
      try openssl.join(["root/tls.crt"], into: "ca/ca.crt")
      for reason in ["belongs to the key", "passphrase"] {
        let error = #expect(throws: TLSError.self) {
          _ = try CertificateAuthority(in: "\(path)/ca", for: "orders")
        }
        #expect(error?.description.contains(reason) == true)
        if reason != "passphrase" { try await openssl.encryptKey("ca/ca.key") }
      }
    }
  }
}
#endif
