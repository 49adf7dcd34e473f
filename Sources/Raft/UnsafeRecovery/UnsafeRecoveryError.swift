/// Why a node's data cannot be continued; nothing was changed unless the store itself failed.
@nonexhaustive
public enum UnsafeRecoveryError: Error, Hashable, Sendable {
  /// The stores have no membership: the node never belonged to a cluster.
  case noMembership(NodeID)
  /// The membership in the node's log does not contain the node.
  case notMember(NodeID, Membership)
  /// The node is a witness and has no state.
  case witness(NodeID)
  /// The membership names another incarnation of the node's data.
  case replaced(NodeID)
  /// The node is the only voter already, and can start.
  case notNeeded(NodeID)
  /// The cluster's generation cannot be raised any more.
  case tooOften(ClusterID)
  /// The caller acknowledged another end of the log than this one.
  case notAcknowledged(last: LogID?)
  /// The reason is empty or too long.
  case noReason
  /// The stores cannot be read, contradict themselves, or failed during the recovery.
  case storage(StorageError)
}

extension UnsafeRecoveryError: CustomStringConvertible {
  /// What is wrong, and what to do.
  public var description: String {
    switch self {
    case .noMembership(let id):
      "node \(id) has no data of a cluster: there is nothing to recover; try the other servers"
    case .notMember(let id, let membership):
      """
      node \(id) is not a member by its own log, which says \(membership): recover a server that is \
      one
      """
    case .witness(let id):
      "node \(id) is a witness and holds no data: recover a replica"
    case .replaced(let id):
      """
      the membership names another incarnation of node \(id)'s data: recover a server whose data \
      counts
      """
    case .notNeeded(let id):
      "node \(id) is the only voter already: start it, it needs no other node"
    case .tooOften(let cluster):
      "cluster \(cluster) cannot be recovered again: bootstrap a new one and copy the state to it"
    case .notAcknowledged(let last):
      """
      the log ends at \(last.map(String.init(describing:)) ?? "nothing"), which is not what was \
      acknowledged: look again at what may be lost
      """
    case .noReason:
      """
      a reason of 1 to \(UnsafeRecovery.Record.reasonBytesMax) bytes is needed: say who decided on \
      the recovery and why
      """
    case .storage(let error):
      "the stores cannot be used: \(error)"
    }
  }
}
