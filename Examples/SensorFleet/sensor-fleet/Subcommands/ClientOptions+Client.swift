import RaftCommandLine
import RaftHTTP
import RaftServing

extension ClientOptions {
  init(_ arguments: Arguments) throws(UsageError) {
    try self.init(arguments, server: .loopback(port: 23001), seconds: 20)
  }

  /// Calls the body with a client of the fleet, and closes the client afterwards.
  func withClient(_ body: (FleetClient) async throws -> Report) async throws(Failure) -> Report {
    try await self.connect(.fleet) {
      try await body(FleetClient(self.cluster, http: $0, timeout: self.timeout))
    }
  }
}

extension HTTPClient.Configuration {
  /// The settings of the fleet's clients.
  static let fleet = Self(limits: .replication, connectionsPerServer: 256, idlePerServer: 256)
}
