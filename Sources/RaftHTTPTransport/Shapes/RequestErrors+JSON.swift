public import Raft
public import RaftJSON

extension WriteError: JSONShape, ProposalError {
  /// Writes ``ForwardToLeader``, with `"reason":"NoQuorum"` or `"reason":"Transferring"` if the leader
  /// itself rejects the command, `{"OutcomeUnknown":{"message":…}}`,
  /// `{"Overloaded":{"message":…}}`, `{"StorageFull":{"message":…}}`,
  /// `{"TooLarge":{"bytes":…,"limit":…}}`, `{"NotEncodable":{"reason":…}}`,
  /// `{"Invalid":{"reason":…}}`, `{"UnsupportedVersion":{"version":2,"node_ids":[3]}}` or `{"Fatal":…}`.
  public func write(to writer: inout JSONWriter) {
    switch self {
    case .notLeader(let hint): writer.write(ForwardToLeader(hint))
    case .noQuorum: ForwardToLeader(nil).write(to: &writer, because: .noQuorum)
    case .transferring(let hint):
      ForwardToLeader(hint).write(to: &writer, because: .transferring)
    case .outcomeUnknown: writer.variant("OutcomeUnknown", message: self)
    case .overloaded: writer.variant("Overloaded", message: self)
    case .storageFull: writer.variant("StorageFull", message: self)
    case .tooLarge(let bytes, let limit):
      writer.variant("TooLarge", members: ["bytes": bytes, "limit": limit])
    case .invalid(let reason): writer.variant("Invalid") { $0.member("reason", reason) }
    case .unsupportedVersion(let shortfall):
      writer.variant(
        "UnsupportedVersion",
        members: ["version": shortfall.version, "node_ids": shortfall.members])
    case .notEncodable(let reason):
      writer.variant("NotEncodable") { $0.member("reason", reason) }
    case .stopped(let failure): writer.variant(NodeFailure.name, failure)
    }
  }

  /// Reads the error.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    switch variant.name {
    case "Overloaded": self = .overloaded
    case "StorageFull": self = .storageFull
    case "TooLarge":
      let content = try variant.required()
      self = .tooLarge(bytes: try content["bytes"].int(), limit: try content["limit"].int())
    case "Invalid": self = .invalid(try variant.required()["reason"].string())
    case "UnsupportedVersion":
      let content = try variant.required()
      self = .unsupportedVersion(
        VersionShortfall(
          version: try content["version"].int(),
          members: try content.member("node_ids", as: [NodeID].self)))
    case "NotEncodable":
      self = .notEncodable(try variant.required()["reason"].string())
    default:
      self = try variant.proposalError(expected: "a write error such as {\"ForwardToLeader\":…}")
    }
  }
}

extension ReadError: JSONShape, LeaderRequestError {
  /// Writes ``ForwardToLeader``, `{"QuorumNotEnough":{"cluster":"","got":[1]}}`,
  /// `{"Witness":{"message":…}}` or `{"Fatal":…}`.
  public func write(to writer: inout JSONWriter) {
    self.write(to: &writer, in: nil)
  }

  /// Writes the error with the text of the membership under `cluster`.
  public func write(to writer: inout JSONWriter, in membership: Membership?) {
    switch self {
    case .notLeader(let hint): writer.write(ForwardToLeader(hint))
    case .noQuorum(let responders):
      let cluster = membership.map(String.init(describing:)) ?? ""
      writer.variant("QuorumNotEnough", members: ["cluster": cluster, "got": responders])
    case .witness: writer.variant("Witness", message: self)
    case .stopped(let failure): writer.variant(NodeFailure.name, failure)
    }
  }

  /// Reads the error.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    switch variant.name {
    case "QuorumNotEnough":
      self = .noQuorum(heard: try variant.required().member("got", as: [NodeID].self))
    case "Witness": self = .witness
    default:
      self = try variant.requestError(expected: "a read error such as {\"ForwardToLeader\":…}")
    }
  }
}

extension BootstrapError: JSONShape {
  /// Writes `{"NotAllowed":{"last_log_id":…,"vote":…}}`,
  /// `{"NotInMembers":{"node_id":…,"membership":…}}`, `{"Witness":{"node_id":…}}`,
  /// `{"Invalid":…}` with the shape of a `MembershipError`, or `{"Fatal":…}`.
  public func write(to writer: inout JSONWriter) {
    switch self {
    case .notAllowed(let last, let vote):
      writer.variant("NotAllowed", members: ["last_log_id": last, "vote": vote])
    case .notVoter(let id, let members):
      writer.variant("NotInMembers") { writer in
        writer.member("node_id", id)
        writer.member("membership") { writer in
          writer.object { writer in
            writer.members(configurations: [members.map(\.id)], nodes: members)
          }
        }
      }
    case .witness(let id): writer.variant("Witness", node: id)
    case .invalid(let error): writer.variant("Invalid", error)
    case .stopped(let failure): writer.variant(NodeFailure.name, failure)
    }
  }

  /// Reads the error.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    let content = try variant.required()
    switch variant.name {
    case "NotAllowed":
      self = .notAllowed(
        last: try content.optional("last_log_id", as: LogID.self),
        vote: try content.member("vote", as: Vote.self))
    case "NotInMembers":
      self = .notVoter(
        try variant.nodeID(),
        try Membership.members(try content["membership"]["nodes"]))
    case "Witness": self = .witness(try variant.nodeID())
    case "Invalid": self = .invalid(try MembershipError(json: content))
    case NodeFailure.name: self = .stopped(try NodeFailure(json: content))
    default: throw variant.unknown("a bootstrap error such as {\"NotAllowed\":…}")
    }
  }
}
