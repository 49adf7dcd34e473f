import Raft
import RaftHTTP
import RaftTransportTesting
import Testing

@testable import keyvalue

struct Networks: TransportFactory {
  let commandBytesMax: Int? = 2 << 20
  let reportsEndedConnections: Bool = false

  func open<Machine: StateMachine>(
    _ node: RaftNode<Machine>, at address: String?, in _: Void
  ) async throws -> TransportEndpoint {
    let network = try keyvalue.Network()
    let port: HTTPServer = try await network.listen(at: address ?? "127.0.0.1:0", for: node)
    return TransportEndpoint(address: "\(port.address)", transport: network.transport) {
      await port.shutdown(within: .seconds(1))
      await network.close()
    }
  }
}

@Test(.serialized, arguments: TransportSuite.cases)
func networkKeeps(_ rule: TransportCase) async throws {
  try await rule.run(against: Networks(), waitingAtMost: .seconds(60))
}
