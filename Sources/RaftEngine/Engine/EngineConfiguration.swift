/// The parameters of the engine's rules; durations are in nanoseconds.
package struct EngineConfiguration: Hashable, Sendable {
  /// The shortest time without a leader after which a voter campaigns.
  package var electionTimeoutMin: Int64 = 150_000_000
  /// The end, exclusive, of the range from which each election timeout is drawn.
  package var electionTimeoutMax: Int64 = 300_000_000
  /// Whether a voter sends a pre-vote before it campaigns.
  package var isPreVoteEnabled = true
  /// Whether the passing of time can start campaigns and heartbeats.
  package var isTickEnabled = true
  /// Whether a leader sends heartbeats when it has nothing else to send.
  package var isHeartbeatEnabled = true
  /// Whether a voter campaigns when its election timeout ends.
  package var isElectionEnabled = true
  /// Whether this node is a replica or a witness.
  package var role = Member.Role.replica
  /// How soon this node campaigns, compared with the others.
  package var electionPriority = ElectionPriority.usual
  /// The time between two heartbeats of a leader.
  package var heartbeatInterval: Int64 = 50_000_000
  /// A regular heartbeat is skipped for a peer that acknowledged a message sent less than this time
  /// ago.
  package var heartbeatMinInterval: Int64 = 0
  /// How long a leader waits for an append to announce a commit, before it sends heartbeats to idle
  /// peers; 0 to send them at once.
  package var commitNoticeDelay: Int64 = 0
  /// The length of the promise that a leader asks for: more than 0, at most `electionTimeoutMin`.
  package var promise: Int64 = 150_000_000
  /// Leader stickiness: how long a follower rejects other candidates after a leader's message,
  /// unless their connection closes; at most `electionTimeoutMin`, and 0 to rely on the promise
  /// alone.
  package var leaderStickiness: Int64 = 0
  /// The largest error of a clock's rate, in millionths; less than a million.
  package var clockDriftPerMillion = 1000
  /// The most entries in one append.
  package var appendEntriesMax = 1024
  /// The most bytes of payloads in one append that has several entries.
  package var appendBytesMax = 1 << 20
  /// The bytes that each entry counts in addition to its payload, in limits on bytes in flight.
  package var entryOverhead = 0
  /// How many appends may be in flight to one peer; 0 to let ``PeerFlowControl`` decide.
  package var appendWindow = 1
  /// No further append is sent to a peer while this many bytes of entries are in flight to it; one
  /// append is always allowed.
  package var inflightBytesMax = 16 << 20
  /// An append without a response counts as lost after this timeout.
  package var appendLostAfter: Int64 = 1_000_000_000
  /// The backoff after the first failed request to a peer; it doubles up to `backoffMax` while the
  /// peer is unreachable.
  package var backoffMin: Int64 = 50_000_000
  /// Explicit first backoffs, instead of doubling from `backoffMin`; none exceeds `backoffMax`.
  package var backoffSteps: [Int64] = []
  /// The longest backoff after a failed request to a peer.
  package var backoffMax: Int64 = 1_000_000_000
  /// How many committed entries a marked learner may lack when it is promoted.
  package var promotionLag = 100
  /// Whether a leader sends lost entries again as soon as that is safe, without an operator.
  package var refillsRolledBackPeers = false
  /// How long a transfer of leadership may take.
  package var transferTimeout: Int64 = 300_000_000
  /// A disk counts as stalled if no pending write has completed for this time; `nil` for never.
  package var diskStallLimit: Int64?
  /// How long writers wait while their leader has no quorum contact.
  package var abandonAfter: Int64 = 3_000_000_000
  /// How many entries are applied between two snapshots; `nil` for no such rule.
  package var snapshotAfter: Int? = 5000
  /// How many bytes are applied between two snapshots; `nil` for no such rule.
  package var snapshotAfterBytes: Int?
  /// How far the log outgrows a snapshot before the next one is built; `nil` for no such rule.
  package var snapshotGrowth: SnapshotGrowth?
  /// How much time passes between two snapshots, if anything is applied; `nil` for no such rule.
  package var snapshotInterval: Int64?
  /// How many entries a purge keeps although a snapshot contains them.
  package var entriesKept = 1000
  /// How many more entries a leader keeps while responsive peers need them.
  package var entriesKeptForPeers = Self.defaultEntriesKeptForPeers
  static let defaultEntriesKeptForPeers = 10_000
  /// The approximate byte limit of the kept entries, raised to twice the snapshot's size if that is
  /// more; `nil` for no limit.
  package var keptBytesMax: Int?
  /// Whether a durable machine keeps more than `entriesKept`, in proportion to the size of its
  /// state.
  package var keepsEntriesBySize = false
  /// How many snapshots are sent at once.
  package var snapshotsSentMax = 2
  /// What the leader does with a peer that lost acknowledged entries.
  package var logReversion = LogReversionPolicy.refused
  /// The fewest entries that are worth a purge.
  package var purgeBatch = 1
  /// The newest version of the state machine that this node supports; `nil` to record no versions.
  package var machineVersion: UInt16?
  /// Whether an idle group becomes quiescent; a host must then report which servers are present.
  package var allowsQuiescence = false

  package init() {}

  /// The switches that are on when the node starts.
  package var switches: EngineSwitches {
    var switches: EngineSwitches = []
    if self.isTickEnabled { switches.insert(.tick) }
    if self.isHeartbeatEnabled { switches.insert(.heartbeat) }
    if self.isElectionEnabled { switches.insert(.election) }
    if self.isPreVoteEnabled { switches.insert(.preVote) }
    return switches
  }
}
