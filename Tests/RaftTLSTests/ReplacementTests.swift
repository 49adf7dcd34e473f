#if TLS
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTP
import RaftMemoryStore
import RaftService
import RaftServing
import RaftTCPTransport
import RaftTLS
import TestPace
import Testing

@Suite(
  "Bad certificates never replace good ones", .needsPrograms("openssl"), .realTime,
  .timeLimit(.minutes(5)))
struct ReplacementTests {
  enum Fault: String, CaseIterable {
    case missing = "is missing"
    case expired = "expired at"
    case untrusted = "not from an authority in ca.crt"
    case otherMember = "member 2 of orders, not member 1"
    case client = "lacks a key usage"
    case ordinary = "--tls-names dns"
    case otherAuthority = "list both in ca.crt"
    case otherCluster = "member 1 of staging, not member 1 of orders"
    case passphrase = "has a passphrase"
    case otherKey = "is not the key"

    /// Makes the directory `bad`.
    func make(with openssl: OpenSSLProgram) async throws {
      let names: [Fault: String] = [
        .otherMember: "URI:raft://orders/2", .otherCluster: "URI:raft://staging/1",
        .ordinary: "IP:127.0.0.1",
      ]
      let isOther = self == .untrusted || self == .otherAuthority
      if isOther { try await openssl.authority("other") }
      let bad = try await openssl.make(
        "bad", for: names[self] ?? "URI:raft://orders/1", by: isOther ? "other" : "root",
        self == .client ? ["extendedKeyUsage=clientAuth"] : [])
      switch self {
      case .missing:
        for file in ["tls.crt", "tls.key"] { try SystemFileSystem().remove("\(bad)/\(file)") }
      case .expired:
        try openssl.join(["root/tls.key"], into: "root/ca.key")
        try CertificateAuthority(in: "\(openssl.path)/root", for: "orders")
          .issue(for: .member(1), validFor: -1, into: bad)
      case .untrusted: try openssl.trust(["root"], in: "bad")
      case .passphrase: try await openssl.encryptKey("bad/tls.key")
      case .otherKey: try openssl.join(["root/tls.key"], into: "bad/tls.key")
      default: break
      }
    }
  }

  /// Member 1, with the messages about its certificates.
  private struct Site {
    let server: RaftServer<Sum>
    let messages: Guarded<[String]>

    /// Waits for a message, without a connection or a scrape that would read the files.
    func expect(_ text: String) async throws {
      let last = try await repeated(until: text) { self.messages.withLock { $0.last ?? "" } }
      #expect(last == nil, "\(text)")
    }

    func gauge(_ name: String) async -> Int? {
      await self.server.prometheusText.split(separator: "\n")
        .first { $0.hasPrefix("raft_certificate_\(name) ") }.flatMap {
          Int($0.split(separator: " ")[1])
        }
    }

    func outcome(for client: String) async throws -> String {
      try await EventLoop.with { loop in
        try await HTTPClient(on: loop, .tls(certificates: client))
          .outcome(at: SocketAddress(parsing: self.server.member.address), member: 1)
      }
    }

    static func with(_ certificates: String, _ body: (Site) async throws -> Void) async throws {
      let messages = Guarded<[String]>([])
      var options = ServerOptions(address: "127.0.0.1:0")
      options.transport.security = try .tls(certificates: certificates)
      options.logger = NodeLogger { record in
        guard record.message.hasPrefix("certificate") else { return }
        messages.withLock { $0.append(record.description) }
      }
      let server = try await RaftServer(
        id: 1, machine: Sum(), logStore: MemoryLogStore(), snapshotStore: MemorySnapshotStore(),
        options: options)
      let result = await RaftCommandLine.outcome {
        try await body(Site(server: server, messages: messages))
      }
      await server.shutdown()
      try result.get()
    }
  }

  @Test(
    "A server keeps its certificate, reports that once, and takes a good one",
    arguments: Fault.allCases)
  func replacement(fault: Fault) async throws {
    try await OpenSSLProgram.with { openssl in
      try await openssl.make("good", for: "URI:raft://orders/1")
      try await openssl.make("renewed", for: "URI:raft://orders/1")
      let peer = try await openssl.make("peer", for: "URI:raft://orders/2")
      try await fault.make(with: openssl)
      try await Site.with(openssl.install("good")) { site in
        #expect(await site.gauge("trouble") == 0)
        try openssl.install("bad")
        try await site.expect(fault.rawValue)
        #expect(try await site.outcome(for: peer) == "not found")
        #expect(await site.gauge("trouble") == 1)
        #expect(await site.gauge("expiry_seconds").map { $0 / 86400 } == 29)
        try openssl.install("renewed")
        try await site.expect("new files are in use")
        #expect(await site.gauge("trouble") == 0)
        #expect(site.messages.withLock { $0.count } == 2)
      }
    }
  }

