/// A server as the membership describes it.
public struct Member: Hashable, Sendable, Codable {
  /// Whether a member has the log's content or only its positions.
  public enum Role: UInt8, Hashable, Sendable, CaseIterable {
    /// An ordinary member: a learner, or a voter if a configuration names it.
    case replica = 0
    /// A member that votes and confirms entries, and stores their positions without payloads or
    /// state.
    ///
    /// It never leads, and no peer can be brought up to date from it.
    case witness = 1
  }

  /// The type of ``metadata``.
  typealias Metadata = [String: String]

  /// The server's node ID.
  public let id: NodeID
  /// The address for the other members, in the transport's own form, such as `127.0.0.1:22001`.
  public var address: String
  /// A name for people, unique where ``Membership/member(named:)`` is used; may be empty.
  public var name: String
  /// Texts of the application about this member, such as its public address.
  public var metadata: [String: String]
  /// The incarnation of the server's data that counts; `nil` until the member has responded to a
  /// leader, which then adds it.
  ///
  /// Votes and confirmations count only from this incarnation, and the server rejects messages for
  /// another one. A voter keeps its incarnation: if its data was replaced, it must lose its vote
  /// first.
  public var incarnation: Incarnation?
  /// The member's role, which never changes while it is a member.
  public var role: Role
  /// Whether a leader makes this learner a voter as soon as it has caught up.
  public var isPromotedWhenCaughtUp: Bool

  /// Describes a server.
  public init(
    id: NodeID, address: String, name: String = "", metadata: [String: String] = [:],
    incarnation: Incarnation? = nil, role: Role = .replica, isPromotedWhenCaughtUp: Bool = false
  ) {
    self.id = id
    self.address = address
    self.name = name
    self.metadata = metadata
    self.incarnation = incarnation
    self.role = role
    self.isPromotedWhenCaughtUp = isPromotedWhenCaughtUp
  }
}

extension Member: CustomStringConvertible {
  /// `2@127.0.0.1:22002`.
  public var description: String { "\(self.id)@\(self.address)" }
}
