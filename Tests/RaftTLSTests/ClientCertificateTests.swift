#if TLS
import RaftCommandLine
import RaftFiles
import RaftHTTP
import RaftHTTPTransport
import RaftTLS
import TestPace
import Testing

@Suite("An application's port admits configured clients", .realTime, .timeLimit(.minutes(5)))
struct ClientCertificateTests {
  /// Calls the body with the responses to several clients.
  private func serve(
    _ configuration: HTTPServer.Configuration, _ mode: ConnectionSecurity.Mode = .require,
    _ body: (_ responses: [String: String]) -> Void
  ) async throws {
    try await withServer { directory, certificates, loop, _ in
      let files = SystemFileSystem()
      try directory.makeDirectory("bare")
      try files.replaceFile(
        at: "\(directory.path)/bare/ca.crt", with: files.readFile(at: "\(certificates.path)/ca.crt")
      )
      let clients: [String: ConnectionSecurity?] = [
        "named": try certificates.client("billing"), "plain": nil,
        "bare": try .tls(certificates: "\(directory.path)/bare"),
        "allowing": try .tls(certificates: certificates.issue(.client("late")), mode: .allow),
      ]
      var configuration = configuration
      configuration.security = try certificates.member(1)
      configuration.security?.mode = mode
      let server = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, configuration) {
        .text($0.identity?.isAuthenticated == true ? "known" : "anonymous")
      }
      var responses: [String: String] = [:]
      for (name, security) in clients {
        responses[name] = await HTTPClient(on: loop, security).outcome(at: server.address)
      }
      body(responses)
    }
  }

  @Test(
    "By default, no mode admits a client without a certificate",
    arguments: [nil, .required] as [HTTPServer.ClientCertificate?])
  func required(choice: HTTPServer.ClientCertificate?) async throws {
    for mode in ConnectionSecurity.Mode.allCases {
      var configuration = HTTPServer.Configuration()
      configuration.clientCertificate = choice
      try await self.serve(configuration, mode) { responses in
        let admitted = responses.filter { ["known", "anonymous"].contains($0.value) }
        let late = mode == .require ? [:] : ["allowing": "known"]
        #expect(admitted == late.merging(["named": "known"]) { first, _ in first })
        #expect(responses["bare"] == "this port needs a client certificate\n")
      }
    }
  }

  @Test("The application's screen sees only clients with a certificate, and still decides")
  func screened() async throws {
    var configuration = HTTPServer.Configuration()
    configuration.clientCertificate = .required
    configuration.screen = { .reject(.text("not \($0.identity?.name ?? "you")", .forbidden)) }
    try await self.serve(configuration) { responses in
      #expect(responses["named"] == "not billing")
      #expect(responses["bare"] == "this port needs a client certificate\n")
    }
  }

  @Test("A port can choose to admit all")
  func optional() async throws {
    var configuration = HTTPServer.Configuration()
    configuration.clientCertificate = .optional
    try await self.serve(configuration) { responses in
      #expect(responses["named"] == "known" && responses["bare"] == "anonymous")
    }
  }

  @Test("A raft port checks its peers itself")
  func raftPort() async throws {
    try await self.serve(.raftPort()) { responses in
      #expect(responses["bare"] == "this port needs the certificate of a member\n")
    }
  }
}
#endif
