public import Raft

/// A server's transport with its open port.
public struct TransportDoor: Sendable {
  /// Where other servers reach the node.
  public let address: String
  /// How the node reaches other servers.
  public let transport: any Transport
  /// Closes the port and the transport, and returns when both are closed.
  public let close: @Sendable () async -> Void

  /// Describes an open transport.
  ///
  /// - Parameters:
  ///   - address: Where other servers reach the node; it becomes the address of a `Member`.
  ///   - transport: How the node reaches other servers.
  ///   - close: Closes the port and the transport, and returns when both are closed.
  public init(
    address: String, transport: any Transport, close: @escaping @Sendable () async -> Void
  ) {
    self.address = address
    self.transport = transport
    self.close = close
  }
}

/// The usual name for ``TransportDoor``.
public typealias TransportEndpoint = TransportDoor

/// Makes the transports for the suite.
///
/// Each case gets a network of its own, opens two or three servers in it, perhaps one of them
/// again, and then has the network removed. Cases may run at the same time.
///
/// Also conform to ``CuttingTransportFactory`` if links can be cut.
public protocol TransportFactory: Sendable {
  /// What the servers of one case share, for example a thread; `Void` if they share nothing.
  associatedtype Network: Sendable

  /// The largest command, in bytes, that one append may carry, or less; `nil`, the default, if the
  /// transport has no such limit.
  ///
  /// A command of twice this length must be rejected.
  var commandBytesMax: Int? { get }

  /// Whether a node learns through `RaftNode.connectionEnded(with:)` that a peer's process has
  /// ended; `true` unless you say otherwise.
  ///
  /// Say `false` if the transport has no connections that end with the process.
  var reportsEndedConnections: Bool { get }

  /// Makes a network without servers.
  func makeNetwork() async throws -> Network

  /// Opens a server's transport, and makes the node reachable.
  ///
  /// Pass messages to the node as usual, but do not run it: the case does, or responds in its place.
  ///
  /// - Parameters:
  ///   - node: The node that gets the messages.
  ///   - address: Where an earlier server was reached, which is closed and now starts again; `nil`
  ///     for a new address.
  ///   - network: The network of the case.
  func open<Machine: StateMachine>(
    _ node: RaftNode<Machine>, at address: String?, in network: Network
  ) async throws -> TransportDoor

  /// Removes a network; its servers are closed.
  func removeNetwork(_ network: Network) async throws
}

extension TransportFactory {
  /// No limit.
  public var commandBytesMax: Int? { nil }

  /// The contract asks for it.
  public var reportsEndedConnections: Bool { true }
}

extension TransportFactory where Network == Void {
  /// Does nothing: the servers share nothing.
  public func makeNetwork() {}

  /// Does nothing: the servers share nothing.
  public func removeNetwork(_ network: Void) {}
}

/// Transports whose links can be cut.
public protocol CuttingTransportFactory: TransportFactory {
  /// Lets nothing through between the servers of this network any more; connections may stay open,
  /// as after a cable was pulled.
  func cut(_ network: Network) async throws

  /// Repairs the links.
  func mend(_ network: Network) async throws
}
