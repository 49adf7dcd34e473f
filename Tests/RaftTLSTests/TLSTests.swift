import RaftConcurrency

#if TLS
import RaftCommandLine
import RaftFiles
import RaftHTTP
import RaftHTTPTransport
import RaftTLS
import TestPace
import Testing

@Suite("Encrypted connections", .realTime, .timeLimit(.minutes(5)))
struct TLSTests {
  @Test("Both sides learn who the other is")
  func identities() async throws {
    try await withServer { _, certificates, loop, address in
      let member = HTTPClient(on: loop, try certificates.member(2))
      #expect(try await member.get(address, member: 1) == "encrypted member 2 2")
      let client = HTTPClient(on: loop, try certificates.client("billing"))
      #expect(try await client.get(address) == "encrypted billing -")
      // The second request uses the same connection.
      #expect(try await client.get(address) == "encrypted billing -")
    }
  }

  @Test("A client without a certificate is told apart, and needs the host's name")
  func withoutCertificate() async throws {
    try await withServer { directory, certificates, loop, address in
      let bare = "\(directory.path)/bare"
      try directory.makeDirectory("bare")
      let files = SystemFileSystem()
      try files.replaceFile(
        at: "\(bare)/ca.crt", with: files.readFile(at: "\(certificates.path)/ca.crt"))
      let client = HTTPClient(on: loop, try .tls(certificates: bare))
      #expect(try await client.get(address) == "encrypted - -")
      try certificates.issue(.member(1, hosts: ["db.example"]), as: "1")
      let last = try await repeated(
        until: "its certificate names member 1 of orders, not 127.0.0.1"
      ) { try await HTTPClient(on: loop, .tls(certificates: bare)).rejection(of: address) }
      #expect(last == nil)
    }
  }

