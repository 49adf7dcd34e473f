extension Metrics {
  /// What is durable in a node's log store, as one position, because votes and entries are written
  /// in one order.
  public struct Flushed: Hashable, Sendable {
    /// The last durable vote.
    public var vote: Vote
    /// The last durable entry; `nil` if there is none.
    public var logID: LogID?
  }

  /// A node's role and membership in its cluster, which seldom change.
  ///
  /// `node.watch(\.server)` costs nothing while a quiet cluster is under load.
  public struct Server: Hashable, Sendable {
    /// The node ID.
    public let id: NodeID
    /// Why the node has stopped; `nil` while it runs.
    public let failure: NodeFailure?
    /// The role in which it was started.
    public let role: Member.Role
    /// The server state.
    public let state: ServerState
    /// Its vote.
    public let vote: Vote
    /// The leader that it knows; `nil` if it knows none.
    public let leader: NodeID?
    /// On a leader that is handing its leadership over: the node that is to take over.
    public let transferTarget: NodeID?
    /// The cluster; `nil` before the node belongs to one.
    public let cluster: ClusterID?
    /// The membership in force, committed or not.
    public let effectiveMembership: LoggedMembership
    /// The last membership known to be committed.
    public let committedMembership: LoggedMembership
    /// The membership entry that removed this node; `nil` while it is a member.
    public let removedAt: LogID?
  }

  /// The positions of a node's data, which change with every write.
  public struct Data: Hashable, Sendable {
    /// The end of the log.
    public let lastLogID: LogID?
    /// What is durable on this node.
    public let flushed: Flushed
    /// The fault that keeps the node from leading, such as a stalled disk; `nil` if there is none.
    public let storageTrouble: StorageTrouble?
    /// The last position that the node knows to be committed.
    public let committed: LogID?
    /// The last index known to be committed in the cluster; this node may lack it.
    public let clusterCommitted: LogIndex?
    /// The last position that the machine applied.
    public let applied: LogID?
    /// The last position that the newest snapshot contains.
    public let snapshot: LogID?
    /// The last position purged from the log.
    public let purged: LogID?
    /// On a leader: whether it has quorum contact.
    public let hasQuorumContact: Bool
    /// On a leader: the send time of the newest message that a quorum has responded to.
    public let quorumAcknowledgedAt: Timestamp?
    /// On a leader: what it knows about each other member, sorted by id; empty on other nodes.
    public let replication: [Replication]
    /// On a leader: the replicas whose states differ from those of others, sorted by id.
    public let divergences: [StateDivergence]
  }

  /// The node's role and membership in its cluster.
  public var server: Server {
    Server(
      id: self.id, failure: self.failure, role: self.role, state: self.state, vote: self.vote,
      leader: self.leader,
      transferTarget: self.transferTarget, cluster: self.cluster,
      effectiveMembership: self.effectiveMembership,
      committedMembership: self.committedMembership, removedAt: self.removedAt)
  }

  /// The positions of the node's data.
  public var data: Data {
    Data(
      lastLogID: self.lastLogID, flushed: self.flushed, storageTrouble: self.storageTrouble,
      committed: self.committed,
      clusterCommitted: self.clusterCommitted, applied: self.applied, snapshot: self.snapshot,
      purged: self.purged, hasQuorumContact: self.hasQuorumContact,
      quorumAcknowledgedAt: self.quorumAcknowledgedAt, replication: self.replication,
      divergences: self.divergences)
  }

  /// The leadership of this node; `nil` unless it leads.
  ///
  /// All leaderships differ, so a change from one to the next is always visible.
  public var leadership: LeaderID? { self.state == .leader ? self.vote.leader : nil }

  /// The leadership that this node knows, its own or another node's; `nil` if it knows none.
  public var knownLeadership: LeaderID? { self.leader == nil ? nil : self.vote.leader }
}
