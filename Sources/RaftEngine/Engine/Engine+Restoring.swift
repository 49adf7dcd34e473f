/// An empty node bootstraps a cluster from a backup by offering a snapshot to itself.
///
/// The snapshot replaces the bootstrap entry: it has term 0 and the first membership. Nothing is
/// stored before the snapshot, so a crash leaves either an empty node or a complete cluster.
extension Engine {
  func isOwnBackup(_ meta: SnapshotMeta) -> Bool {
    let founder = LeaderID(term: 0, node: self.id)
    return self.log.last == nil && meta.lastLogID.leader == founder && meta.lastLogID.index > 0
      && (self.vote == .initial || self.vote.leader == founder)
  }

  /// Starts a restore from a snapshot that the caller then stores; `false` if this node cannot
  /// bootstrap.
  ///
  /// The node rejects other clusters from now on, so it must be stopped if the snapshot fails.
  mutating func beginRestore(_ meta: SnapshotMeta, _ requestID: RequestID) -> Bool {
    guard self.isOwnBackup(meta), self.configuration.role == .replica,
      let membership = meta.membership.membership, membership.canLead(self.id),
      let cluster = membership.terms.cluster, self.cluster ?? cluster == cluster,
      case .following(var following) = self.role, following.receiving == nil
    else { return false }
    following.receiving = requestID
    self.role = .following(following)
    self.cluster = cluster
    return true
  }

  /// Whether the node is receiving the snapshot that this request offered.
  package func isReceiving(_ requestID: RequestID) -> Bool {
    guard case .following(let following) = self.role else { return false }
    return following.receiving == requestID
  }
}
