/// The header of every message between servers, which the receiver checks first.
///
/// Messages for another cluster, node or incarnation are rejected. Messages of senders that are not
/// in the local membership are accepted: a new learner has no membership yet, and a voter that lags
/// must respond to candidates that it does not know (transcript `lagging-voter-must-vote`).
public struct Contact: Hashable, Sendable {
  /// The newest version of the protocol that this build understands.
  public static let currentProtocolVersion: UInt32 = 1

  /// The protocol version of the message.
  public var protocolVersion: UInt32
  /// The group that the message belongs to, on a host with several groups; otherwise 0.
  public var group: UInt64
  /// The sender's cluster; `nil` while it has none.
  public var cluster: ClusterID?
  /// The sender.
  public var sender: NodeID
  /// The sender's incarnation; `nil` if it states none.
  public var senderIncarnation: Incarnation?
  /// The intended receiver.
  public var receiver: NodeID
  /// The intended incarnation of the receiver; `nil` for any.
  public var receiverIncarnation: Incarnation?
  /// The leadership rule of the sender's cluster; `nil` while the sender has no membership.
  public var leadershipRule: LeadershipRule?

  /// Makes a header.
  public init(
    protocolVersion: UInt32 = Contact.currentProtocolVersion, group: UInt64 = 0,
    cluster: ClusterID?, sender: NodeID, senderIncarnation: Incarnation? = nil, receiver: NodeID,
    receiverIncarnation: Incarnation? = nil, leadershipRule: LeadershipRule? = nil
  ) {
    self.protocolVersion = protocolVersion
    self.group = group
    self.cluster = cluster
    self.sender = sender
    self.senderIncarnation = senderIncarnation
    self.receiver = receiver
    self.receiverIncarnation = receiverIncarnation
    self.leadershipRule = leadershipRule
  }
}

/// Why a message was rejected because of its header.
@nonexhaustive
public enum ContactRefusal: Error, Hashable, Sendable {
  /// The message has a newer protocol version.
  case unknownProtocol(version: UInt32, newestKnown: UInt32)
  /// The message is for another node.
  case wrongNode(meant: NodeID, reached: NodeID)
  /// The message is for another incarnation of this node.
  case wrongIncarnation(meant: Incarnation, reached: Incarnation)
  /// The sender belongs to another cluster.
  case wrongCluster(theirs: ClusterID, ours: ClusterID)
  /// The sender's cluster has another leadership rule.
  case wrongLeadershipRule(theirs: LeadershipRule, ours: LeadershipRule)
  /// The message names this node itself as its sender: two servers have the same node ID.
  case ownMessage(NodeID)
}

extension ContactRefusal: CustomStringConvertible {
  /// What is wrong, and what to do.
  public var description: String {
    switch self {
    case .unknownProtocol(let version, let newestKnown):
      """
      the message is written in protocol \(version), this node understands up to \(newestKnown): \
      upgrade this node first
      """
    case .wrongNode(let meant, let reached):
      "the message is for node \(meant), this is node \(reached): correct the member's address"
    case .wrongIncarnation(let meant, let reached):
      """
      the message is for incarnation \(meant) of this node, this is \(reached): its data was \
      replaced; remove the member and add it again
      """
    case .wrongCluster(let theirs, let ours)
    where (theirs.high, theirs.low) == (ours.high, ours.low):
      """
      the cluster went through an unsafe recovery: the sender belongs to \(theirs), this node to \
      \(ours); the earlier generation was left behind: empty its directory and add it again
      """
    case .wrongCluster(let theirs, let ours):
      "the sender belongs to cluster \(theirs), this node to \(ours): correct the member's address"
    case .wrongLeadershipRule(let theirs, let ours):
      """
      the sender's cluster was bootstrapped with the leadership rule \(theirs), this node's with \
      \(ours): they are two clusters; correct the member's address
      """
    case .ownMessage(let id):
      "the message claims to come from node \(id) itself: two servers run under one id"
    }
  }
}
