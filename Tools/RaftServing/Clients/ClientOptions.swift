package import RaftCommandLine
package import RaftHTTP

/// The options that the client subcommands of all programs share.
package struct ClientOptions: Equatable, Sendable {
  /// The API addresses of the first servers to try; at least one.
  package let cluster: [SocketAddress]
  /// The timeout of a request, including its retries.
  package let timeout: Duration
  /// How results are printed.
  package let format: OutputFormat
  private let certificates: String?
  private let tokenFile: String?

  /// Reads the options, with a program's defaults for `--cluster` and `--timeout`.
  package init(_ arguments: Arguments, server: SocketAddress, seconds: Int) throws(UsageError) {
    self.cluster = try arguments.addresses("cluster") ?? [server]
    self.timeout = .seconds(try arguments.number("timeout", in: 1...3600) ?? seconds)
    self.format = try arguments.choice("format") ?? .text
    self.certificates = arguments.value("tls")
    self.tokenFile = arguments.value("token-file")
  }

  /// Calls `body` with an HTTP client that presents the certificates and the token.
  package func connect(
    _ configuration: HTTPClient.Configuration, _ body: (HTTPClient) async throws -> Report
  ) async throws(Failure) -> Report {
    try await HTTPClient.with(
      configuration.presenting(certificates: self.certificates, tokenFile: self.tokenFile), body)
  }
}

extension HTTPClient.Configuration {
  /// The settings with the credentials of the options `--tls` and `--token-file`.
  package func presenting(certificates: String?, tokenFile: String?) throws(Failure) -> Self {
    var configuration = self
    if let certificates { configuration.security = try .opened(certificates, .require) }
    if let tokenFile {
      guard let bytes = FileContent.bytes(of: tokenFile),
        let token = String(validating: bytes, as: UTF8.self)?
          .split(whereSeparator: \.isWhitespace).first
      else { throw Failure(.unusable, "--token-file: there is no token in \(tokenFile)") }
      configuration.headers = { ["Authorization": "Bearer \(token)"] }
    }
    return configuration
  }
}

extension EventLoop {
  /// Calls `body` with a new event loop, and shuts that down afterwards.
  package static func with<Value>(_ body: (EventLoop) async throws -> Value) async throws(Failure)
    -> Value
  {
    let loop = try await outcome { try EventLoop.start(named: "raft-client") }.get()
    let result = await outcome { try await body(loop) }
    await loop.shutdown()
    return try result.get()
  }
}

extension HTTPClient {
  /// Calls `body` with a client on its own event loop, and closes both afterwards.
  package static func with<Value>(
    _ configuration: Configuration = Configuration(), _ body: (HTTPClient) async throws -> Value
  ) async throws(Failure) -> Value {
    try await EventLoop.with { loop in
      let http = HTTPClient(on: loop, configuration)
      let result = await outcome { try await body(http) }
      await http.close()
      return try result.get()
    }
  }
}

extension Help.Option {
  /// The options `--cluster` and `--timeout`, with a program's defaults.
  package static func client(port: UInt16, seconds: Int) -> [Self] {
    [
      Self(
        "cluster", "ADDRS",
        "API addresses of one or more servers, separated by commas. Default: 127.0.0.1:\(port)."),
      Self("timeout", "SECONDS", "The timeout, including all retries. Default: \(seconds)."),
    ]
  }

  /// The options with the credentials of a client.
  package static let clientSecurity = [
    Self(
      "tls", "DIR",
      "Encrypt the connections. DIR has the trusted authorities ca.crt and, if the servers require "
        + "one, the certificate tls.crt with its key tls.key."),
    Self("token-file", "FILE", "The file with the bearer token for the servers."),
  ]
}
