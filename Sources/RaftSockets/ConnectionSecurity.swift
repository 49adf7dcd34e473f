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

  /// The names by which certificates identify the members of a cluster.
  @nonexhaustive
  public enum Names: Hashable, Sendable {
    /// Each member's certificate has the URI `raft://CLUSTER/ID`.
    case raft
    /// A certificate for a member's host is enough, and all members may share one.
    ///
    /// A server knows its own address, its peers and its membership. `members` adds hosts that it may
    /// not know yet; `*.raft.example` stands for each host directly in that domain. Whoever has such a
    /// certificate can act as any member.
    case dns(members: [String] = [])
  }

  /// Which connections are encrypted.
  public var mode: Mode
  /// Whether the client with this common name may send the requests of `raftctl` to a raft port; by
  /// default only `admin` may.
  ///
  /// Its certificate must name the server's cluster, or no cluster under ``Names/dns(members:)``. It
  /// is called for each request and must be quick.
  public var isOperator: @Sendable (String) -> Bool = { $0 == "admin" }
  /// Whether this bearer token replaces an operator's certificate; by default none does.
  ///
  /// It is called for each request and must be quick. Compare in constant time.
  public var isOperatorToken: @Sendable ([UInt8]) -> Bool = { _ in false }
  package let provider: any SecurityProvider

  package init(_ provider: any SecurityProvider, mode: Mode) {
    self.provider = provider
    self.mode = mode
  }

  /// The time until the certificate in use, or one of its issuers, expires; negative afterwards, and
  /// `nil` without a certificate.
  public var timeUntilExpiry: Duration? { self.provider.timeUntilExpiry }

  /// The beginning of the reason why the encryption of a connection failed.
  package static let failurePrefix = "TLS failed: "

  /// The server's side of a new connection.
  package func accept() -> any SecureChannel { self.provider.accept() }

  /// The client's side of a new connection; `nil` if it stays plain.
  ///
  /// - Parameters:
  ///   - member: The member that must respond; `nil` for any server of this address.
  ///   - isNeeded: Whether to encrypt in the mode `allow`, too.
  package func connect(
    to address: SocketAddress, member: UInt64?, isNeeded: Bool = false
  ) -> (any SecureChannel)? {
    self.mode == .allow && !isNeeded ? nil : self.provider.connect(to: address, member: member)
  }
}

/// The peer of an encrypted connection, as its certificate names it.
public struct PeerIdentity: Hashable, Sendable {
  /// The common name in its certificate, empty if it has none; `nil` without a certificate, or with
  /// one of another cluster or of a `RaftClient`.
  ///
  /// Under ``ConnectionSecurity/Names/dns(members:)``, the first DNS name replaces a missing one.
  public let name: String?
  /// The node ID of the member of this cluster that the certificate names.
  public let member: UInt64?
  /// Whether the certificate is a member's, by its node ID or by its host.
  public package(set) var isMember: Bool
  /// Whether the certificate counts as one of this cluster, and not only of the same authority.
  package var isOfCluster = false
  /// The name of an application of this cluster, which may only be a `RaftClient`.
  package var application: String?
  /// Why the certificate is no member's, if the name does not show that.
  package var nonMemberReason: String?

  /// Whether the peer has a certificate of a trusted authority that names no other cluster.
  public var isAuthenticated: Bool { self.name != nil }

  /// Creates an identity.
  public init(name: String?, member: UInt64?) {
    self.name = name
    self.member = member
    self.isMember = member != nil
  }

  /// Whether the peer may act as the member with this node ID.
  package func mayBe(_ id: UInt64) -> Bool { self.member.map { $0 == id } ?? self.isMember }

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
  var timeUntilExpiry: Duration? { get }
  /// Whether the certificate in use has a fault, or its replacement was rejected.
  var hasFault: Bool { get }
  /// Why peers reject the connections that this member opens, although they may reach it.
  var usageFault: String? { get }
  /// Says so if the certificate in use is overdue for its renewal.
  var expiryWarning: String? { get }
  /// Checks the certificates for this server from now on; returns the key for ``withdraw(_:)``.
  func enroll(_ server: SecuredServer) -> Int
  func withdraw(_ key: Int)
  /// Reads replaced files, and reports changes.
  func refresh()
}

/// A member that uses certificates.
package struct SecuredServer: Sendable {
  /// A change of the certificates.
  package enum Event: Sendable {
    case replaced(String)
    /// The earlier certificates stay in use.
    case rejected(String)
    /// Peers will reject the certificate in use.
    case unusable(String)
    case expiring(String)

    package var text: String {
      switch self {
      case .replaced(let text), .rejected(let text), .unusable(let text), .expiring(let text): text
      }
    }
  }

  package let id: UInt64
  /// Where the others reach it, if it knows.
  package var address: SocketAddress?
  /// The `host:port` of the members that it knows.
  package var members: @Sendable () -> [String]
  package var report: @Sendable (Event) -> Void

  package init(
    id: UInt64, members: @escaping @Sendable () -> [String],
    report: @escaping @Sendable (Event) -> Void
  ) {
    (self.id, self.members, self.report) = (id, members, report)
  }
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
  func decrypt(into buffer: UnsafeMutableRawBufferPointer) -> Opening
  /// Encrypts bytes.
  func encrypt(_ bytes: UnsafeRawBufferPointer)
  /// Seals the end of all bytes.
  func sendCloseNotify()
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
