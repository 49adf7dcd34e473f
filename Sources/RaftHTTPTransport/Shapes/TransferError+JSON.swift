public import Raft
public import RaftJSON

extension TransferError: JSONShape, LeaderRequestError {
  /// Writes ``ForwardToLeader``, `{"NotMember":{"node_id":9}}`, `{"NotVoter":{"node_id":4}}`,
  /// `{"Witness":{"node_id":5}}`, `{"Replaced":{"node_id":3}}`, `{"GivenUp":{"node_id":2}}`,
  /// `{"Fatal":…}`, or one of `AlreadyLeads`, `NoOtherVoter`, `NoneHeard` and `OutcomeUnknown` with a
  /// `message`.
  public func write(to writer: inout JSONWriter) {
    switch self {
    case .notLeader(let hint): writer.write(ForwardToLeader(hint))
    case .alreadyLeads: writer.variant("AlreadyLeads", message: self)
    case .notMember(let id): writer.variant("NotMember", node: id)
    case .notVoter(let id): writer.variant("NotVoter", node: id)
    case .witness(let id): writer.variant("Witness", node: id)
    case .noOtherVoter: writer.variant("NoOtherVoter", message: self)
    case .noneHeard: writer.variant("NoneHeard", message: self)
    case .replaced(let id): writer.variant("Replaced", node: id)
    case .givenUp(let id): writer.variant("GivenUp", node: id)
    case .outcomeUnknown: writer.variant("OutcomeUnknown", message: self)
    case .stopped(let failure): writer.variant(NodeFailure.name, failure)
    }
  }

  /// Reads the error.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    switch variant.name {
    case "AlreadyLeads": self = .alreadyLeads
    case "NotMember": self = .notMember(try variant.nodeID())
    case "NotVoter": self = .notVoter(try variant.nodeID())
    case "Witness": self = .witness(try variant.nodeID())
    case "NoOtherVoter": self = .noOtherVoter
    case "NoneHeard": self = .noneHeard
    case "Replaced": self = .replaced(by: try variant.nodeID())
    case "GivenUp": self = .givenUp(try variant.nodeID())
    case "OutcomeUnknown": self = .outcomeUnknown
    default:
      self = try variant.requestError(expected: "the reason why leadership was not transferred")
    }
  }
}
