public import Raft
public import RaftHTTP
internal import RaftSockets

/// Carries Raft messages as JSON over HTTP/1.1.
///
/// A member's address is the `host:port` of its raft port, where a ``RaftHTTPHandler`` responds.
/// Several requests to one member run at once, each on its own connection. All methods may be
/// called from any thread.
public final class HTTPTransport: Transport {
  private let client: any HTTPRequestSender
  private let payloads: PayloadForm
  private let bodyBytesMax: Int
  private let sending: SnapshotSending
  private let pace: SnapshotRateLimiter

  /// Creates a transport over an HTTP client; close the client yourself after the node has stopped.
  ///
  /// - Parameters:
  ///   - client: Sends the requests to all members.
  ///   - machine: The state machine's type. Commands of the media type `application/json` are sent
  ///     verbatim, all others in Base64.
  ///   - snapshots: How snapshots are sent.
  ///   - snapshotBytesPerSecondMax: How many bytes of snapshots this server sends a second, to all
  ///     members together, at least 1; `nil` for no limit. With too low a limit a snapshot never
  ///     arrives: sending it must not take longer than `Configuration.snapshotTimeout`.
  ///   - bodyBytesMax: The largest body that the other servers accept.
  public convenience init<Machine: StateMachine>(
    over client: HTTPClient, for machine: Machine.Type, snapshots: SnapshotSending = .standard,
    snapshotBytesPerSecondMax: Int? = nil,
    bodyBytesMax: Int = HTTPLimits.replication.bodyBytes
  ) {
    self.init(
      sending: client, for: machine, snapshots: snapshots,
      snapshotBytesPerSecondMax: snapshotBytesPerSecondMax, bodyBytesMax: bodyBytesMax)
  }

  /// Creates a transport over any HTTP client, for instance one with TLS.
  ///
  /// The other servers need a server that speaks the same, and passes its requests on to a
  /// ``RaftHTTPHandler``.
  ///
  /// - Parameters:
  ///   - client: Sends the requests to all members.
  ///   - machine: The state machine's type.
  ///   - snapshots: How snapshots are sent.
  ///   - snapshotBytesPerSecondMax: How many bytes of snapshots this server sends a second, to all
  ///     members together, at least 1; `nil` for no limit.
  ///   - bodyBytesMax: The largest body that the other servers accept.
  public init<Machine: StateMachine>(
    sending client: some HTTPRequestSender, for machine: Machine.Type,
    snapshots: SnapshotSending = .standard,
    snapshotBytesPerSecondMax: Int? = nil,
    bodyBytesMax: Int = HTTPLimits.replication.bodyBytes
  ) {
    self.client = client
    self.payloads = PayloadForm(mediaType: Machine.mediaType)
    self.bodyBytesMax = bodyBytesMax
    self.sending = snapshots
    precondition(
      snapshotBytesPerSecondMax ?? 1 > 0, "snapshotBytesPerSecondMax is at least 1, or nil")
    self.pace = SnapshotRateLimiter(bytesPerSecondMax: snapshotBytesPerSecondMax)
  }

  /// The longest command that fits into a body: almost three quarters of it, because of Base64.
  public var commandBytesMax: Int? { max(0, self.bodyBytesMax - Self.envelopeBytes) / 4 * 3 }

  /// More than an append with one entry needs beside its command.
  private static let envelopeBytes = 1024

  /// Makes a connection to a member; it connects when the first message is sent.
  public func connection(to member: Member) -> any PeerConnection {
    HTTPPeerConnection(
      to: member, over: self.client, payloads: self.payloads, bodyBytesMax: self.bodyBytesMax,
      sending: self.sending, pace: self.pace)
  }
}
