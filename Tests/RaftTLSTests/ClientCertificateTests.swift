#if TLS
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTP
import RaftHTTPTransport
import RaftTLS
import TestPace
import Testing

@Suite("An application's port admits configured clients", .realTime, .timeLimit(.minutes(5)))
struct ClientCertificateTests {
  /// Calls the body with the responses to several clients, and the server's warnings.
  private func serve(
    _ configuration: HTTPServer.Configuration, _ mode: ConnectionSecurity.Mode = .require,
    _ body: (_ responses: [String: String], _ warnings: [String]) -> Void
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
      let warnings = Guarded<[String]>([])
      var configuration = configuration
      configuration.security = try certificates.member(1)
      configuration.security?.mode = mode
      configuration.warn = { text in warnings.withLock { $0.append(text) } }
      let server = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, configuration) {
        .text($0.identity?.isAuthenticated == true ? "known" : "anonymous")
      }
      var responses: [String: String] = [:]
      for (name, security) in clients {
        responses[name] = await HTTPClient(on: loop, security).outcome(at: server.address)
      }
      body(responses, warnings.withLock { $0 })
    }
  }

  @Test("Where a certificate is required, no mode admits a client without one")
  func required() async throws {
    for mode in ConnectionSecurity.Mode.allCases {
      var configuration = HTTPServer.Configuration()
      configuration.clientCertificate = .required
      try await self.serve(configuration, mode) { responses, warnings in
        let admitted = responses.filter { ["known", "anonymous"].contains($0.value) }
        let late = mode == .require ? [:] : ["allowing": "known"]
        #expect(admitted == late.merging(["named": "known"]) { first, _ in first })
        #expect(responses["bare"] == "this port needs a client certificate\n")
        #expect(warnings.isEmpty)
      }
    }
  }

  @Test("The application's screen sees only clients with a certificate, and still decides")
  func screened() async throws {
    var configuration = HTTPServer.Configuration()
    configuration.clientCertificate = .required
    configuration.screen = { .reject(.text("not \($0.identity?.name ?? "you")", .forbidden)) }
    try await self.serve(configuration) { responses, _ in
      #expect(responses["named"] == "not billing")
      #expect(responses["bare"] == "this port needs a client certificate\n")
    }
  }

  @Test("Without a choice all are admitted, with a warning", arguments: [false, true])
  func optional(isChosen: Bool) async throws {
    var configuration = HTTPServer.Configuration()
    if isChosen { configuration.clientCertificate = .optional }
    try await self.serve(configuration) { responses, warnings in
      #expect(responses["named"] == "known" && responses["bare"] == "anonymous")
      #expect(warnings.map { $0.contains("clientCertificate") } == (isChosen ? [] : [true]))
    }
  }

  @Test("A raft port checks its peers itself, and gets no warning")
  func raftPort() async throws {
    try await self.serve(.raftPort()) { responses, warnings in
      #expect(responses["bare"] == "this port needs the certificate of a member\n")
      #expect(warnings.isEmpty)
    }
  }
}
#endif
