import Raft
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftSockets
import TestNetwork
import TestNodes
import TestPace
import Testing

/// An HTTP client that is not the package's: it has no connections, but hands each request to the
/// handler of its address.
private final class Switchboard: HTTPRequestSender {
  private let handlers = Guarded<[SocketAddress: RaftHTTPHandler]>([:])

  func connect(_ address: SocketAddress, to handler: RaftHTTPHandler) {
    self.handlers.withLock { $0[address] = handler }
  }

  func send(
    _ request: HTTPRequest, to address: SocketAddress, within limit: Duration
  ) async throws(HTTPClientError) -> HTTPResponse {
    guard let handler = self.handlers.withLock({ $0[address] }) else {
      throw .unreachable(address, reason: "nobody is connected")
    }
    return await handler.respond(to: request)
  }
}

@Suite("HTTP clients of others", .realTime)
struct ForeignClientTests {
  @Test("A cluster replicates over any client that sends requests")
  func cluster() async throws {
    let client = Switchboard()
    let members = [1, 2, 3].map { Member(id: $0, address: "127.0.0.1:\($0)") }
    let cluster = InProcessCluster<Journal>()
    cluster.configuration.electionTimeoutMin = .milliseconds(500)
    cluster.configuration.electionTimeoutMax = .milliseconds(1000)
    cluster.configuration.appendTimeout = .seconds(10)
    try await cluster.run {
      for member in members {
        let transport = HTTPTransport(sending: client, for: Journal.self)
        let node = try cluster.start(member.id, machine: Journal(), transport: transport)
        client.connect(try SocketAddress(parsing: member.address), to: RaftHTTPHandler(node))
      }
      try await cluster.node(1).bootstrap(with: members)
      _ = try await cluster.leader(among: [1]).write("1")
      for node in cluster.nodes {
        let lines = try await node.read(.linearizable) { $0.lines }
        #expect(lines == ["1"])
      }
    }
  }
}
