/// A change on a node, and when it was seen.
///
/// ``RaftNode/events(buffering:)`` reports changes in their order. What changes with every write,
/// such as the commit index, is no event: ``RaftNode/watch(_:)`` it.
public struct NodeEvent: Hashable, Sendable {
  /// When the node saw the change, as a time of day.
  public let at: Timestamp
  /// What changed.
  public let change: Change

  /// What changed.
  @nonexhaustive
  public enum Change: Hashable, Sendable {
    // About the stream itself.

    /// The first event: the node's state when the iteration began.
    case began(Metrics)
    /// So many events were lost because the buffer was full; the metrics are those after the last
    /// of them.
    case missed(Int, Metrics)

    // About elections.

    /// The node's vote changed, possibly in the same term.
    case vote(Vote)
    /// The server state changed.
    case state(ServerState)
    /// Another leadership is known, of this node or another one; `nil` if none is.
    case leader(LeaderID?)
    /// This leader has lost quorum contact: it rejects writes, but continues to lead.
    case quorumLost
    /// This leader has quorum contact again.
    case quorumRegained
    /// This leader has begun to hand its leadership to that node.
    case transferBegan(to: NodeID)
    /// The transfer has ended, with or without success.
    case transferEnded

    // About the membership.

    /// The node has become part of this cluster.
    case cluster(ClusterID)
    /// Another membership is in force, committed or not; also if the last one was undone.
    case membership(LoggedMembership)
    /// A membership is known to be committed.
    case membershipCommitted(LoggedMembership)
    /// This membership entry removed the node from the cluster.
    case removed(at: LogID)
    /// On a leader: why replication to a peer fails; `nil` once it has recovered.
    case trouble(of: NodeID, PeerTrouble?)
    /// On a leader: a peer has rejected an append or a snapshot, or the snapshot could not be read.
    case replicationRejected(by: NodeID, reason: String)
    /// This node has rejected an append or a snapshot; a reason that repeats is reported once a minute.
    case messageRejected(from: NodeID, reason: String)

    // About the replicas' states.

    /// A replica's state differs from that of others after the same entry.
    ///
    /// The replica of a server reports that itself. Of bare nodes the leader does, and again when more is known,
    /// such as which of two is right.
    case stateDiverged(StateDivergence)
    /// A replica whose state differed, or seemed to, agrees with the others again after this entry.
    case stateAgrees(NodeID, at: LogIndex)
    /// This node applies no more entries until it is upgraded.
    case applyingPaused(ApplyPause)
    /// On a leader: the wrong clocks among the members have changed; empty if none is known now.
    case clockSkews([ClockSkew])

    // About snapshots.

    /// A snapshot of the machine is being built.
    case snapshotBegan
    /// A snapshot through this position is durable.
    case snapshotBuilt(through: LogID)
    /// A snapshot could not be built; the next one is built when it is due.
    case snapshotFailed
    /// This leader has begun to send its newest snapshot to that peer.
    case snapshotSent(to: NodeID)
    /// A leader has begun to send a snapshot through this position.
    case snapshotOffered(through: LogID)
    /// The snapshot has arrived and is durable.
    case snapshotReceived(through: LogID)
    /// The transfer of the snapshot failed.
    case snapshotLost
    /// The machine has replaced its state by the received snapshot.
    case snapshotInstalled(through: LogID)

    // About storage.

    /// Uncommitted entries after this position were truncated; `nil` if all were.
    case logTruncated(after: LogID?)
    /// The log was purged through this position.
    case logPurged(through: LogID)
    /// The fault of this node's storage that keeps it from leading; `nil` once it has recovered.
    case storage(StorageTrouble?)
    /// The node has stopped; the last event.
    case stopped(NodeFailure)
  }
}

extension NodeEvent: CustomStringConvertible {
  /// The time and the change in words.
  public var description: String { "\(self.at) \(self.change)" }
}

extension NodeEvent.Change: CustomStringConvertible {
  /// One line for people.
  public var description: String {
    func text(_ value: (some CustomStringConvertible)?) -> String {
      value.map { String(describing: $0) } ?? "none"
    }
    return switch self {
    case .began(let metrics): "begins as \(metrics)"
    case .missed(let count, let metrics): "\(count) events missed; now \(metrics)"
    case .vote(let vote): "vote \(vote)"
    case .state(let state): "state \(state)"
    case .leader(let leader): "leader \(text(leader))"
    case .quorumLost: "no quorum"
    case .quorumRegained: "quorum regained"
    case .transferBegan(let target): "hands over to node \(target)"
    case .transferEnded: "handing over has ended"
    case .cluster(let cluster): "belongs to cluster \(cluster)"
    case .membership(let membership): "membership \(membership)"
    case .membershipCommitted(let membership): "committed membership \(membership)"
    case .removed(let logID): "removed from the cluster at \(logID)"
    case .trouble(let peer, let fault?): "node \(peer): \(fault)"
    case .trouble(let peer, nil): "node \(peer): replication recovered"
    case .replicationRejected(let peer, let reason): "node \(peer): \(reason)"
    case .messageRejected(let peer, let reason): "message of node \(peer) rejected: \(reason)"
    case .stateDiverged(let divergence): "\(divergence)"
    case .stateAgrees(let peer, let index): "node \(peer): the state agrees at \(index)"
    case .applyingPaused(let pause): "\(pause)"
    case .clockSkews([]): "no clock is known to be wrong"
    case .clockSkews(let skews): skews.map(\.description).joined(separator: "; ")
    case .snapshotBegan: "snapshot begun"
    case .snapshotBuilt(let logID): "snapshot built through \(logID)"
    case .snapshotFailed: "snapshot failed"
    case .snapshotSent(let peer): "snapshot sent to node \(peer)"
    case .snapshotOffered(let logID): "snapshot offered through \(logID)"
    case .snapshotReceived(let logID): "snapshot received through \(logID)"
    case .snapshotLost: "snapshot broke off"
    case .snapshotInstalled(let logID): "snapshot installed through \(logID)"
    case .logTruncated(let logID): "log cut after \(text(logID))"
    case .logPurged(let logID): "log purged through \(logID)"
    case .storage(let fault?): "\(fault)"
    case .storage(nil): "the log store has recovered"
    case .stopped(let failure): "stopped: \(failure)"
    }
  }
}
