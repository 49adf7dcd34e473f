public import Raft

/// The metrics of a node in JSON, for people and programs.
///
/// In addition to the members of openraft's `RaftMetrics` there are these, omitted if there is
/// nothing to report:
/// - `cluster`, and `role` if the node is a witness
/// - `has_quorum_contact`, which is never omitted
/// - `replication_troubles`: why peers do not get the entries that they lack
/// - `replaced`: the present incarnation of each member whose data was replaced
/// - `removed_at`: the entry that removed the node
/// - `transfer_target`: the member to which a leader is handing over
/// - `state_divergences`: replicas whose states differ from those of others
/// - `storage_trouble`: why the node cannot lead with its storage
/// - `machine_version`: the version of the state machine in force, if it is above 1
/// - `apply_pause`: why the node applies no more entries
/// - `clock_skews_ms`: how far the wrong clocks of members are ahead
public struct MetricsReport: Hashable, Sendable {
  /// A leader's knowledge about one peer.
  public struct Peer: Hashable, Sendable {
    /// The peer's node ID.
    public var id: NodeID
    /// The last position through which the peer's log agrees with the leader's.
    public var matched: LogID?
    /// When the leader sent the newest message that the peer responded to.
    public var acknowledgedAt: Timestamp?
    /// Why the peer does not get the entries that it lacks, as a text; `nil` if there is no
    /// problem.
    public var trouble: String?

    /// The peer's present incarnation, if its data was replaced.
    public var replacedBy: Incarnation?

    /// Creates the knowledge about a peer.
    public init(
      id: NodeID, matched: LogID?, acknowledgedAt: Timestamp?, trouble: String? = nil,
      replacedBy: Incarnation? = nil
    ) {
      self.id = id
      self.matched = matched
      self.acknowledgedAt = acknowledgedAt
      self.trouble = trouble
      self.replacedBy = replacedBy
    }
  }

  /// A replica whose state differs from that of others.
  public struct Divergence: Hashable, Sendable {
    /// The number of the replica.
    public var id: NodeID
    /// The entry after which the states differed.
    public var index: LogIndex
    /// A description with advice, as a text.
    public var explanation: String

    /// Creates a divergence.
    public init(id: NodeID, index: LogIndex, explanation: String) {
      self.id = id
      self.index = index
      self.explanation = explanation
    }
  }

  /// Why the node does not run; `nil` if it runs.
  public var failure: NodeFailure?
  /// The node ID.
  public var id: NodeID
  /// The role with which the node was started.
  public var role: Member.Role
  /// The node's vote; `current_term` is its term.
  public var vote: Vote
  /// The index of the last entry in the log.
  public var lastLogIndex: LogIndex?
  /// What is wrong with the node's storage, as a text; `nil` if nothing is.
  public var storageTrouble: String?
  /// The last position known to be committed in the node's own log; in JSON both `local_committed`
  /// and `committed`.
  public var committed: LogID?
  /// The last position known to be committed in the cluster, even if the node does not have the
  /// entry.
  public var clusterCommitted: LogID?
  /// The last position applied.
  public var applied: LogID?
  /// The last position in a snapshot.
  public var snapshot: LogID?
  /// The last position purged.
  public var purged: LogID?
  /// The node's server state.
  public var state: ServerState
  /// The leader that the node knows.
  public var leader: NodeID?
  /// On a leader: when it sent the newest message that a quorum acknowledged.
  public var quorumAcknowledgedAt: Timestamp?
  /// The age of `quorumAcknowledgedAt` in milliseconds.
  public var millisecondsSinceQuorumAcknowledged: UInt64?
  /// The membership in force.
  public var effectiveMembership: LoggedMembership
  /// The last membership known to be committed.
  public var committedMembership: LoggedMembership
  /// The entry that removed the node.
  public var removedAt: LogID?
  /// On a leader: its peers, sorted by node ID; `nil` on other nodes.
  public var peers: [Peer]?
  /// On a leader: its own line beside those of the peers, with its durable position and the time of
  /// this report.
  public var own: Peer?
  /// On a leader: the target of a transfer in progress; `nil` if there is none.
  public var transferTarget: NodeID?
  /// On a leader: the replicas whose states differ, sorted by node ID.
  public var divergences: [Divergence] = []
  /// Why the node applies no more entries, as a text; `nil` if it does.
  public var pause: String?
  /// On a leader: the members whose wall clocks are wrong, sorted by node ID.
  public var clockSkews: [ClockSkew] = []
  /// The version of the state machine that is in force.
  public var machineVersion: Int { self.committedMembership.membership?.terms.machineVersion ?? 1 }
  /// The cluster; `nil` before the node belongs to one.
  public var cluster: ClusterID?
  /// On a leader: whether it has quorum contact.
  public var hasQuorumContact: Bool

  /// Creates a report of these metrics; `now` is the node's wall clock.
  public init(_ metrics: Metrics, at now: Timestamp) {
    self.failure = metrics.failure
    self.id = metrics.id
    self.role = metrics.role
    self.vote = metrics.vote
    self.lastLogIndex = metrics.lastLogID?.index
    self.storageTrouble = metrics.storageTrouble.map(String.init(describing:))
    self.committed = metrics.committed
    self.clusterCommitted = metrics.clusterCommittedID
    self.applied = metrics.applied
    self.snapshot = metrics.snapshot
    self.purged = metrics.purged
    self.state = metrics.state
    self.leader = metrics.leader
    self.quorumAcknowledgedAt = metrics.quorumAcknowledgedAt
    self.millisecondsSinceQuorumAcknowledged = metrics.quorumAcknowledgedAt.map { then in
      now < then ? 0 : (now.nanoseconds - then.nanoseconds) / 1_000_000
    }
    self.effectiveMembership = metrics.effectiveMembership
    self.committedMembership = metrics.committedMembership
    if metrics.state == .leader {
      self.own = Peer(id: metrics.id, matched: metrics.flushed.logID, acknowledgedAt: now)
      self.peers = metrics.replication.map { peer in
        Peer(
          id: peer.id, matched: peer.matched, acknowledgedAt: peer.acknowledgedAt,
          trouble: peer.trouble.map { fault in
            let reason: String? =
              metrics.refusals[peer.id]?.description ?? metrics.rejectionReasons[peer.id]
            return reason.map { "\(fault); it says: \($0)" } ?? "\(fault)"
          },
          replacedBy: peer.replacedBy)
      }
    }
    self.removedAt = metrics.removedAt
    self.transferTarget = metrics.transferTarget
    self.divergences = metrics.divergences.map {
      Divergence(id: $0.node, index: $0.index, explanation: $0.description)
    }
    self.pause = metrics.pause?.description
    self.clockSkews = metrics.clockSkews
    self.cluster = metrics.cluster
    self.hasQuorumContact = metrics.hasQuorumContact
  }
}
