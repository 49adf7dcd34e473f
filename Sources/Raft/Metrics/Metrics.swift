/// A consistent description of a node's state at the end of one turn of its core.
public struct Metrics: Hashable, Sendable {
  /// How a leader replicates to a peer.
  @nonexhaustive
  public enum Phase: Hashable, Sendable {
    /// It searches for the last position where the two logs agree, with one append at a time.
    case probing
    /// It sends entries without waiting for the responses.
    case replicating
    /// It sends a snapshot, because it has purged entries that the peer needs.
    case sendingSnapshot
  }

  /// What a leader knows about one peer.
  public struct Replication: Hashable, Sendable {
    /// The peer.
    public let id: NodeID
    /// The last position through which the peer's log agrees with the leader's and is durable.
    public let matched: LogID?
    /// The send time of the newest message that the peer has responded to; `nil` if none.
    public let acknowledgedAt: Timestamp?
    /// Why replication to the peer fails; `nil` if no reason is known.
    public let trouble: PeerTrouble?
    /// How the leader replicates to it.
    public let phase: Phase
    /// The peer's present incarnation, if its data was replaced; its responses do not count.
    ///
    /// ``RaftNode/addVoter(_:within:)`` takes the vote from the former incarnation and adds this
    /// one.
    public let replacedBy: Incarnation?
    /// The newest version of the state machine that the peer supports; `nil` before it has
    /// announced one to this leader.
    public internal(set) var machineVersion: Int?
    /// Whether the peer has paused applying or is out of service; its own status says why.
    public internal(set) var isPaused = false
  }

  /// The node ID.
  public var id: NodeID
  /// Why the node has stopped; `nil` while it runs.
  public var failure: NodeFailure?
  /// The role in which it was started.
  public var role: Member.Role
  /// The server state.
  public var state: ServerState
  /// Its vote.
  public var vote: Vote
  /// The leader that it knows; `nil` if it knows none.
  public var leader: NodeID?
  /// The cluster; `nil` before the node belongs to one.
  public var cluster: ClusterID?
  /// The end of its log.
  public var lastLogID: LogID?
  /// What is durable of its vote and log.
  public var flushed: Flushed
  /// The fault of its storage that keeps it from leading; `nil` if there is none.
  public var storageTrouble: StorageTrouble?
  /// The last position that it knows to be committed.
  public var committed: LogID?
  /// The highest commit position received from a leader since this node started; `nil` before the
  /// first.
  var leaderCommit: LogID?
  /// The last index known to be committed in the cluster; this node may lack it.
  public var clusterCommitted: LogIndex?
  /// The last position that its machine applied.
  public var applied: LogID?
  /// The last position that its newest snapshot contains.
  public var snapshot: LogID?
  /// The last position purged from its log.
  public var purged: LogID?
  /// The membership in force, committed or not.
  public var effectiveMembership: LoggedMembership
  /// The last membership known to be committed.
  public var committedMembership: LoggedMembership
  /// The membership entry that removed this node; `nil` while it is a member, and if it never was
  /// one.
  public var removedAt: LogID?
  /// On a leader: whether it has quorum contact.
  public var hasQuorumContact: Bool
  /// On a leader: the send time of the newest message that a quorum has responded to.
  public var quorumAcknowledgedAt: Timestamp?
  /// On a leader that is handing its leadership over: the node that is to take over.
  public var transferTarget: NodeID?
  /// On a leader: what it knows about each other member, sorted by id; empty on other nodes.
  public var replication: [Replication]

  /// On a leader: why peers reject its messages, for peers with the fault
  /// `PeerTrouble.failing(.refused)`; empty on other nodes.
  public var refusals: [NodeID: ContactRefusal] = [:]
  /// On a leader: why failing peers reject its messages, in words, whatever the kind of the rejection.
  package var rejectionReasons: [NodeID: String] = [:]

  /// The replicas whose states differ from those of others after the same entry, sorted by id.
  ///
  /// A bare node has those that it knows as the leader. The node of a server has its own last difference
  /// since its start, also after it has taken the state of another replica.
  public var divergences: [StateDivergence]

