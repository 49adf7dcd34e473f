import Raft
import RaftConcurrency
import RaftHTTP
import RaftMemoryStore
import RaftServing
import RaftSockets
import RaftStoreTesting
import TestNetwork
import TestPace
import Testing

@testable import RaftHTTPTransport
@testable import RaftTCPTransport

/// A node behind a loopback port of either transport, over memory stores that survive its restart.
final class RaftServer: Sendable {
  enum Kind: CaseIterable {
    case tcp, http
  }

  private struct Running: Sendable {
    let node: RaftNode<Journal>
    let transport: any Transport
    let port: RaftPort?
    let run: Task<Void, Never>
  }

  static let limit = Duration.generous

  /// The nodes' clock; it waits while the machine is busy with other tests.
  private static let clock = {
    let clock = PatientClock()
    Task { await clock.run() }
    return clock
  }()

  static var configuration: Configuration {
    var configuration = Configuration()
    configuration.heartbeatInterval = .milliseconds(50)
    configuration.electionTimeoutMin = .milliseconds(500)
    configuration.electionTimeoutMax = .milliseconds(1000)
    configuration.readTimeout = .seconds(2)
    // In real time, and for a machine that is busy with other tests.
    configuration.appendTimeout = .seconds(10)
    return configuration
  }

  let id: NodeID
  let lines = Lines()
  /// Only HTTP servers run on it, so that clients and relays of a test can use it.
  let loop: EventLoop
  private let group: UInt64
  private let configuration: Configuration
  private let log = MemoryLogStore()
  private let snapshots = MemorySnapshotStore()
  /// The HTTP transport's port stays open while the node is stopped, and responds for it.
  private let http: (server: HTTPServer, client: HTTPClient)?
  private let handler = Guarded<RaftHTTPHandler?>(nil)
  private let running = Guarded<Running?>(nil)
  private let address = Guarded<String?>(nil)

  /// The node is started by ``start(_:)``.
  init(
    _ id: NodeID, _ kind: Kind, _ configuration: Configuration, group: UInt64, on loop: EventLoop
  ) async throws {
    (self.id, self.group, self.configuration) = (id, group, configuration)
    self.loop = loop
    guard kind == .http else {
      self.http = nil
      return
    }
    let handler = self.handler
    let server = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, .raftPort()) {
      request in
      await handler.withLock { $0 }?.respond(to: request)
        ?? .text("not started", .serviceUnavailable)
    }
    self.http = (server, HTTPClient(on: loop))
    self.address.withLock { $0 = server.address.description }
  }

  private func current<Value>(_ part: (Running) -> Value?) -> Value {
    guard let value = self.running.withLock({ $0 }).flatMap(part) else {
      preconditionFailure("node \(self.id) is not started, or has another transport")
    }
    return value
  }

  var node: RaftNode<Journal> { self.current(\.node) }
  var transport: TCPTransport { self.current { $0.transport as? TCPTransport } }
  var port: RaftPort { self.current(\.port) }
  var member: Member { Member(id: self.id, address: self.address.withLock { $0 } ?? "") }

  func connection(to member: Member) -> any PeerConnection {
    self.current(\.transport).connection(to: member)
  }

  /// Starts a node with what the stores hold, at the port that it had before.
  func start(_ change: (inout TCPTransport.Configuration) -> Void = { _ in }) async throws {
    var configuration = TCPTransport.Configuration()
    configuration.log = { self.lines.add($0) }
    change(&configuration)
    let transport: any Transport =
      if let http {
        HTTPTransport(over: http.client, for: Journal.self, snapshots: .pieces(bytesMax: 100))
      } else {
        try TCPTransport(for: Journal.self, configuration)
      }
    let node = try RaftNode(
      id: self.id, machine: Journal(), logStore: self.log, snapshotStore: self.snapshots,
      transport: transport, configuration: self.configuration, clock: Self.clock,
      seed: self.id.rawValue)
    let tcp = transport as? TCPTransport
    let port = if let tcp { try await self.open(tcp, node) } else { RaftPort?.none }
    let run = Task { () async -> Void in
      do throws(NodeFailure) {
        if let tcp { try await tcp.run(node) } else { try await node.run() }
      } catch {
        preconditionFailure("node \(node.id) stopped: \(error)")
      }
    }
    if tcp == nil { self.handler.withLock { $0 = RaftHTTPHandler(node) } }
    self.running.withLock { $0 = Running(node: node, transport: transport, port: port, run: run) }
    // A recovering node rejects messages as busy. This call has no effect but to wait for the core.
    try? await node.allowLogReversion(of: node.id)
  }

  /// Opens the server's former port, or a free one at its first start.
  private func open(_ transport: TCPTransport, _ node: RaftNode<Journal>) async throws -> RaftPort {
    let address: String = try self.address.withLock { $0 } ?? "\(SocketAddress.freePort())"
    let port: RaftPort = try await transport.open(address, for: node, group: self.group)
    self.address.withLock { $0 = port.address }
    return port
  }

  /// Stops the node, and closes all that a TCP transport had open.
  func stop() async {
    guard let running = self.running.withLock({ $0.take() }) else { return }
    await running.node.shutdown()
    await running.run.value
    await running.port?.close()
    await (running.transport as? TCPTransport)?.close()
  }

  func close() async {
    await self.stop()
    await self.http?.client.close()
    await self.http?.server.shutdown(within: .zero)
  }

  /// Waits until this server has applied the leader's whole log, and returns its lines.
  func lines(caughtUpWith leader: RaftNode<Journal>) async throws -> [String] {
    let last = try #require(leader.metrics.lastLogID)
    try await self.node.wait(for: .applied(atLeast: last.index), within: Self.limit)
    return try await self.node.read(.local) { $0.lines }
  }
}

/// Runs the body with started servers 1 to `count`, and stops all whatever comes of it.
func withServers(
  _ count: UInt64, _ configuration: Configuration = RaftServer.configuration,
  using kind: RaftServer.Kind = .tcp, group: UInt64 = 0,
  over change: @Sendable (NodeID, inout TCPTransport.Configuration) -> Void = { _, _ in },
  _ body: ([RaftServer]) async throws -> Void
) async throws {
  try await withLoop { loop in
    var servers: [RaftServer] = []
    for id in (1...count).map({ NodeID($0) }) {
      servers.append(try await RaftServer(id, kind, configuration, group: group, on: loop))
    }
    try await withCleanup {
      for server in servers { try await server.start { change(server.id, &$0) } }
      try await body(servers)
    } cleanup: {
      for server in servers { await server.close() }
    }
  }
}

/// Bootstraps a cluster of all servers; the first one leads it.
func found(_ servers: [RaftServer]) async throws -> RaftNode<Journal> {
  let leader = servers[0].node
  try await leader.bootstrap(with: servers.map(\.member))
  // Only the founder has a membership, so no other campaigns before it leads.
  _ = try await leader.wait(for: .servingLeader, within: RaftServer.limit)
  return leader
}
