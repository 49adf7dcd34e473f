/// Why no relocation can be planned; nothing was changed.
@nonexhaustive
public enum RelocationError: Error, Hashable, Sendable {
  /// The stores hold no membership: the node never belonged to a cluster.
  case noMembership(NodeID)
  /// The membership has no member with this id.
  case notMember(NodeID, Membership)
  /// The stores cannot be read or contradict themselves.
  case storage(StorageError)
}

extension RelocationError: CustomStringConvertible {
  /// The problem and the remedy.
  public var description: String {
    switch self {
    case .noMembership(let id):
      "node \(id) never belonged to a cluster: start it, and add it under its new address"
    case .notMember(let id, let membership):
      "node \(id) is not in the cluster's membership, \(membership): correct the node ID"
    case .storage(let error):
      "the stores cannot be used: \(error)"
    }
  }
}
