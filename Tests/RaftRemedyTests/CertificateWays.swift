#if TLS
import CRaftOpenSSL
import RaftService
import RaftSockets
import RaftTCPTransport
import TestServers
import Testing

@testable import RaftTLS

/// Ways out of the problems of certificates, on three servers with real ports.
enum CertificateWays {
  static let omittedKinds: [String] = []

  static let rejected: [WayOut] = [
    WayOut("an expired one is installed", following: "Replace its files", needsRealTime: true) {
      try await Self.run($0) { X509_gmtime_adj(X509_getm_notAfter($0), -60) }
    }
  ]

  static let expiring: [WayOut] = [
    WayOut("it is nearly over", following: "which needs no restart", needsRealTime: true) {
      try await Self.run($0) { certificate in
        X509_gmtime_adj(X509_getm_notBefore(certificate), -365 * 86_400)
        X509_gmtime_adj(X509_getm_notAfter(certificate), 86_400)
      }
    }
  ]

  static let unfit: [WayOut] = [
    WayOut("it is only for servers", following: "Replace the certificate", needsRealTime: true) {
      try await Self.run($0, restarts: true) { certificate in
        let index: Int32 = X509_get_ext_by_NID(certificate, NID_ext_key_usage, -1)
        X509_EXTENSION_free(X509_delete_ext(certificate, index))
        let usage = X509V3_EXT_conf_nid(nil, nil, NID_ext_key_usage, "serverAuth")
        X509_add_ext(certificate, usage, -1)
        X509_EXTENSION_free(usage)
      }
    }
  ]

  /// Changes the certificate of the third server, and then replaces it by a good one while the server runs.
  ///
  /// - Parameter restarts: Whether the server starts with the changed one; a running server rejects a bad one.
  private static func run(_ drill: Drill, restarts: Bool = false, change: (OpaquePointer) -> Void)
    async throws
  {
    try await LoopbackSite.with { site in
      let root: String = site.directory + "/authority"
      let authority = try CertificateAuthority(in: root, for: "orders")
      func issue(at index: Int) throws {
        try authority.issue(for: .member(UInt64(index + 1)), into: site.directory("tls", at: index))
      }
      func start(at index: Int) async throws -> RaftServer<Register> {
        let security: ConnectionSecurity = try .tls(certificates: site.directory("tls", at: index))
        return try await site.start(Register(), in: "data", at: index, of: 3) {
          $0.transport.security = security
        }.server
      }
      var servers: [RaftServer<Register>] = []
      for index in 0..<3 {
        try issue(at: index)
        servers.append(try await start(at: index))
      }
      try await site.waitUntilReady()
      try await servers[0].write(Register.Add(number: 1), within: LoopbackSite.limit)

      if restarts { try await site.stop(2) }
      try Self.signAgain(site.directory("tls", at: 2) + "/tls.crt", by: root + "/ca.key", change)
      if restarts { servers[2] = try await start(at: 2) }
      try await LoopbackSite.until { await drill.problem(at: servers[2]) != nil }

      try issue(at: 2)
      try await site.waitUntilReady()
      for server in servers {
        // A busy computer may make real writes slow, which the status then says for half a minute.
        try await LoopbackSite.until {
          await server.printedProblems.allSatisfy { $0.kind.hasPrefix("slow_") }
        }
      }
      try await servers[2].write(Register.Add(number: 2), within: LoopbackSite.limit)
      for server in servers {
        #expect(try await server.read(within: LoopbackSite.limit) { $0.numbers } == [1, 2])
      }
      drill.noteRecovery()
    }
  }

  private static func signAgain(
    _ path: String, by keyPath: String, _ change: (OpaquePointer) -> Void
  )
    throws
  {
    let certificate: OpaquePointer = try PEM.certificates(in: path)[0]
    defer { X509_free(certificate) }
    let key: OpaquePointer = try PEM.key(in: keyPath)
    defer { EVP_PKEY_free(key) }
    change(certificate)
    try #require(X509_sign(certificate, key, EVP_sha256()) > 0)
    try PEM.write(path, mode: 0o644) { PEM_write_bio_X509($0, certificate) }
  }
}
#else
/// These problems need the trait `TLS`.
enum CertificateWays {
  static let omittedKinds: [String] = ["certificate", "certificate_expiring", "unfit_certificate"]
  static let rejected: [WayOut] = []
  static let expiring: [WayOut] = []
  static let unfit: [WayOut] = []
}
#endif
