import RaftCommandLine
import RaftHTTP
import RaftServing

extension ClientOptions {
  init(_ arguments: Arguments, server: SocketAddress = .loopback(port: 21001)) throws(UsageError) {
    try self.init(arguments, server: server, seconds: 15)
  }

  /// Calls `body` with a client of the cluster, and closes the client afterwards.
  func withClient(_ body: (KVClient) async throws -> Report) async throws(Failure) -> Report {
    let timeout = KVClient.Timeouts(total: self.timeout, attempt: min(self.timeout, .seconds(5)))
    return try await self.connect(.kv) {
      try await body(KVClient(self.cluster, http: $0, timeout: timeout))
    }
  }
}

extension HTTPClient.Configuration {
  /// A connection for each request in flight at the highest `--concurrency`.
  static let kv = Self(connectionsPerServer: 1024, idlePerServer: 1024)
}
