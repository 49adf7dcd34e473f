import RaftPlatform

/// Why a socket operation failed.
@nonexhaustive
public enum SocketError: Error, Equatable, Sendable {
  /// Another socket listens at this address.
  case addressInUse(SocketAddress)
  /// The address does not belong to this machine.
  case addressNotAvailable(SocketAddress)
  /// The process lacks the permission for this address, for example for a port below 1024.
  case permissionDenied(SocketAddress)
  /// The name has no address, or the resolver failed.
  case unresolved(host: String, reason: String)
  /// The other machine responded that no process listens at this address.
  case refused(SocketAddress)
  /// The connection could not be made; nothing was sent.
  case unreachable(SocketAddress, reason: String)
  /// The operation exceeded its time limit.
  case timedOut(Waiting)
  /// The connection broke; `reason` is the system's text.
  case connectionLost(reason: String)
  /// The connection is closed, or has finished writing.
  case closed
  /// The socket's event loop has been shut down.
  case loopStopped
  /// The waiting task was cancelled.
  case cancelled
  /// The process or the machine has no descriptor left.
  case outOfDescriptors
  /// The operating system reported another error; `code` is its errno.
  case system(operation: String, code: Int32)

  /// The operation that exceeded its timeout.
  public enum Waiting: String, Equatable, Sendable {
    /// Making a connection.
    case connect
    /// Waiting for bytes from the peer.
    case read
    /// Waiting for the peer to accept bytes.
    case write
    /// Waiting for bytes in either direction.
    case activity
  }
}

extension SocketError: CustomStringConvertible {
  /// The problem, and what to do about it.
  public var description: String {
    switch self {
    case .addressInUse(let address):
      "\(address) is already in use: choose another port, or stop the process that listens there"
    case .addressNotAvailable(let address):
      "\(address) is not an address of this machine: listen on one of its own, or on 0.0.0.0"
    case .permissionDenied(let address):
      "not permitted to use \(address): ports below 1024 need a privilege"
    case .unresolved(let host, let reason):
      "the host name \"\(host)\" could not be resolved: \(reason)"
    case .refused(let address):
      "\(address) refused the connection: no process listens there"
    case .unreachable(let address, let reason):
      "\(address) could not be reached: \(reason)"
    case .timedOut(let waiting):
      "timed out while waiting for \(waiting.rawValue)"
    case .connectionLost(let reason):
      "the connection was lost: \(reason)"
    case .closed:
      "the connection is closed"
    case .loopStopped:
      "the event loop has been shut down"
    case .cancelled:
      "the waiting task was cancelled"
    case .outOfDescriptors:
      "no file descriptor is left: raise the limit (ulimit -n) or open fewer connections"
    case .system(let operation, let code):
      "the system failed to \(operation): \(SocketError.text(of: code)) (errno \(code))"
    }
  }

  /// The system's text for an errno.
  static func text(of code: Int32) -> String {
    guard let text = strerror(code) else { return "unknown error" }
    return String(cString: text)
  }

  /// The error for the errno of a failed connection attempt.
  static func connecting(to address: SocketAddress, _ code: Int32) -> SocketError {
    switch code {
    case EADDRNOTAVAIL, EADDRINUSE, EAGAIN:
      .unreachable(
        address,
        reason: "this machine has no local port left: reuse connections")
    case EACCES, EPERM:
      .unreachable(address, reason: "this machine does not permit it: look at its firewall")
    default: .from(code, operation: "connect", address: address)
    }
  }

  /// The error for an errno, with a case of its own if the caller can react to it.
  static func from(_ code: Int32, operation: String, address: SocketAddress) -> SocketError {
    switch code {
    case EADDRINUSE: .addressInUse(address)
    case EADDRNOTAVAIL: .addressNotAvailable(address)
    case EACCES, EPERM: .permissionDenied(address)
    case ECONNREFUSED: .refused(address)
    case EMFILE, ENFILE: .outOfDescriptors
    case ETIMEDOUT: .timedOut(.connect)
    case EHOSTUNREACH, ENETUNREACH, EHOSTDOWN, ENETDOWN:
      .unreachable(address, reason: SocketError.text(of: code))
    default: .system(operation: operation, code: code)
    }
  }
}
