/// How connections are encrypted, and how the peers prove who they are.
///
/// The product RaftTLS makes it.
public struct ConnectionSecurity: Sendable {
  /// Which connections are encrypted.
  ///
  /// A running cluster moves from plain text to encryption, or back, by one step at a time on all
  /// servers.
  public enum Mode: String, CaseIterable, Sendable {
    /// Own connections are plain; ports accept both.
    case allow
    /// Own connections are encrypted; ports accept both.
    case prefer
    /// Plain text is rejected.
    case require
  }

  /// Which connections are encrypted.
  public var mode: Mode
  /// Whether the client with this common name may send the requests of `raftctl` to a raft port; by
  /// default only `admin` may.
  ///
  /// Its certificate must name the server's cluster. It is called for each request and must be quick.
  public var isOperator: @Sendable (String) -> Bool = { $0 == "admin" }
  private let provider: any SecurityProvider

  package init(_ provider: any SecurityProvider, mode: Mode) {
    self.provider = provider
    self.mode = mode
  }

  /// The server's side of a new connection.
  package func accept() -> any SecureChannel { self.provider.accept() }

  /// The client's side of a new connection; `nil` if it stays plain.
  ///
  /// - Parameter member: The member that must answer; `nil` for any server of this address.
  package func connect(to address: SocketAddress, member: UInt64?) -> (any SecureChannel)? {
    self.mode == .allow ? nil : self.provider.connect(to: address, member: member)
  }
}

/// The peer of an encrypted connection, as its certificate names it.
public struct PeerIdentity: Hashable, Sendable {
  /// The common name in its certificate, empty if it has none; `nil` without a certificate.
  public let name: String?
  /// The node ID of the member of this cluster that the certificate names.
  public let member: UInt64?
  /// Whether the certificate names this cluster, and not another one of the same authority.
  package var isOfCluster = false

  /// Creates an identity.
  public init(name: String?, member: UInt64?) {
    self.name = name
    self.member = member
  }

  /// Compares the names and the node IDs.
  public static func == (left: PeerIdentity, right: PeerIdentity) -> Bool {
    left.name == right.name && left.member == right.member
  }

  /// Hashes the name and the node ID.
  public func hash(into hasher: inout Hasher) {
    hasher.combine(self.name)
    hasher.combine(self.member)
  }
}

/// Makes the encryption of each connection.
package protocol SecurityProvider: Sendable {
  func accept() -> any SecureChannel
  func connect(to address: SocketAddress, member: UInt64?) -> any SecureChannel
}

/// The encryption of one connection; sends and receives nothing itself.
package protocol SecureChannel: AnyObject {
  var isServer: Bool { get }
  /// Whether the handshake is complete, so that bytes can be sealed.
  var isReady: Bool { get }
  /// The peer; `nil` before the handshake is complete.
  var peer: PeerIdentity? { get }
  /// Takes bytes that arrived.
  func take(_ received: UnsafeRawBufferPointer)
  /// Goes on with the handshake, or decrypts the next bytes.
  func open(into buffer: UnsafeMutableRawBufferPointer) -> Opening
  /// Encrypts bytes.
  func seal(_ bytes: UnsafeRawBufferPointer)
  /// Seals the end of all bytes.
  func sealEnd()
  /// The bytes to be sent, which are then forgotten.
  func takeOutgoing() -> [UInt8]
}

/// The result of an attempt to decrypt.
package enum Opening {
  case bytes(Int)
  /// More bytes must arrive first.
  case nothing
  /// The peer has sealed its end.
  case end
  /// The connection cannot be used.
  case failed(reason: String)
}
