import RaftCommandLine
import RaftPlatform
import RaftSockets

/// Nonblocking loopback sockets that send without delay.
package enum LocalSocket {
  /// A socket that listens on a free port.
  static func listening() throws(Failure) -> (descriptor: Int32, port: UInt16) {
    var reason: Int32 = 0
    // Another process may take a free port first.
    for _ in 0..<10 {
      let port = try SocketAddress.freePort().port
      let descriptor = raft_open_socket(AF_INET)
      self.enable(SO_REUSEADDR, at: SOL_SOCKET, of: descriptor)
      if self.withAddress(port, { bind(descriptor, $0, $1) }) == 0, listen(descriptor, 128) == 0 {
        return (descriptor, port)
      }
      reason = errno
      close(descriptor)
    }
    throw Failure(.failed, "no loopback port can be opened: \(systemMessage(reason))")
  }

  /// Whether a server could bind to this port now.
  static func canBind(_ port: UInt16) -> Bool {
    let probe = raft_open_socket(AF_INET)
    guard probe >= 0 else { return false }
    defer { close(probe) }
    // A child that is being spawned shares the probe briefly, which must not block the port.
    self.enable(SO_REUSEADDR, at: SOL_SOCKET, of: probe)
    return self.withAddress(port) { bind(probe, $0, $1) } == 0
  }

  /// A socket that keeps all others from binding to this port; `nil` if it cannot be bound.
  ///
  /// It accepts no connections.
  static func occupying(_ port: UInt16) -> Int32? {
    let descriptor = raft_open_socket(AF_INET)
    guard descriptor >= 0 else { return nil }
    if self.withAddress(port, { bind(descriptor, $0, $1) }) == 0 { return descriptor }
    close(descriptor)
    return nil
  }

  /// The next connection that waits at a listener; `nil` if there is none.
  static func accepted(by listener: Int32) -> Int32? {
    let descriptor = raft_accept(listener)
    guard descriptor >= 0 else { return nil }
    self.enable(TCP_NODELAY, at: Int32(IPPROTO_TCP), of: descriptor)
    return descriptor
  }

  /// A socket that is connecting to a port; `nil` if that has failed already.
  package static func connecting(to port: UInt16) -> Int32? {
    let descriptor = raft_open_socket(AF_INET)
    guard descriptor >= 0 else { return nil }
    self.enable(TCP_NODELAY, at: Int32(IPPROTO_TCP), of: descriptor)
    let result = self.withAddress(port) { connect(descriptor, $0, $1) }
    if result == 0 || errno == EINPROGRESS || errno == EINTR { return descriptor }
    close(descriptor)
    return nil
  }

  private static func enable(_ option: Int32, at level: Int32, of descriptor: Int32) {
    var isOn: Int32 = 1
    setsockopt(descriptor, level, option, &isOn, socklen_t(MemoryLayout<Int32>.size))
  }

  private static func withAddress(
    _ port: UInt16, _ call: (UnsafePointer<sockaddr>, socklen_t) -> Int32
  ) -> Int32 {
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = port.bigEndian
    address.sin_addr = in_addr(s_addr: UInt32(0x7F00_0001).bigEndian)
    return withUnsafePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        call($0, socklen_t(MemoryLayout<sockaddr_in>.size))
      }
    }
  }
}
