import Raft
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftMemoryStore
import RaftSockets
import TestNetwork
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
    let nodes = try members.map { member in
      let node = try RaftNode(
        id: member.id, machine: Journal(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(),
        transport: HTTPTransport(sending: client, for: Journal.self),
        configuration: RaftServer.configuration, clock: RaftServer.clock)
      client.connect(try SocketAddress(parsing: member.address), to: RaftHTTPHandler(node))
      return node
    }
    try await withThrowingTaskGroup(of: Void.self) { group in
      for node in nodes { group.addTask { try await node.run() } }
      try await nodes[0].bootstrap(with: members)
      try await nodes[0].wait(for: .servingLeader, within: RaftServer.limit)
      _ = try await nodes[0].write("1")
      for node in nodes {
        let lines = try await node.read(.linearizable) { $0.lines }
        #expect(lines == ["1"])
      }
      group.cancelAll()
    }
  }
}
