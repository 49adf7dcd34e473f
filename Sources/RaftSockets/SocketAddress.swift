import RaftPlatform

/// A network address: an IP address or host name, and a port.
///
/// The text form is `127.0.0.1:21001`, `[::1]:80` or `host.example:8080`. A name is resolved when
/// connecting or listening, never while parsing.
public struct SocketAddress: Hashable, Sendable {
  /// The port, 0 to 65535; when listening, 0 lets the system choose.
  public let port: UInt16
  let location: Location

  enum Location: Hashable, Sendable {
    case ipv4(UInt32)
    case ipv6(high: UInt64, low: UInt64, scope: UInt32)
    case name(String)
  }

  init(location: Location, port: UInt16) {
    self.location = location
    self.port = port
  }

  /// The address 127.0.0.1 with this port; when listening, 0 lets the system choose.
  public static func loopback(port: UInt16) -> SocketAddress {
    SocketAddress(location: .ipv4(0x7f00_0001), port: port)
  }

  /// Reads `host:port`; an IPv6 address must be in brackets.
  ///
  /// - Throws: `SocketAddressError` with the problem and the expected form.
  public init(parsing text: String) throws(SocketAddressError) {
    let utf8 = text.utf8
    guard let colon = utf8.lastIndex(of: UInt8(ascii: ":")) else {
      throw SocketAddressError(text, problem: "the port is missing")
    }
    let host = text[..<colon]
    let digits = utf8[utf8.index(after: colon)...]
    if host.utf8.first == UInt8(ascii: "["), host.utf8.last != UInt8(ascii: "]") {
      throw SocketAddressError(text, problem: "the port is missing after the bracket")
    }
    guard !digits.isEmpty, digits.count <= 5,
      digits.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }),
      let port = UInt16(String(text[digits.startIndex..<digits.endIndex]))
    else {
      throw SocketAddressError(text, problem: "the port must be a number from 0 to 65535")
    }
    do {
      self.init(location: try SocketAddress.location(parsing: host), port: port)
    } catch {
      throw SocketAddressError(text, problem: error.text)
    }
  }

  /// Creates an address from host and port; brackets around an IPv6 address are optional.
  ///
  /// - Throws: `SocketAddressError` if the host is neither an IP address nor a possible name.
  public init(host: String, port: UInt16) throws(SocketAddressError) {
    do {
      let bare = host.utf8.contains(UInt8(ascii: ":")) && host.utf8.first != UInt8(ascii: "[")
      let location = try SocketAddress.location(parsing: bare ? "[\(host)]" : Substring(host))
      self.init(location: location, port: port)
    } catch {
      throw SocketAddressError(host, problem: error.text)
    }
  }

  /// The host without brackets: an IP address in its shortest form, or the name.
  public var host: String {
    switch self.location {
    case .ipv4(let value):
      return "\(value >> 24).\(value >> 16 & 255).\(value >> 8 & 255).\(value & 255)"
    case .ipv6(let high, let low, let scope):
      let text = SocketAddress.text(high: high, low: low)
      return scope == 0 ? text : "\(text)%\(scope)"
    case .name(let name):
      return name
    }
  }

  /// Whether this is an IP address, not a name.
  public var isResolved: Bool {
    if case .name = self.location { false } else { true }
  }

  /// Whether this is `0.0.0.0` or `[::]`, which mean all addresses of the machine when listening.
  package var isUnspecified: Bool {
    switch self.location {
    case .ipv4(let value): value == 0
    case .ipv6(let high, let low, _): high == 0 && (low == 0 || low == 0xffff_0000_0000)
    case .name: false
    }
  }

  /// Whether this address is only reachable from this machine: `127.0.0.0/8` and `[::1]`.
  package var isLoopback: Bool {
    switch self.location {
    case .ipv4(let value): value >> 24 == 127
    case .ipv6(let high, let low, _): high == 0 && (low == 1 || low >> 24 == 0xffff_7f)
    case .name: false
    }
  }

  /// Why a port at this resolved address must not have plain text by default; `nil` for loopback.
  package var objectionToPlainText: String? {
    guard !self.isLoopback else { return nil }
    return """
      \(self) has no TLS, so anybody on the network could read and change all data: turn TLS on \
      (transport.security, RAFT_TLS or --tls), or choose plain text for a network that you trust \
      (allowsPlainText, RAFT_ALLOW_PLAIN_TEXT or --allow-plain-text)
      """
  }

  /// The same address without an IPv6 zone, which is only valid on this machine.
  package var withoutZone: SocketAddress {
    guard case .ipv6(let high, let low, _) = self.location else { return self }
    return SocketAddress(location: .ipv6(high: high, low: low, scope: 0), port: self.port)
  }

  /// The same host with another port.
  public func withPort(_ port: UInt16) -> SocketAddress {
    SocketAddress(location: self.location, port: port)
  }
}

extension SocketAddress: CustomStringConvertible {
  /// The text form that `init(parsing:)` reads.
  public var description: String {
    if case .ipv6 = self.location {
      "[\(self.host)]:\(self.port)"
    } else {
      "\(self.host):\(self.port)"
    }
  }
}

/// The error for a text that is no socket address.
public struct SocketAddressError: Error, Equatable, Sendable {
  /// The text.
  public let text: String
  /// The problem with the text.
  public let problem: String

  init(_ text: String, problem: String) {
    self.text = text
    self.problem = problem
  }
}

extension SocketAddressError: CustomStringConvertible {
  /// The problem, and the expected form.
  public var description: String {
    "\"\(self.text)\" is not a socket address: \(self.problem); "
      + "write host:port, such as 127.0.0.1:21001, [::1]:21001 or server.example:21001"
  }
}