  @Test(
    "Bytes arrive whole and in order, however many there are",
    arguments: [1, 16384, TestDepth.count(5 << 20, sample: 1 << 20)])
  func bytes(count: Int) async throws {
    try await withServer { _, certificates, loop, address in
      let client = HTTPClient(on: loop, try certificates.client("c"))
      let body = (0..<count).map { UInt8(truncatingIfNeeded: $0 &* 31 ^ $0 >> 9) }
      try await withThrowingTaskGroup(of: Bool.self) { group in
        for _ in 0..<4 {
          group.addTask {
            let response = try await client.send(
              HTTPRequest(.post, "/", body: body), to: address, within: .generous)
            return response.body == body
          }
        }
        for try await isSame in group { #expect(isSame) }
      }
    }
  }

  @Test("A server that is not the member that shall be reached gets no request")
  func wrongMember() async throws {
    try await withServer { directory, certificates, loop, address in
      let client = HTTPClient(on: loop, try certificates.member(2))
      #expect(
        try await client.rejection(of: address, member: 3).contains(
          "its certificate names member 1 of orders, not member 3 of orders"))
      // A kept connection to the same address is not used for another member either.
      #expect(try await client.get(address, member: 1) == "encrypted member 2 2")
      #expect(
        try await client.rejection(of: address, member: 3).contains("not member 3 of orders"))
      let strangers = try Certificates(in: directory, cluster: "strangers")
      let stranger = HTTPClient(on: loop, try strangers.member(2))
      #expect(
        try await stranger.rejection(of: address, member: 1).contains(
          "its certificate is not valid"))
    }
  }

  @Test("A certificate that has expired is rejected, and the reason is reported")
  func expired() async throws {
    try await withServer { _, certificates, loop, address in
      let client = HTTPClient(on: loop, try certificates.member(2, days: -1))
      let error = await #expect(throws: HTTPClientError.self) {
        try await client.get(address, member: 1)
      }
      #expect("\(error as Any)".contains("certificate expired"))
    }
  }

  @Test(
    "A request whose certificate the server rejects was not sent, so another server may get it",
    .needsPrograms("openssl"))
  func rejectedClient() async throws {
    try await OpenSSLProgram.with { openssl in
      try await withServer { _, certificates, loop, address in
        let stranger = try await openssl.make("stranger")
        let files = SystemFileSystem()
        try files.replaceFile(
          at: "\(stranger)/ca.crt", with: files.readFile(at: "\(certificates.path)/ca.crt"))
        for security in [try .tls(certificates: stranger), try certificates.member(2, days: -1)] {
          let error = await #expect(throws: HTTPClientError.self) {
            try await HTTPClient(on: loop, security).get(address)
          }
          #expect(error?.delivery == .notSent)
          #expect("\(error as Any)".contains("it rejects the connection"))
        }
      }
    }
  }

  @Test("A certificate for other IP addresses is reported with them", .needsPrograms("openssl"))
  func otherAddresses() async throws {
    try await OpenSSLProgram.with { openssl in
      let directory = try await openssl.make("other", for: "IP:192.0.2.7,IP:2001:db8::1")
      try await withServer { _, _, loop, _ in
        var configuration = HTTPServer.Configuration()
        configuration.security = try .tls(certificates: directory)
        let server = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, configuration) {
          _ in .text("")
        }
        let outcome = await HTTPClient(on: loop, configuration.security).outcome(at: server.address)
        #expect(outcome.contains("names 192.0.2.7, 2001:db8:0:0:0:0:0:1, not 127.0.0.1"))
      }
    }
  }

  @Test("An empty name is not taken for the root directory")
  func emptyDirectory() {
    let error = #expect(throws: TLSError.self) { try ConnectionSecurity.tls(certificates: "") }
    #expect("\(error as Any)".contains("is empty"))
  }

  @Test("Replaced certificates are used without a new start; broken ones are not")
  func replaced() async throws {
    try await withServer { _, certificates, loop, address in
      let directory = try certificates.issue(.client("before"))
      let rejection = Promise<String>()
      let security = try ConnectionSecurity.tls(certificates: directory) { line in
        if line.contains("stay in use") { rejection.fulfill(line) }
      }
      let client = HTTPClient(on: loop, security)
      #expect(try await client.get(address) == "encrypted before -")
      func askAnew() async throws -> String {
        // Each connection shows the certificate of its time.
        let once = HTTPRequest(.get, "/", headers: ["Connection": "close"])
        return try await client.send(once, to: address, within: .generous).text
      }
      try certificates.issue(.client("after"))
      #expect(try await repeated(until: "encrypted after -", askAnew) == nil)
      try SystemFileSystem().replaceFile(at: "\(directory)/tls.crt", with: Array("nonsense".utf8))
      let isRejected = try await repeated(until: "tls.crt") {
        let response = try await askAnew()
        #expect(response == "encrypted after -")
        return rejection.current ?? ""
      }
      #expect(isRejected == nil)
    }
  }

  @Test("A raft port reads the bodies of members only")
  func raftPort() async throws {
    try await withServer { _, certificates, loop, _ in
      var configuration = HTTPServer.Configuration.raftPort()
      configuration.security = try certificates.member(1)
      let port = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, configuration) { _ in
        .text("")
      }
      let request = HTTPRequest(.post, "/append", body: [UInt8](repeating: 0, count: 1 << 20))
      for (security, code) in try [(certificates.client("a"), 403), (certificates.member(2), 200)] {
        let response = try await HTTPClient(on: loop, security).send(
          request, to: port.address, within: .generous)
        #expect(response.status.code == code)
      }
      #expect(await port.statistics.requests == 1)
    }
  }

  @Test("Where encryption is required, plain text is rejected with the reason")
  func plainText() async throws {
    try await withServer { _, _, loop, address in
      let response = try await HTTPClient(on: loop).send(
        HTTPRequest(.get, "/"), to: address, within: .generous)
      #expect(response.status == .upgradeRequired)
      #expect(response.text.contains("use TLS"))
      #expect(response.headers["Upgrade"] == "TLS/1.3, HTTP/1.1")
      #expect(response.headers.values(named: "Connection") == ["Upgrade", "close"])
    }
  }

  @Test("Until then both are accepted", arguments: [ConnectionSecurity.Mode.allow, .prefer])
  func both(mode: ConnectionSecurity.Mode) async throws {
    try await withServer(mode) { _, certificates, loop, address in
      #expect(try await HTTPClient(on: loop).get(address) == "plain - -")
      var security = try certificates.member(2)
      security.mode = mode
      #expect(
        try await HTTPClient(on: loop, security).get(address)
          == (mode == .allow ? "plain - -" : "encrypted member 2 2"))
    }
  }

  @Test("A server without TLS is named as such, and got nothing")
  func plainServer() async throws {
    try await withServer { _, certificates, loop, _ in
      let plain = try await HTTPServer.bind(to: .loopback(port: 0), on: loop) { _ in .text("") }
      let client = HTTPClient(on: loop, try certificates.member(2))
      let error = await #expect(throws: HTTPClientError.self) {
        // Byte 10, the number of an extension, ends its first line: the server responds at once.
        try await client.get(plain.address)
      }
      #expect(error?.delivery == .notSent)
      #expect(await plain.statistics.requests == 0)
    }
  }

  @Test("Files that are missing or do not fit together are named")
  func badFiles() throws {
    let directory = try TemporaryDirectory(prefix: "raft-tls-")
    defer { directory.remove() }
    let missing = #expect(throws: TLSError.self) {
      try ConnectionSecurity.tls(certificates: directory.path)
    }
    #expect("\(missing as Any)".contains("ca.crt"))
    let certificates = try Certificates(in: directory)
    let own = try certificates.issue(.client("a"))
    let other = try certificates.issue(.client("b"), as: "b")
    let files = SystemFileSystem()
    try files.replaceFile(at: "\(own)/tls.key", with: files.readFile(at: "\(other)/tls.key"))
    let mixed = #expect(throws: TLSError.self) { try ConnectionSecurity.tls(certificates: own) }
    #expect("\(mixed as Any)".contains("tls.key"))
  }
}

extension HTTPClient {
  fileprivate func rejection(of address: SocketAddress, member: UInt64? = nil) async throws
    -> String
  {
    do throws(HTTPClientError) {
      return "a response: \(try await self.get(address, member: member))"
    } catch {
      #expect(error.delivery == .notSent)
      return "\(error)"
    }
  }
}
#endif
