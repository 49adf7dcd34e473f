#if TLS
import Raft
import RaftCommandLine
import RaftPlatform
import RaftHTTP
import RaftServing
import RaftTLS
import TestPace

struct Sum: SynchronousStateMachine, Codable {
  var value = 0

  mutating func apply(_ number: Int, in context: ApplyContext) -> Int {
    self.value += number
    return self.value
  }
}

/// A cluster's authority, and the certificates that tests ask it for.
struct Certificates {
  let path: String
  private let authority: CertificateAuthority

  init(in directory: TemporaryDirectory, cluster: String = "orders") throws {
    self.path = "\(directory.path)/\(cluster)"
    self.authority = try CertificateAuthority(in: self.path, for: cluster)
  }

  /// Makes a certificate, or replaces it, and returns its directory.
  @discardableResult
  func issue(
    _ subject: CertificateAuthority.Subject, days: Int = 1, as name: String = "own"
  ) throws -> String {
    try self.authority.issue(for: subject, validFor: days, into: "\(self.path)/\(name)")
    return "\(self.path)/\(name)"
  }

  func member(_ id: UInt64, days: Int = 1) throws -> ConnectionSecurity {
    try .tls(certificates: self.issue(.member(id), days: days, as: "\(id)"))
  }

  func client(_ name: String) throws -> ConnectionSecurity {
    try .tls(certificates: self.issue(.client(name), as: name))
  }
}

extension TemporaryDirectory {
  func makeDirectory(_ name: String) throws {
    guard mkdir("\(self.path)/\(name)", 0o755) == 0 else { throw SocketError.closed }
  }
}

/// A loop with a server that returns the client's identity, and its cluster's certificates.
func withServer(
  _ mode: ConnectionSecurity.Mode = .require,
  _ body: (TemporaryDirectory, Certificates, EventLoop, SocketAddress) async throws -> Void
) async throws {
  let directory = try TemporaryDirectory(prefix: "raft-tls-")
  defer { directory.remove() }
  try await EventLoop.with { loop in
    let certificates = try Certificates(in: directory)
    var configuration = HTTPServer.Configuration()
    configuration.limits.bodyBytes = 32 << 20
    configuration.security = try certificates.member(1)
    configuration.security?.mode = mode
    configuration.clientCertificate = .optional
    let server = try await HTTPServer.bind(
      to: .loopback(port: 0), on: loop, configuration
    ) { request in
      guard request.body.isEmpty else { return HTTPResponse(body: request.body) }
      let identity = request.identity
      return .text(
        "\(identity == nil ? "plain" : "encrypted") \(identity?.name ?? "-") "
          + (identity?.member.map(String.init) ?? "-"))
    }
    try await body(directory, certificates, loop, server.address)
  }
}

/// Asks until a response has this text; returns the last one if none has it in time.
func repeated(until text: String, _ ask: () async throws -> String) async throws -> String? {
  let clock = ContinuousClock()
  let deadline = clock.now + .generous
  while true {
    let response = try await ask()
    if response.contains(text) { return nil }
    guard clock.now < deadline else { return response }
    try await clock.sleep(for: .milliseconds(50))
  }
}

extension HTTPClient {
  convenience init(on loop: EventLoop, _ security: ConnectionSecurity?) {
    var configuration = Configuration()
    configuration.security = security
    self.init(on: loop, configuration)
  }

  func get(_ address: SocketAddress, member: UInt64? = nil) async throws(HTTPClientError)
    -> String
  {
    var request = HTTPRequest(.get, "/")
    request.member = member
    return try await self.send(request, to: address, within: .generous).text
  }

  /// The response, or why there is none.
  func outcome(at address: SocketAddress, member: UInt64? = nil) async -> String {
    do { return try await self.get(address, member: member) } catch { return "\(error)" }
  }
}
#endif
