#if TLS
import Raft
import RaftCommandLine
import RaftTLS
import RaftTransportTesting
import TestPace
import Testing

@Suite("Encrypted transports keep every rule", .realTime, .serialized, .timeLimit(.minutes(10)))
final class EncryptedConformanceTests {
  private static let limit = Duration.generous

  private let directory: TemporaryDirectory

  init() throws {
    self.directory = try TemporaryDirectory(prefix: "raft-tls-")
  }

  deinit {
    self.directory.remove()
  }

  @Test(
    "The transport over TLS keeps the rule", arguments: TransportSuite.cases.sampled(oneIn: 5),
    [true, false])
  func tls(_ rule: TransportCase, usesFrames: Bool) async throws {
    let transports = TCPTransports(usesFrames: usesFrames) { [path = self.directory.path] id in
      let own = "\(path)/\(id)"
      try CertificateAuthority(in: path, for: "test")
        .issue(for: .member(id.rawValue), into: own)
      return try .tls(certificates: own)
    }
    try await rule.run(against: transports, waitingAtMost: Self.limit)
  }
}
#endif
