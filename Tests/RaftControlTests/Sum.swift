import RaftService
import TestServers

struct Sum: SynchronousStateMachine, Codable {
  var value = 0

  mutating func apply(_ number: Int, in context: ApplyContext) { self.value += number }
}

/// Calls the body with ready hosts that allow operators.
func withHosts(
  _ count: Int,
  _ body: ([RaftHost<Sum>], _ addresses: [String], _ directory: String) async throws -> Void
) async throws {
  try await LoopbackCluster<RaftHost<Sum>>.run(addresses: count) { cluster in
    let hosts = try await cluster.startHosts { _ in
      Sum()
    } configure: {
      $0.server.allowsOperators = true
    }
    try await body(hosts, cluster.addresses, cluster.directory)
  }
}
