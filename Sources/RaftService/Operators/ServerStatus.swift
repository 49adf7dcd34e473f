public import Raft

/// What a server knows about itself and its cluster, for operators and status pages.
public struct ServerStatus: Hashable, Sendable, Codable {
  /// A member of the cluster.
  public struct MemberState: Hashable, Sendable, Codable {
    /// Its node ID, address, role and metadata.
    public let member: Member
    /// Whether it votes; otherwise it is a learner.
    public let isVoter: Bool
    /// How many entries of the leader's log it lacks; `nil` unless this server leads and knows that.
    public let lag: Int?
    /// What keeps it from being up to date; only a leader knows.
    public let trouble: String?
  }

  /// The server's node ID.
  public let id: NodeID
  /// The address of its raft port.
  public let address: String
  /// Whether it is a replica or a witness.
  public let role: Member.Role
  /// Whether it leads, follows or campaigns.
  public let state: ServerState
  /// Its term.
  public let term: Term
  /// The leader that it knows.
  public let leader: NodeID?
  /// Whether it still hears from that leader; `nil` from a server of release 0.5.0 or earlier.
  public internal(set) var hasLeaderContact: Bool?
  /// Whether it leads, and a majority responds to it.
  public let hasQuorumContact: Bool
  /// Its cluster; `nil` until it has one.
  public let cluster: ClusterID?
  /// The last entry of its log.
  public let lastLogIndex: LogIndex?
  /// The last entry that it knows to be committed.
  public let committed: LogIndex?
  /// The last entry that its machine has applied.
  public let applied: LogIndex?
  /// The last entry of its newest snapshot.
  public let snapshot: LogIndex?
  /// The version of the state machine in force; on a host, the lowest among its groups.
  public internal(set) var machineVersion: Int
  /// The newest version that its build supports; `nil` from a server of release 0.5.0 or earlier.
  public internal(set) var machineVersionMax: Int?
  /// The first eight digits of its program's build ID, as `file` prints it; `nil` if that is unknown.
  public internal(set) var build: String?
  /// Its ``ServerOptions/clusterName``.
  public internal(set) var clusterName: String?
  /// Whether clients should be sent to it, and why not.
  public let readiness: ProbeResult
  /// How many more voters may fail, as in ``RaftServer/failuresTolerated``; `nil` unless it leads.
  public let failuresTolerated: Int?
  /// The members, sorted by ID.
  public let members: [MemberState]
  /// Its problems besides that in ``readiness``, its repairs and, on a leader, replicas whose state or clock differs.
  public let warnings: [String]
  /// Its problems with their remedies, and its latencies; `nil` from a server of release 0.4.0.
  public internal(set) var health: ServerHealth?

  init(
    _ metrics: Metrics, at address: String, readiness: ProbeResult, failuresTolerated: Int? = nil,
    notes: [String] = []
  ) {
    self.failuresTolerated = failuresTolerated
    (self.id, self.address, self.role) = (metrics.id, address, metrics.role)
    (self.state, self.term, self.leader) = (metrics.state, metrics.term, metrics.leader)
    self.hasQuorumContact = metrics.state == .leader && metrics.hasQuorumContact
    self.cluster = metrics.cluster
    (self.lastLogIndex, self.committed) = (metrics.lastLogID?.index, metrics.committed?.index)
    (self.applied, self.snapshot) = (metrics.applied?.index, metrics.snapshot?.index)
    (self.machineVersion, self.readiness) = (metrics.machineVersion, readiness)
    self.members = (metrics.effectiveMembership.membership?.members ?? []).map {
      MemberState($0, metrics)
    }
    let problems = metrics.reportedProblems.map(\.description).filter {
      $0 != readiness.description
    }
    self.warnings =
      problems + [metrics.storageTrouble].compactMap { $0.map { "\($0)" } }
      + metrics.pastDivergences + metrics.clockSkews.map { "\($0)" } + notes
  }
}

extension ServerStatus.MemberState {
  fileprivate init(_ member: Member, _ metrics: Metrics) {
    let peer = metrics.replication.first { $0.id == member.id }
    let isSelf = member.id == metrics.id && metrics.state == .leader
    let matched = isSelf ? metrics.lastLogID : peer?.replacedBy == nil ? peer?.matched : nil
    let fault: String? =
      if peer?.replacedBy != nil {
        "its data was replaced, so it does not count until it has joined again"
      } else if let fault = peer?.trouble {
        metrics.rejectionReasons[member.id] ?? "\(fault)"
      } else {
        peer?.isPaused == true ? "it has paused applying or is out of service" : nil
      }
    self.init(
      member: member, isVoter: metrics.effectiveMembership.membership?.isVoter(member.id) == true,
      lag: matched.map { max(0, $0.index.next.distance(to: metrics.lastLogID.nextIndex)) },
      trouble: fault)
  }
}
