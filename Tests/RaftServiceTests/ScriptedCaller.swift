import Raft
import RaftMemoryStore
import RaftTesting

@testable import RaftCluster
@testable import RaftService

/// Passes calls to a function, which can send them on to the test's servers.
struct ScriptedCaller: ServiceCaller {
  typealias Send = @Sendable (_ address: String) async throws(TransportError) -> [UInt8]

  let base: any ServiceCaller
  let handle: @Sendable (String, ClientRequest, Send) async throws(TransportError) -> [UInt8]

  init<Server>(
    in cluster: TestCluster<Server>,
    _ handle:
      @escaping @Sendable (String, ClientRequest, Send) async throws(TransportError) -> [UInt8]
  ) {
    self.base = cluster.network.makeTransport(
      on: cluster.clock.taskExecutor ?? globalConcurrentExecutor)
    self.handle = handle
  }

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    guard let request = try? ClientMessage<ClientRequest>(body).header else { throw .timedOut }
    return try await self.handle(address, request) { address throws(TransportError) in
      try await self.base.call(name, body, at: address, member: member, within: limit)
    }
  }
}
