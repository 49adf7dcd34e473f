public import RaftSockets

/// Why a request got no response, and whether the server may have processed it.
@nonexhaustive
public enum HTTPClientError: Error, Equatable, Sendable {
  /// No connection could be made; nothing was sent.
  case unreachable(SocketAddress, reason: String)
  /// The connection broke before the response was complete; the server may have processed the
  /// request.
  case connectionLost(SocketAddress, reason: String)
  /// The time limit was exceeded.
  case timeout(SocketAddress, Delivery)
  /// The response is invalid; the server may have processed the request.
  case badResponse(SocketAddress, reason: String)
  /// The response exceeds the client's limits; the server may have processed the request.
  case tooLarge(SocketAddress, reason: String)
  /// The task was cancelled.
  case cancelled(Delivery)
  /// The request is not valid HTTP; nothing was sent.
  case invalidRequest(reason: String)
  /// Too many requests wait for a connection to this server; nothing was sent.
  case overloaded(SocketAddress, waiting: Int)
  /// The client or its loop has been closed.
  case closed(Delivery)

  /// Whether the server may have received a request.
  public enum Delivery: Equatable, Sendable {
    /// No byte was sent: the request can safely be sent again.
    case notSent
    /// The server may have received and processed it.
    case unknown
  }

  /// Whether the server may have received the request.
  public var delivery: Delivery {
    switch self {
    case .unreachable, .invalidRequest, .overloaded: .notSent
    case .connectionLost, .badResponse, .tooLarge: .unknown
    case .timeout(_, let delivery), .cancelled(let delivery), .closed(let delivery): delivery
    }
  }
}

extension HTTPClientError: CustomStringConvertible {
  /// The reason, and whether anything was sent.
  public var description: String {
    let advice =
      switch self.delivery {
      case .notSent: "nothing was sent"
      case .unknown: "the server may have processed the request"
      }
    switch self {
    case .unreachable(let address, let reason):
      // The text of a socket error begins with the address, which is named only once.
      let cause = reason.trimmingPrefix("\(address) could not be reached: ")
        .replacing("\(address) refused", with: "it refused")
      return "\(address) is unreachable: \(cause); \(advice)"
    case .connectionLost(let address, let reason):
      return "the connection to \(address) was lost: \(reason); \(advice)"
    case .timeout(let address, _):
      return "\(address) did not respond in time; \(advice)"
    case .badResponse(let address, let reason):
      return "\(address) sent no valid response: \(reason); \(advice)"
    case .tooLarge(let address, let reason):
      return "the response of \(address) is too large: \(reason); \(advice)"
    case .cancelled:
      return "the request was cancelled; \(advice)"
    case .invalidRequest(let reason):
      return "the request cannot be sent: \(reason); \(advice)"
    case .overloaded(let address, let waiting):
      return "\(waiting) requests already wait for a connection to \(address); \(advice)"
    case .closed:
      return "the HTTP client is closed; \(advice)"
    }
  }
}
