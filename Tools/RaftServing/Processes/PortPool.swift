package import RaftCommandLine
import RaftConcurrency
package import RaftSockets

/// Hands out loopback ports that no other pool hands out, not even one in another process.
///
/// A server's port looks free before the server starts, and during each restart. If another program
/// chose it then, the server could not start. So the ports are divided into blocks, and a pool uses
/// only blocks that it has claimed. A claim is a socket that is bound to the block's first port. The
/// system grants that port to one socket at a time, and takes it back when the process ends. Programs
/// that choose their ports without a pool ignore the claims.
struct PortPool {
  private static let blockSize: UInt16 = 100
  /// The first port of each block.
  ///
  /// All blocks lie below the ephemeral ports, which the system may give away while a server is down.
  private static let blocks: [UInt16] = Array(
    stride(from: 10_000, to: 30_000, by: Int(Self.blockSize)))

  /// The sockets that hold this pool's claims.
  private(set) var claims: [Int32] = []
  /// The ports of the claimed blocks that are yet to be tried.
  private var unused: [UInt16] = []
  /// The ports that were tried, the oldest first.
  private var used: [UInt16] = []

  /// Returns a port on which nothing listens, or `nil` if none is found.
  mutating func take() -> UInt16? {
    for _ in 0..<200 {
      if self.unused.isEmpty { self.refill() }
      guard let port = self.unused.popLast() else { return nil }
      self.used.append(port)
      if LocalSocket.canBind(port) { return port }
    }
    return nil
  }

  /// Claims a further block, or else makes the used ports available again, the oldest first.
  ///
  /// A pool claims at most a quarter of the blocks, so that a long run leaves some to other programs.
  private mutating func refill() {
    if self.claims.count < Self.blocks.count / 4 {
      for first in Self.blocks.shuffled() {
        guard let claim = LocalSocket.occupying(first) else { continue }
        self.claims.append(claim)
        self.unused = (first + 1..<first + Self.blockSize).shuffled()
        return
      }
    }
    self.unused = self.used.reversed()
    self.used = []
  }
}

extension SocketAddress {
  private static let pool = Guarded<PortPool>(PortPool())

  /// A loopback address on which nothing listens, and which no recent call has returned.
  ///
  /// No call in another process returns it while this process runs. This process gets it again after
  /// about 5,000 calls, or sooner if other processes have claimed nearly all ports.
  package static func freePort() throws(Failure) -> SocketAddress {
    guard let port = self.pool.withLock({ $0.take() }) else {
      throw Failure(.failed, "no loopback port is free")
    }
    return .loopback(port: port)
  }
}
