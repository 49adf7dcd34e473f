internal import Raft
internal import RaftJSON

/// The error of a request that only a leader serves; these cases have one form in JSON.
protocol LeaderRequestError {
  static func notLeader(_ leader: LeaderHint?) -> Self
  static func stopped(_ failure: NodeFailure) -> Self
}

/// The error of a request that appends to the log, which even the leader may reject.
protocol ProposalError: LeaderRequestError {
  static var noQuorum: Self { get }
  static var outcomeUnknown: Self { get }
  static func transferring(to successor: LeaderHint) -> Self
}

extension JSONVariant {
  /// Reads a case of ``LeaderRequestError``; `expected` describes the error if it is none.
  func requestError<E: LeaderRequestError>(expected: String) throws(JSONError) -> E {
    switch self.name {
    case ForwardToLeader.name: .notLeader(try ForwardToLeader(content: self.required()).leader)
    case NodeFailure.name: .stopped(try NodeFailure(json: self.required()))
    default: throw self.unknown(expected)
    }
  }

  /// Reads a case of ``ProposalError``; `expected` describes the error if it is none.
  func proposalError<E: ProposalError>(expected: String) throws(JSONError) -> E {
    if self.name == "OutcomeUnknown" { return .outcomeUnknown }
    // Servers of the first release send only the reason.
    let reason =
      self.name == ForwardToLeader.name
      ? try self.required().optional("reason", as: String.self) : self.name
    switch reason.flatMap(ForwardToLeader.Rejection.init) {
    case .noQuorum: return .noQuorum
    case .transferring:
      let content = try self.required()
      guard let successor = try ForwardToLeader(content: content).leader else {
        throw content.mismatch(expected: "a leader_id")
      }
      return .transferring(to: successor)
    case nil: return try self.requestError(expected: expected)
    }
  }
}
