/// A transport over any function that carries a `Codable` request to a member, and its response back.
///
/// The function is all that a network must supply. This type keeps the rest of a transport's contract: it
/// sends snapshots in pieces, ends calls at their timeouts and when their connection closes, and passes on
/// rejections. The other side gives each request to a ``MessageReceiver``. See `docs/advanced/transports.md`.
public struct MessageTransport: Transport {
  /// Sends a request to a member, and returns the response of its ``MessageReceiver``.
  ///
  /// It is called concurrently, and must not block its thread. Its task is cancelled after the timeout. It
  /// throws ``TransportError/unreachable(_:)`` if the request has certainly not arrived. Any error that is
  /// not a ``TransportError`` counts as ``TransportError/connectionLost(_:)``.
  public typealias Exchange =
    @Sendable (_ request: TransportRequest, _ member: Member, _ timeout: Duration) async throws ->
    TransportResponse

  /// The bytes of a message that are set aside for everything but its commands or snapshot piece.
  private static let headerBytes: Int = 16 << 10

  private let messageBytesMax: Int
  private let exchange: Exchange

  /// Creates a transport.
  ///
  /// - Parameters:
  ///   - messageBytesMax: The longest encoded request that the network carries, at least 64 KiB. Commands
  ///     can have almost three quarters of it.
  ///   - exchange: The network.
  public init(messageBytesMax: Int = 32 << 20, exchange: @escaping Exchange) {
    precondition(messageBytesMax >= 64 << 10, "messageBytesMax must be at least 64 KiB")
    self.messageBytesMax = messageBytesMax
    self.exchange = exchange
  }

  /// The longest command that fits into a message, where it is written in Base64.
  public var commandBytesMax: Int? { self.payloadBytesMax - (1 << 10) }

  /// How many bytes of payload fit into a message, after its headers and the overhead of Base64.
  private var payloadBytesMax: Int { (self.messageBytesMax - Self.headerBytes) / 4 * 3 }

  /// Returns a connection whose messages pass through the function.
  public func connection(to member: Member) -> any PeerConnection {
    MessageConnection(to: member, payloadBytesMax: self.payloadBytesMax, over: self.exchange)
  }
}
