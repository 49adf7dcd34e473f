public import Raft
public import RaftJSON

/// The error that names the leader:
/// `{"ForwardToLeader":{"leader_id":1,"leader_node":{"raft_addr":…,"data":…}}}`, with `null` for
/// unknown values.
public struct ForwardToLeader: JSONShape, Hashable, Sendable {
  /// The leader; `nil` if the node knows none.
  public let leader: LeaderHint?

  /// Creates the error for this leader.
  public init(_ leader: LeaderHint?) {
    self.leader = leader
  }

  static let name = "ForwardToLeader"

  /// Why the leader itself rejects a request; openraft's clients ignore the reason and try again.
  enum Rejection: String {
    /// The leader is handing over to the named server.
    case transferring = "Transferring"
    /// The leader has no quorum contact.
    case noQuorum = "NoQuorum"
  }

  /// Writes the error with its name.
  public func write(to writer: inout JSONWriter) {
    self.write(to: &writer, because: nil)
  }

  /// Writes the error with its name and the leader's own reason.
  func write(to writer: inout JSONWriter, because rejection: Rejection?) {
    writer.variant(Self.name) { writer in
      writer.member("leader_id", self.leader?.id)
      writer.member("leader_node", self.leader?.member.map(NodeInfo.init))
      if let rejection { writer.member("reason", rejection.rawValue) }
    }
  }

  /// Reads the error with its name.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    guard variant.name == Self.name else { throw variant.unknown("{\"\(Self.name)\":…}") }
    try self.init(content: try variant.required())
  }

  /// Reads the content of `ForwardToLeader`.
  init(content: JSONNode) throws(JSONError) {
    guard let id = try content.optional("leader_id", as: NodeID.self) else {
      self.init(nil)
      return
    }
    var member: Member?
    if let node = try content.optional("leader_node") {
      member = try NodeInfo(json: node, id: id).member
    }
    self.init(LeaderHint(id: id, member: member))
  }
}
