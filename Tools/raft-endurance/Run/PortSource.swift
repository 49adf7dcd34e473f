import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing

/// Hands out the loopback addresses of a run.
struct PortSource: Sendable {
  private let next: Guarded<UInt16?>

  /// Takes consecutive ports from this one on, or any free ones if it is `nil`.
  init(from first: UInt16?) { self.next = Guarded(first) }

  func take() throws(Failure) -> SocketAddress {
    let port = self.next.withLock { next in exchange(&next, with: next.map { $0 + 1 }) }
    guard let port else { return try .freePort() }
    return .loopback(port: port)
  }
}
