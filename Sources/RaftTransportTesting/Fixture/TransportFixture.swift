internal import Raft
internal import RaftConcurrency
internal import RaftStoreTesting

/// What a case works with: servers in a network, and calls between them.
final class TransportFixture: Sendable {
  typealias Opening =
    @Sendable (RaftNode<NoOpMachine>, String?) async throws -> TransportDoor

  /// The functions of a ``ServerTransportFactory``.
  struct Services {
    let makeTransport: @Sendable () async throws -> any ServerTransport
    let serve: @Sendable (ServerEndpoint, String?) async throws -> TransportDoor
  }

  /// The longest wait for something that must happen.
  let timeout: Duration
  /// The limit of a call that must end for another reason; if a slow machine reached it, the case would
  /// miss a transport that fails to end the call.
  var longTimeout: Duration { max(self.timeout * 4, .seconds(120)) }
  /// The limit of the factory.
  let commandBytesMax: Int?
  /// Whether nodes learn of ended connections.
  let reportsEndedConnections: Bool
  /// Cuts the links, or mends them; `nil` if the factory cannot.
  let setCut: (@Sendable (Bool) async throws -> Void)?
  /// `nil` if the transports are not those of servers.
  let services: Services?
  /// Opens the transport of a node that the case runs.
  let openRunning: @Sendable (RaftNode<TrialMachine>, String?) async throws -> TransportDoor
  private let open: Opening
  private let cleanups = Guarded<[@Sendable () async -> Void]>([])
  private let servers = Guarded<[TestServer]>([])

  init<Factory: TransportFactory>(
    of factory: Factory, in network: Factory.Network, waitingAtMost timeout: Duration
  ) {
    self.timeout = timeout
    self.commandBytesMax = factory.commandBytesMax
    self.reportsEndedConnections = factory.reportsEndedConnections
    self.open = { try await factory.open($0, at: $1, in: network) }
    self.openRunning = { try await factory.open($0, at: $1, in: network) }
    self.setCut = (factory as? any CuttingTransportFactory)?.cutter(of: network)
    self.services = (factory as? any ServerTransportFactory)?.services(in: network)
  }

  /// Opens a server, at this address if there is one.
  func server(_ id: NodeID, at address: String? = nil) async throws -> TestServer {
    try await self.server(id) { try await self.open($0, address) }
  }

  /// Opens a server whose node the closure makes reachable.
  func server(_ id: NodeID, opening open: (RaftNode<NoOpMachine>) async throws -> TransportDoor)
    async throws -> TestServer
  {
    let server = try await TestServer(id, waitingAtMost: self.timeout, opening: open)
    self.servers.withLock { $0.append(server) }
    return server
  }

  /// Opens two servers, and a connection from the first to the second.
  func pair() async throws -> (connection: any PeerConnection, peer: TestServer) {
    let own = try await self.server(1)
    let peer = try await self.server(2)
    return (own.connection(to: peer), peer)
  }

  /// Begins a call.
  func call<Response: Sendable>(
    _ name: String, _ body: @escaping @Sendable () async throws(TransportError) -> Response
  ) -> Call<Response> {
    Call(name, waitingAtMost: self.timeout, body)
  }

  /// Stops a server before the end of the case.
  func stop(_ server: TestServer) async {
    self.servers.withLock { $0.removeAll { $0 === server } }
    await server.stop()
  }

  /// Runs the closure at the end of the case, before those that were added earlier.
  func atClose(_ cleanup: @escaping @Sendable () async -> Void) {
    self.cleanups.withLock { $0.append(cleanup) }
  }

  /// Stops all servers.
  func close() async {
    for server in self.servers.withLock({ $0 }) { await server.stop() }
    for cleanup in self.cleanups.withLock({ $0 }).reversed() { await cleanup() }
  }
}

extension ServerTransportFactory {
  fileprivate func services(in network: any Sendable) -> TransportFixture.Services? {
    guard let network = network as? Network else { return nil }
    return TransportFixture.Services(
      makeTransport: { try await self.makeTransport(in: network) },
      serve: { try await self.serve($0, at: $1, in: network) })
  }
}

extension CuttingTransportFactory {
  fileprivate func cutter(
    of network: any Sendable
  ) -> (@Sendable (Bool) async throws -> Void)? {
    guard let network = network as? Network else { return nil }
    return { isCut in
      if isCut { try await self.cut(network) } else { try await self.mend(network) }
    }
  }
}
