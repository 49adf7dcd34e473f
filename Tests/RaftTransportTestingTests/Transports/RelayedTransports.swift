import Raft
import RaftSockets
import RaftTransportTesting
import TestPace

/// Transports over sockets, with a relay before each port that can hold all bytes back.
struct RelayedTransports<Base: TransportFactory>: CuttingTransportFactory
where Base.Network == Void {
  /// The thread of the relays, and the gate through which all bytes go.
  struct Network: Sendable {
    let loop: EventLoop
    let gate = Gate(isOpen: true)
  }

  let base: Base
  var commandBytesMax: Int? { self.base.commandBytesMax }
  var reportsEndedConnections: Bool { self.base.reportsEndedConnections }

  func makeNetwork() throws -> Network { Network(loop: try EventLoop.start(named: "test-relay")) }

  func open<Machine: StateMachine>(
    _ node: RaftNode<Machine>, at address: String?, in network: Network
  ) async throws -> TransportDoor {
    precondition(address == nil, "a relay does not start again")
    let endpoint = try await self.base.open(node, at: nil, in: ())
    let target = try SocketAddress(parsing: endpoint.address)
    let listener = try await Listener.bind(to: .loopback(port: 0), on: network.loop) { accepted in
      let near = AsyncConnection(accepted)
      Task { await Self.relay(near, to: target, in: network) }
    }
    return TransportDoor(
      address: "\(listener.address)", transport: endpoint.transport, close: endpoint.close)
  }

  func removeNetwork(_ network: Network) async {
    network.gate.open()
    await network.loop.shutdown()
  }

  func cut(_ network: Network) { network.gate.close() }

  func mend(_ network: Network) { network.gate.open() }

  private static func relay(
    _ near: AsyncConnection, to target: SocketAddress, in network: Network
  ) async {
    await network.gate.pass()
    guard
      let far = try? await AsyncConnection.connect(
        to: target, on: network.loop, within: .generous)
    else { return await near.close() }
    let responses = Task { await Self.pump(from: far, to: near, through: network.gate) }
    await Self.pump(from: near, to: far, through: network.gate)
    await responses.value
  }

  private static func pump(
    from source: AsyncConnection, to target: AsyncConnection, through gate: Gate
  ) async {
    while let bytes = try? await source.read() {
      await gate.pass()
      guard (try? await target.write(bytes)) != nil else { break }
    }
    await gate.pass()
    await target.close()
  }
}
