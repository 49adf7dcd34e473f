import Raft
import RaftConcurrency
import RaftMemoryStore
import TestNetwork

@testable import RaftTCPTransport

/// A node behind a raft port, over memory stores that survive its restart.
final class RaftServer: JournalServer {
  private struct Life: Sendable {
    let node: RaftNode<Journal>
    let transport: TCPTransport
    let port: RaftPort
    let run: Task<Void, Never>
  }

  /// Below those that the system gives away, so that a server finds its port free again.
  private static let ports: Range<UInt16> = 10_000..<30_000

  let id: NodeID
  let lines = Lines()
  private let group: UInt64
  private let configuration: Configuration
  private let log = MemoryLogStore()
  private let snapshots = MemorySnapshotStore()
  private let life = Guarded<Life?>(nil)
  private let address = Guarded<String?>(nil)

  /// The node is started by ``start(_:)``.
  init(_ id: NodeID, _ configuration: Configuration = RaftServer.configuration, group: UInt64 = 0) {
    (self.id, self.group) = (id, group)
    self.configuration = configuration
  }

  private var current: Life {
    guard let life = self.life.withLock({ $0 }) else { preconditionFailure("not started") }
    return life
  }

  var node: RaftNode<Journal> { self.current.node }
  var transport: TCPTransport { self.current.transport }
  var port: RaftPort { self.current.port }
  var member: Member { Member(id: self.id, address: self.port.address) }

  func connection(to member: Member) -> any PeerConnection { self.transport.connection(to: member) }

  /// Starts a node with what the stores hold, at the port that it had before.
  func start(_ change: (inout TCPTransport.Configuration) -> Void = { _ in }) async throws {
    var configuration = TCPTransport.Configuration()
    configuration.log = { self.lines.add($0) }
    change(&configuration)
    let transport = try TCPTransport(for: Journal.self, configuration)
    let node = try RaftNode(
      id: self.id, machine: Journal(), logStore: self.log, snapshotStore: self.snapshots,
      transport: transport, configuration: self.configuration, clock: Self.clock,
      seed: self.id.rawValue)
    let port = try await self.open(transport, node)
    let run = Task { () async -> Void in
      do throws(NodeFailure) {
        try await transport.run(node)
      } catch {
        preconditionFailure("node \(node.id) stopped: \(error)")
      }
    }
    let life = Life(node: node, transport: transport, port: port, run: run)
    self.life.withLock { $0 = life }
    await self.waitUntilServing()
  }

  private func open(
    _ transport: TCPTransport, _ node: RaftNode<Journal>
  ) async throws(TCPTransportError) -> RaftPort {
    if let address = self.address.withLock({ $0 }) {
      return try await transport.open(address, for: node, group: self.group)
    }
    var failure: TCPTransportError?
    for _ in 0..<20 {
      do throws(TCPTransportError) {
        let port = try await transport.open(
          "127.0.0.1:\(UInt16.random(in: Self.ports))", for: node, group: self.group)
        self.address.withLock { $0 = port.address }
        return port
      } catch {
        failure = error
      }
    }
    throw failure ?? TCPTransportError(TransportError.timedOut)
  }

  /// Stops the node and closes all that it had open.
  func stop() async {
    guard let life = self.life.withLock({ $0.take() }) else { return }
    await life.node.shutdown()
    await life.run.value
    await life.port.close()
    await life.transport.close()
  }
}

/// Runs the body with started servers 1 to `count`, and stops all whatever comes of it.
func withServers(
  _ count: UInt64, _ configuration: Configuration = RaftServer.configuration, group: UInt64 = 0,
  over change: @Sendable (NodeID, inout TCPTransport.Configuration) -> Void = { _, _ in },
  _ body: ([RaftServer]) async throws -> Void
) async throws {
  let servers = (1...count).map { RaftServer(NodeID($0), configuration, group: group) }
  try await withCleanup {
    for server in servers { try await server.start { change(server.id, &$0) } }
    try await body(servers)
  } cleanup: {
    for server in servers { await server.stop() }
  }
}
