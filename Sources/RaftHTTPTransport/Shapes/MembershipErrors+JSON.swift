public import Raft
public import RaftJSON

extension MembershipError: JSONShape {
  /// Writes `{"EmptyMembership":{}}`, `{"LearnerNotFound":{"node_id":4}}` or another name with its
  /// content.
  public func write(to writer: inout JSONWriter) {
    switch self {
    case .configurationCount(let count):
      writer.variant("ConfigurationCount") { $0.member("count", count) }
    case .emptyConfiguration: writer.variant("EmptyMembership") { _ in }
    case .duplicateVoter(let id): writer.variant("DuplicateVoter", node: id)
    case .duplicateMember(let id): writer.variant("DuplicateMember", node: id)
    case .unknownVoter(let id): writer.variant("LearnerNotFound", node: id)
    case .removedVoter(let id): writer.variant("RemovedVoter", node: id)
    case .replacedMember(let id): writer.variant("ReplacedMember", node: id)
    case .exchangedIncarnation(let id): writer.variant("ExchangedIncarnation", node: id)
    case .witnessMajority(let ids):
      writer.variant("WitnessMajority") { $0.member("node_ids", ids) }
    case .outdatedMember(let id): writer.variant("OutdatedMember", node: id)
    case .exchangedRole(let id): writer.variant("ExchangedRole", node: id)
    }
  }

  /// Reads the error.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    let content = try variant.required()
    switch variant.name {
    case "ConfigurationCount": self = .configurationCount(try content["count"].int())
    case "EmptyMembership": self = .emptyConfiguration
    case "DuplicateVoter": self = .duplicateVoter(try variant.nodeID())
    case "DuplicateMember": self = .duplicateMember(try variant.nodeID())
    case "LearnerNotFound": self = .unknownVoter(try variant.nodeID())
    case "RemovedVoter": self = .removedVoter(try variant.nodeID())
    case "ReplacedMember": self = .replacedMember(try variant.nodeID())
    case "ExchangedIncarnation": self = .exchangedIncarnation(try variant.nodeID())
    case "WitnessMajority":
      self = .witnessMajority(try content.member("node_ids", as: [NodeID].self))
    case "OutdatedMember": self = .outdatedMember(try variant.nodeID())
    case "ExchangedRole": self = .exchangedRole(try variant.nodeID())
    default: throw variant.unknown("the reason why there can be no such membership")
    }
  }
}

extension MembershipChangeError: JSONShape, ProposalError {
  /// Writes ``ForwardToLeader``, with `"reason":"NoQuorum"` or `"reason":"Transferring"` if the
  /// leader itself rejects the change, `{"ChangeMembershipError":…}`,
  /// `{"PreconditionFailed":{"LastMembershipLogIdMismatch":{"expected":…,"actual":…}}}`,
  /// `{"OutcomeUnknown":{"message":…}}`, `{"NotCaughtUp":{"node_id":4}}` or `{"Fatal":…}`.
  ///
  /// The content of `ChangeMembershipError` is
  /// `{"InProgress":{"committed":…,"membership_log_id":…}}` or a `MembershipError`.
  public func write(to writer: inout JSONWriter) {
    switch self {
    case .notLeader(let hint): writer.write(ForwardToLeader(hint))
    case .noQuorum: ForwardToLeader(nil).write(to: &writer, because: .noQuorum)
    case .transferring(let hint):
      ForwardToLeader(hint).write(to: &writer, because: .transferring)
    case .inProgress(let committed, let effective):
      writer.object { writer in
        writer.member("ChangeMembershipError") { writer in
          writer.variant(
            "InProgress", members: ["committed": committed, "membership_log_id": effective])
        }
      }
    case .preconditionFailed(let expected, let actual):
      writer.object { writer in
        writer.member("PreconditionFailed") { writer in
          writer.variant(Self.otherMembership, members: ["expected": expected, "actual": actual])
        }
      }
    case .invalid(let error): writer.variant("ChangeMembershipError", error)
    case .outcomeUnknown: writer.variant("OutcomeUnknown", message: self)
    case .notCaughtUp(let id): writer.variant("NotCaughtUp", node: id)
    case .stopped(let failure): writer.variant(NodeFailure.name, failure)
    }
  }

  /// Reads the error.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    switch variant.name {
    case "ChangeMembershipError": self = try Self.changeError(variant.required())
    case "PreconditionFailed":
      let cause = try JSONVariant(try variant.required())
      guard cause.name == Self.otherMembership else {
        throw cause.unknown("the precondition that failed")
      }
      let content = try cause.required()
      self = .preconditionFailed(
        expected: try content.member("expected", as: LogID.self),
        actual: try content.optional("actual", as: LogID.self))
    case "NotCaughtUp": self = .notCaughtUp(try variant.nodeID())
    default:
      self = try variant.proposalError(expected: "the reason why a membership was not changed")
    }
  }

  private static let otherMembership = "LastMembershipLogIdMismatch"

  private static func changeError(_ json: JSONNode) throws(JSONError) -> Self {
    let variant = try JSONVariant(json)
    guard variant.name == "InProgress" else { return .invalid(try MembershipError(json: json)) }
    let content = try variant.required()
    return .inProgress(
      committed: try content.optional("committed", as: LogID.self),
      effective: try content.optional("membership_log_id", as: LogID.self))
  }
}
