public import Raft

/// Makes transports for servers, on which ``TransportSuite/serverCases`` run too.
///
/// The suite lets each transport serve, and closes it.
public protocol ServerTransportFactory: TransportFactory {
  /// Makes a transport that does not serve yet.
  func makeTransport(in network: Network) async throws -> any ServerTransport

  /// The `host:port` at which a new server is to listen; by default `127.0.0.1:0`.
  func address(for node: NodeID) -> String
}

extension ServerTransportFactory {
  /// A port on the loopback interface that the system chooses.
  public func address(for node: NodeID) -> String { "127.0.0.1:0" }

  /// Makes a transport that serves the node, and knows no service calls.
  public func open<Machine: StateMachine>(
    _ node: RaftNode<Machine>, at address: String?, in network: Network
  ) async throws -> TransportDoor {
    try await self.serve(ServerEndpoint(of: node) { _ in nil }, at: address, in: network)
  }

  func serve(_ endpoint: ServerEndpoint, at address: String?, in network: Network) async throws
    -> TransportDoor
  {
    let transport = try await self.makeTransport(in: network)
    do {
      let address = try await transport.serve(
        endpoint, at: address ?? self.address(for: endpoint.id))
      return TransportDoor(address: address, transport: transport) { await transport.close() }
    } catch {
      await transport.close()
      throw error
    }
  }
}