  /// On a leader: the members whose wall clocks are wrong, itself included, sorted by id; empty on
  /// other nodes.
  public var clockSkews: [ClockSkew] = []

  /// Why this node applies no more entries; `nil` if it does.
  public var pause: ApplyPause?

  /// A current member has all entries before this index, which were committed some seconds ago;
  /// `nil` until this node has received a leader's commit index.
  package var dueIndex: LogIndex?
  /// Whether the machine has reached ``dueIndex`` at some time since the start.
  package var hasCaughtUp = false
  /// Whether this node knows that it lacks entries which it had confirmed; it does not vote then.
  package var isRolledBack = false
  /// Whether this node sends no requests, for example as a copy; see ``Supervision``.
  package var isHeld = false
  /// Whether this node stays out of elections until its membership is confirmed.
  package var isUnconfirmed = false
  /// The part of ``problems`` that no other value shows.
  package var reportedProblems: [ReplicaProblem] = []
  /// Whether this incarnation has been a member, and is none now.
  var isRemoved = false

  /// The version of the state machine that is in force, as far as this node knows it to be
  /// committed.
  public var machineVersion: Int { self.committedMembership.membership?.terms.machineVersion ?? 1 }

  /// The last applied position, or why no further one follows.
  var applyProgress: Result<LogID?, ApplyPause> {
    self.pause.map { .failure($0) } ?? .success(self.applied)
  }

  /// On a leader: the members whose data was replaced, sorted by id; see
  /// ``Replication/replacedBy``.
  public var replaced: [NodeID] {
    self.replication.filter { $0.replacedBy != nil }.map(\.id)
  }

  /// The term of its vote.
  public var term: Term { self.vote.term }
  /// The position at ``clusterCommitted``.
  package var clusterCommittedID: LogID? {
    guard let received = self.leaderCommit, received.index >= self.committed.nextIndex else {
      return self.committed
    }
    return received
  }

  /// The metrics of a node that has not started.
  init(unstarted id: NodeID, role: Member.Role = .replica) {
    self.id = id
    self.role = role
    self.state = .learner
    self.vote = .initial
    self.flushed = Flushed(vote: .initial)
    self.effectiveMembership = .none
    self.committedMembership = .none
    self.hasQuorumContact = false
    self.replication = []
    self.divergences = []
  }
}

extension Metrics: CustomStringConvertible {
  /// One line for people.
  public var description: String {
    func text(_ logID: LogID?) -> String { logID.map(String.init(describing:)) ?? "-" }
    return """
      node \(self.id) \(self.state)\(self.role == .witness ? " (witness)" : "") \(self.vote) leader \
      \(self.leader.map(String.init(describing:)) ?? "-") last \(text(self.lastLogID)) committed \
      \(text(self.committed)) applied \(text(self.applied)) snapshot \(text(self.snapshot)) \
      membership \(self.effectiveMembership)\(self.faults)
      """
  }
}

extension Metrics {
  /// What an operator should know, with what to do.
  private var faults: String {
    var text = ""
    for peer in self.replication {
      guard let incarnation = peer.replacedBy else { continue }
      text += """
        ; the data of node \(peer.id) was replaced, it runs as incarnation \(incarnation) and does not \
        count: remove the member and add it again
        """
    }
    for divergence in self.divergences { text += "; \(divergence)" }
    for peer in self.replication where peer.isPaused {
      text += "; node \(peer.id) has paused applying or is out of service"
    }
    for skew in self.clockSkews { text += "; \(skew)" }
    for problem in self.reportedProblems { text += "; \(problem)" }
    if let pause = self.pause { text += "; \(pause)" }
    if let fault = self.storageTrouble { text += "; \(fault)" }
    if let entry = self.removedAt { text += "; removed from the cluster at \(entry)" }
    if let failure = self.failure { text += "; \(failure)" }
    return text
  }
}

extension ServerState: CustomStringConvertible {
  /// The name with a capital, as openraft's metrics print it.
  public var description: String {
    switch self {
    case .learner: "Learner"
    case .follower: "Follower"
    case .candidate: "Candidate"
    case .leader: "Leader"
    case .shutdown: "Shutdown"
    }
  }
}
