/// Why members and configurations are not a valid membership.
@nonexhaustive
public enum MembershipError: Error, Hashable, Sendable, Codable {
  /// A membership has one configuration, or two if it is joint, but not this many.
  case configurationCount(Int)
  /// A configuration without voters cannot decide anything.
  case emptyConfiguration
  /// The id is named twice in one configuration.
  case duplicateVoter(NodeID)
  /// The id is named twice among the members.
  case duplicateMember(NodeID)
  /// A voter must be a member; add it as a learner first.
  case unknownVoter(NodeID)
  /// A voter must lose its vote before it is removed.
  case removedVoter(NodeID)
  /// The member's data was replaced, so the incarnation that would become a voter no longer exists.
  case replacedMember(NodeID)
  /// The voter's data was replaced; the new incarnation must not take over the vote.
  case exchangedIncarnation(NodeID)
  /// These witnesses alone would be a majority of one configuration, so committed entries could be
  /// on no replica.
  case witnessMajority([NodeID])
  /// A member cannot change its role: a former witness has no payloads.
  case exchangedRole(NodeID)
  /// The member cannot become a voter: it has not announced the version of the state machine that
  /// is in force, or has paused applying.
  case outdatedMember(NodeID)
}

extension MembershipError: CustomStringConvertible {
  /// What is wrong, and what to do.
  public var description: String {
    switch self {
    case .configurationCount(let count):
      "a membership has one configuration, or two while it changes, not \(count)"
    case .emptyConfiguration:
      "a configuration without voters could never decide anything: name at least one voter"
    case .duplicateVoter(let id):
      "node \(id) is named twice among the voters: name each node once"
    case .duplicateMember(let id):
      "node \(id) is named twice among the members: name each node once"
    case .unknownVoter(let id):
      "node \(id) is not a member: add it as a learner before it becomes a voter"
    case .removedVoter(let id):
      "node \(id) has a vote: take the vote first, before its removal or earlier in the same batch"
    case .replacedMember(let id):
      """
      the data of node \(id) was replaced, so the vote would belong to data that is gone: remove the \
      member and add it again
      """
    case .exchangedIncarnation(let id):
      """
      node \(id) has a vote that belongs to its former data: take the vote, then describe the new \
      incarnation, then give the vote again
      """
    case .witnessMajority(let ids):
      """
      witnesses \(ids.map(String.init(describing:)).joined(separator: ", ")) alone would be a \
      majority, and they hold no data: name more voters that are replicas
      """
    case .outdatedMember(let id):
      """
      node \(id) is not known to support the cluster's version of the state machine, or its \
      forwarded writes: upgrade it, and let it catch up as a learner before it becomes a voter
      """
    case .exchangedRole(let id):
      """
      node \(id) cannot change its role while it is a member: remove it, and add it anew in a later \
      change, with empty stores
      """
    }
  }
}