  @Test(
    "A bad certificate is reported at the start, and can be replaced",
    arguments: Fault.allCases.prefix(6))
  func start(fault: Fault) async throws {
    try await OpenSSLProgram.with { openssl in
      try await openssl.make("good", for: "URI:raft://orders/1")
      try await fault.make(with: openssl)
      try await Site.with(openssl.install("bad")) { site in
        #expect(site.messages.withLock { $0.map { $0.contains(fault.rawValue) } } == [true])
        if fault == .expired { #expect(await site.gauge("expiry_seconds") ?? 0 < 0) }
        try openssl.install("good")
        try await site.expect("new files are in use")
        #expect(await site.gauge("trouble") == 0)
      }
    }
  }

  @Test("Status and log warn of a certificate near its end, but not of a fresh one for a day")
  func expiry() async throws {
    try await OpenSSLProgram.with { openssl in
      let own = try await openssl.make("own", for: "URI:raft://orders/1")
      // Only `openssl ca` takes dates in all versions.
      let (root, files) = ("\(openssl.path)/root", SystemFileSystem())
      let settings =
        "[ca]\ndefault_ca=d\n[d]\ndatabase=\(root)/index\nrand_serial=yes\nnew_certs_dir=\(root)\n"
        + "default_md=sha256\npolicy=p\n[p]\ncommonName=supplied\n"
      try files.replaceFile(at: "\(root)/settings", with: Array(settings.utf8))
      try files.replaceFile(at: "\(root)/index", with: [])
      try await openssl.run(
        ["ca", "-batch", "-notext", "-config", "\(root)/settings", "-ss_cert", "\(root)/tls.crt"]
          + ["-cert", "\(root)/tls.crt", "-keyfile", "\(root)/tls.key", "-out", "\(own)/tls.crt"]
          + ["-startdate", "20200101000000Z", "-days", "1"])
      try openssl.join(["root/tls.key"], into: "own/tls.key")
      try openssl.join(["own/tls.crt"], into: "own/ca.crt")
      try await Site.with(own) { site in
        #expect(site.messages.withLock { $0.count { $0.contains("expires soon") } } == 1)
        let problems = await site.server.status.health?.problems ?? []
        #expect(problems.contains { $0.kind == "certificate_expiring" && !$0.affectsWrites })
      }
      try CertificateAuthority(in: "\(openssl.path)/other", for: "orders").issue(
        for: .member(1), validFor: 1, into: own)
      #expect(try ConnectionSecurity.tls(certificates: own).provider.expiryWarning == nil)
    }
  }

  @Test("The authority is replaced in three steps")
  func authority() async throws {
    try await OpenSSLProgram.with { openssl in
      try await openssl.authority("other")
      try await openssl.make("old", for: "URI:raft://orders/1")
      try await openssl.make("new", for: "URI:raft://orders/1", by: "other")
      let peer = try await openssl.make("peer", for: "URI:raft://orders/2", by: "other")
      try openssl.trust(["root", "other"], in: "new")
      try await Site.with(openssl.install("old")) { site in
        let steps: [() throws -> Void] = [
          { try openssl.trust(["root", "other"], in: "old") }, { try openssl.install("new") },
          { try openssl.trust(["other"], in: "new") },
        ]
        for step in steps {
          site.messages.withLock { $0 = [] }
          try step()
          try await site.expect("new files are in use")
        }
        #expect(try await site.outcome(for: peer) == "not found")
      }
    }
  }

  @Test("Rejected files are read again, and reported only when the result changes")
  func retry() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-tls-")
    defer { directory.remove() }
    let (path, reads, reports) = ("\(directory.path)/file", Guarded(0), Guarded<[Bool]>([]))
    let files = try ReloadingFiles<Int, SocketError>([path]) { isInUse, _ in
      reports.withLock { $0.append(isInUse) }
    } read: { (_: Int?) throws(SocketError) in
      let count = reads.withLock { count in
        defer { count += 1 }
        return count
      }
      guard count == 0 || count == 3 else { throw .outOfDescriptors }
      return count
    }
    try SystemFileSystem().replaceFile(at: path, with: [1])
    #expect(try await repeated(until: "3") { "\(files.value)" } == nil)
    #expect(reports.withLock { $0 } == [false, true])
  }
}
#endif
