import RaftPlatform

/// System calls for sockets, with typed errors.
enum SystemSocket {
  /// Opens a nonblocking TCP socket that child processes do not inherit.
  static func open(for address: SocketAddress) throws(SocketError) -> Int32 {
    guard let family = address.family else {
      preconditionFailure("a socket was asked for before \(address) was resolved")
    }
    let descriptor = raft_open_socket(family)
    guard descriptor >= 0 else {
      throw .from(errno, operation: "open a socket", address: address)
    }
    return descriptor
  }

  static func startConnecting(
    _ descriptor: Int32, to address: SocketAddress
  ) throws(SocketError) {
    let result = address.withSystemAddress { RaftPlatform.connect(descriptor, $0, $1) }
    guard result != 0, errno != EINPROGRESS, errno != EINTR else { return }
    throw .connecting(to: address, errno)
  }

  /// Opens a listening socket; returns its descriptor.
  ///
  /// At `[::]` it accepts IPv4 too, whatever the system's default is, and only IPv4 if the system has no IPv6.
  ///
  /// - Parameters:
  ///   - address: An IP address and a port.
  ///   - backlog: How many connections may wait to be accepted.
  ///   - hasIPv6: Whether the system has IPv6; tests replace it.
  static func listen(
    at address: SocketAddress, backlog: Int32, hasIPv6: () -> Bool = SystemSocket.hasIPv6
  ) throws(SocketError) -> Int32 {
    let isForBothFamilies: Bool = address.family == AF_INET6 && address.isUnspecified
    if isForBothFamilies, !hasIPv6() {
      let ipv4 = SocketAddress(location: .ipv4(0), port: address.port)
      return try SystemSocket.listen(at: ipv4, backlog: backlog)
    }
    let descriptor = try SystemSocket.open(for: address)
    let size = socklen_t(MemoryLayout<Int32>.size)
    var yes: Int32 = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, size)
    if isForBothFamilies {
      var no: Int32 = 0
      setsockopt(descriptor, Int32(IPPROTO_IPV6), IPV6_V6ONLY, &no, size)
    }
    let isBound = address.withSystemAddress { bind(descriptor, $0, $1) } == 0
    guard isBound, RaftPlatform.listen(descriptor, backlog) == 0 else {
      let code = errno
      close(descriptor)
      throw .from(code, operation: "listen at \(address)", address: address)
    }
    return descriptor
  }

  /// Whether the system has sockets for IPv6, which a kernel can be built or started without.
  static func hasIPv6() -> Bool {
    let descriptor: Int32 = raft_open_socket(AF_INET6)
    guard descriptor >= 0 else { return errno != EAFNOSUPPORT }
    close(descriptor)
    return true
  }

  /// Accepts a connection, or returns the errno.
  static func accept(_ listener: Int32) -> Result<Int32, SystemFailure> {
    let descriptor = raft_accept(listener)
    return descriptor >= 0 ? .success(descriptor) : .failure(SystemFailure(code: errno))
  }

  /// Whether more than this share of the process's descriptors is free.
  static func hasDescriptors(beside descriptor: Int32, leaving share: Double) -> Bool {
    // The system assigns the smallest free number, which shows how many are in use.
    let next = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
    guard next >= 0 else { return false }
    close(next)
    return Double(next) < Double(raft_descriptor_limit()) * (1 - share)
  }

  /// The errno of a failed call.
  struct SystemFailure: Error {
    let code: Int32
  }

  /// The pending error of a socket, or 0.
  static func pendingError(of descriptor: Int32) -> Int32 {
    var code: Int32 = 0
    var size = socklen_t(MemoryLayout<Int32>.size)
    getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
    return code
  }

  /// The local address.
  static func localAddress(of descriptor: Int32) -> SocketAddress? {
    SystemSocket.address { getsockname(descriptor, $0, $1) }
  }

  /// The address of the peer.
  static func peerAddress(of descriptor: Int32) -> SocketAddress? {
    SystemSocket.address { getpeername(descriptor, $0, $1) }
  }

  /// Whether a socket is connected to itself; this happens if no process listens at the port, and
  /// the system chose the same port for the connecting side.
  static func isConnectedToItself(_ descriptor: Int32) -> Bool {
    guard let local = SystemSocket.localAddress(of: descriptor) else { return false }
    return local == SystemSocket.peerAddress(of: descriptor)
  }

  private static func address(
    _ ask: (UnsafeMutablePointer<sockaddr>, UnsafeMutablePointer<socklen_t>) -> Int32
  ) -> SocketAddress? {
    var storage = sockaddr_storage()
    var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
    return withUnsafeMutableBytes(of: &storage) { bytes in
      guard let start = bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self),
        ask(start, &size) == 0
      else { return nil }
      return SocketAddress(system: UnsafePointer(start))
    }
  }
}
