import Raft
import Synchronization

/// The servers of an ``InProcessNetwork``, and the requests in flight to them.
///
/// A request is in the table from its delivery until it ends, and whoever removes it reports its result.
struct ServerTable {
  struct Server {
    let transport: InProcessTransport
    let endpoint: ServerEndpoint
    let address: String
  }

  struct Exchange {
    let connection: ServerConnection
    let receiver: Server
    let fail: @Sendable (TransportError) -> Void
    /// The task that handles the request at the receiver.
    var work: Task<Void, Never>?
  }

  var isolated: Set<String> = []
  var exchanges: [UInt64: Exchange] = [:]
  /// An array, since there are only a few servers.
  private var servers: [Server] = []
  private var nextNumber: UInt64 = 0

  mutating func add(_ transport: InProcessTransport, _ endpoint: ServerEndpoint, at address: String)
    throws(TransportError)
  {
    let address = address.lowercased()
    guard !transport.isClosed.load(ordering: .relaxed) else { throw Self.closed }
    guard !address.hasSuffix(":0") else {
      throw .unreachable("\(address) has no port: any number but 0 will do")
    }
    guard !self.servers.contains(where: { $0.address == address }) else {
      throw .unreachable("\(address) is in use by another server")
    }
    self.servers.append(Server(transport: transport, endpoint: endpoint, address: address))
  }

  /// Closes a transport; returns its requests in both directions, its node, and who notices its end.
  mutating func remove(_ transport: InProcessTransport) -> ([Exchange], NodeID?, [ServerEndpoint]) {
    let id = self.server(of: transport)?.endpoint.id
    let peers = self.servers.filter {
      $0.transport !== transport && self.isOpen(transport, $0.transport)
    }
    transport.isClosed.store(true, ordering: .relaxed)
    self.servers.removeAll { $0.transport === transport }
    let exchanges = self.take {
      $0.connection.transport === transport || $0.receiver.transport === transport
    }
    return (exchanges, id, peers.map(\.endpoint))
  }

  /// Removes these requests, and returns them in their order.
  mutating func take(where isTaken: (Exchange) -> Bool) -> [Exchange] {
    self.exchanges.filter { isTaken($0.value) }.keys.sorted().compactMap {
      self.exchanges.removeValue(forKey: $0)
    }
  }

  /// Enters a request, unless it cannot be delivered.
  mutating func begin(
    on connection: ServerConnection, fail: @escaping @Sendable (TransportError) -> Void
  ) throws(TransportError) -> (number: UInt64, receiver: Server) {
    guard !connection.isClosed.load(ordering: .relaxed),
      !connection.transport.isClosed.load(ordering: .relaxed)
    else { throw Self.closed }
    guard let receiver = self.servers.first(where: { $0.address == connection.address }),
      self.isOpen(connection.transport, receiver.transport)
    else { throw .unreachable("\(connection.address) is cut off or does not run") }
    self.nextNumber += 1
    self.exchanges[self.nextNumber] = Exchange(
      connection: connection, receiver: receiver, fail: fail)
    return (self.nextNumber, receiver)
  }

  /// Whether messages travel from one transport to another.
  func isOpen(_ from: InProcessTransport, _ to: InProcessTransport) -> Bool {
    guard from !== to else { return true }
    let ends = [from, to].compactMap(self.server)
    guard !ends.contains(where: { self.isolated.contains($0.address) }) else { return false }
    return ends.count < 2
      || from.network.isOpen(from: ends[0].endpoint.id, to: ends[1].endpoint.id)
  }

  private func server(of transport: InProcessTransport) -> Server? {
    self.servers.first { $0.transport === transport }
  }

  private static let closed = TransportError.unreachable("this side has closed the connection")
}
