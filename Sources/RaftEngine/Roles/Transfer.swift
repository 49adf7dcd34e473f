/// A transfer of the leadership in progress (thesis §3.10).
///
/// It always ends; after a failed one, the leader serves again.
package struct Transfer: Hashable, Sendable {
  /// The node that is to take over, a voter of the effective membership.
  package let target: NodeID
  /// When the leader gives the transfer up.
  package internal(set) var deadline: Instant
  /// The callers that wait for the result; none if the leader began the transfer by itself.
  var requestIDs: [RequestID] = []
  /// When the target was last asked; `nil` if it is to be asked as soon as it has the whole log.
  var askedAt: Instant?
}

/// Why the leadership was not transferred.
package enum TransferRejection: Hashable, Sendable {
  /// Another node leads, or none does.
  case notLeader
  /// The target is this node, which leads already.
  case alreadyLeads
  /// The target is no member.
  case unknown(NodeID)
  /// The target is a member without a vote.
  case learner(NodeID)
  /// The target is a witness, which never leads.
  case witness(NodeID)
  /// No other voter could lead.
  case noOtherVoter
  /// No other voter has responded within one election timeout.
  case noneReceived
  /// A transfer to another target was requested later.
  case replaced(by: NodeID)
  /// The target did not take over in time; this node continues to lead.
  case givenUp(NodeID)
  /// This node no longer leads, and it is not known whether the target does.
  case outcomeUnknown
}
