/// A request to a peer failed.
@nonexhaustive
public enum TransportError: Error, Hashable, Sendable {
  /// The peer cannot be reached, and has certainly not received the request.
  case unreachable(String)
  /// The connection broke; the peer may have received the request.
  case connectionLost(String)
  /// No response came in time; the peer may have received the request.
  case timedOut
  /// The peer rejected the message because of its header; pass its rejection on unchanged.
  case refused(ContactRefusal)
  /// The peer is busy, has stopped, or met an error of its own.
  case remote(String)
  /// The message is larger than the peer, or this transport, accepts.
  case tooLarge(String)
  /// The peer, or this transport, does not know this kind of request.
  ///
  /// In response to a pre-vote this counts as consent, so never throw it for a peer that cannot be
  /// reached.
  case unsupported(String)
  /// The response could not be decoded.
  case malformed(String)
}

extension TransportError {
  /// The error for the sender of a message that the receiving node has rejected.
  public init(_ rejection: RequestError) {
    if case .refused(let reason) = rejection {
      self = .refused(reason)
    } else {
      self = .remote(rejection.description)
    }
  }

  /// The failure as the protocol treats it.
  var peerFailure: PeerFailure {
    switch self {
    case .unreachable: .unreachable
    case .connectionLost, .timedOut: .lost
    case .refused: .refused
    case .tooLarge: .tooLarge
    case .remote, .unsupported, .malformed: .remote
    }
  }
}

extension TransportError: CustomStringConvertible {
  /// The failure in words.
  public var description: String {
    switch self {
    case .unreachable(let reason): "the peer cannot be reached: \(reason)"
    case .connectionLost(let reason): "the connection broke: \(reason)"
    case .timedOut: "no response before the timeout"
    case .refused(let rejection): "the peer rejected the message: \(rejection)"
    case .remote(let reason): "the peer failed: \(reason)"
    case .tooLarge(let reason): "the message is too large: \(reason)"
    case .unsupported(let what): "the peer does not know \(what)"
    case .malformed(let reason): "the response could not be decoded: \(reason)"
    }
  }
}
