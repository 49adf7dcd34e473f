public import Raft
import RaftConcurrency
import Synchronization

/// The transport of one server or client in an ``InProcessNetwork``, without sockets or threads.
///
/// ```swift
/// options.makeTransport = { network.makeTransport() }
/// ```
///
/// Servers are found by their addresses. Timeouts run on the network's clock, or else the system's.
public final class InProcessTransport: ServerTransport {
  /// The executor of the node's core, and of the requests that arrive.
  public let executor: any TaskExecutor
  let network: InProcessNetwork
  /// It changes under the lock of the network's table.
  let isClosed = Atomic(false)

  init(_ network: InProcessNetwork, on executor: any TaskExecutor) {
    (self.network, self.executor) = (network, executor)
  }

  /// Makes the endpoint reachable at this address.
  ///
  /// - Throws: `TransportError` if the address is in use or has the port 0, or the transport is closed.
  public func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
    try self.network.servers.withLock { try $0.add(self, endpoint, at: address) }
    return address
  }

  /// Returns a connection to the server at the member's address.
  public func connection(to member: Member) -> any PeerConnection {
    ServerConnection(from: self, to: member.address)
  }

  /// Sends a service call once, and returns the body of the response.
  public func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    let response = try await ServerConnection(from: self, to: address).ask(within: limit) {
      try await $0.respond(toCall: name, body)
    }
    guard let response else { throw .unsupported("the call '\(name)'") }
    return response
  }

  /// Cuts the transport off for good, as the crash of its process would.
  ///
  /// Nothing leaves or reaches it afterwards, requests in flight fail, the other servers learn that its
  /// connections ended, and another transport can serve at its address.
  public func disconnect() {
    let (exchanges, id, peers) = self.network.servers.withLock { $0.remove(self) }
    for exchange in exchanges {
      exchange.fail(.connectionLost("the transport of one side was closed"))
      if exchange.receiver.transport === self { exchange.work?.cancel() }
    }
    if let id { for peer in peers { peer.connectionEnded(with: id) } }
  }

  /// Disconnects the transport.
  public func close() async { self.disconnect() }
}

extension InProcessNetwork {
  /// Creates the transport for one start of a server, or for a client that only makes calls.
  ///
  /// - Parameter executor: Runs the server's core and the requests that arrive for it.
  public func makeTransport(on executor: any TaskExecutor = globalConcurrentExecutor)
    -> InProcessTransport
  {
    InProcessTransport(self, on: executor)
  }

  /// Cuts the server at this address off from all servers and clients, also after its restarts.
  public func isolate(address: String) {
    self.servers.withLock { _ = $0.isolated.insert(address.lowercased()) }
  }

  /// Ends the isolation of the server at this address.
  public func heal(address: String) {
    self.servers.withLock { _ = $0.isolated.remove(address.lowercased()) }
  }
}
