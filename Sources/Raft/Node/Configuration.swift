/// Timeouts, limits and policies of a node.
///
/// The defaults suit a bare `RaftNode` whose peers are in one data centre. A `RaftServer` or
/// `RaftHost` starts with longer timeouts for elections, appends and reads, as those fields say. It
/// also applies them to a `Configuration` that you assign to its options, unless you have set an
/// election timeout in it. A timeout for appends or reads that you have set is always kept.
///
/// A node does not start with an invalid value; ``validate()`` names the field and the rule. Unless
/// a field says otherwise, a duration is longer than zero, a size or count at least 1, and a number
/// of kept things at least 0.
public struct Configuration: Hashable, Sendable {
  /// The shortest time without a leader after which a voter campaigns.
  ///
  /// The default is 1 s on a `RaftServer` or `RaftHost`, and 150 ms on a bare node. It must be more
  /// than twice ``heartbeatInterval``, and less than ``electionTimeoutMax``.
  public var electionTimeoutMin: Duration = .milliseconds(150) {
    didSet { self.choices.hasElectionTimeouts = true }
  }
  /// The upper bound, exclusive, of the random election timeouts.
  ///
  /// The default is 2 s on a `RaftServer` or `RaftHost`, and 300 ms on a bare node. It must be at
  /// most a minute.
  public var electionTimeoutMax: Duration = .milliseconds(300) {
    didSet { self.choices.hasElectionTimeouts = true }
  }
  /// The role of this node; default `Member.Role.replica`.
  ///
  /// A witness never applies commands to its machine. It must be a witness in the membership too,
  /// and its stores must be those of a witness, or empty.
  public var role = Member.Role.replica
  /// Whether a voter sends pre-votes before it campaigns; default `true`.
  ///
  /// Without them, a node that returns from a partition forces a new election (thesis §9.6).
  public var isPreVoteEnabled = true
  /// Whether election timeouts and heartbeat intervals have an effect; default `true`.
  ///
  /// If `false`, no election and no heartbeat is due, as if ``isElectionEnabled`` and
  /// ``isHeartbeatEnabled`` were off too; other timeouts still apply. These three are for tests
  /// and maintenance. They and ``isPreVoteEnabled`` are initial values: ``RaftNode/switches``
  /// changes them later.
  public var isTickEnabled = true
  /// Whether a leader sends heartbeats when it has nothing else to send; default `true`.
  public var isHeartbeatEnabled = true
  /// Whether a voter campaigns when its election timeout ends; default `true`.
  public var isElectionEnabled = true
  /// How soon this node campaigns, compared with the others; default `ElectionPriority.usual`.
  ///
  /// The only voter of a cluster always campaigns at once.
  public var electionPriority = ElectionPriority.usual
  /// How often a leader sends heartbeats; default 50 ms.
  ///
  /// At least 1 ms, and shorter than half of ``electionTimeoutMin``.
  public var heartbeatInterval: Duration = .milliseconds(50)
  /// A peer that responded to a message sent within this time gets no regular heartbeat; default
  /// zero, which skips none.
  ///
  /// This saves messages of a busy leader. Together with one and a half ``heartbeatInterval`` it
  /// must be shorter than ``electionTimeoutMin``. If ``promise`` is shorter than these together,
  /// reads by lease ask the quorum more often.
  public var heartbeatMinInterval: Duration = .zero
  /// How long a leader waits for the next append to report a commit to members, before it sends a
  /// message for that alone; default 1 ms, zero for no delay.
  ///
  /// Writers get their responses at once in any case. The delay saves a busy leader two messages
  /// for each commit and member; followers of an idle leader apply the last commands that much
  /// later. There is no delay for forwarded writes, linearizable reads, events and grants of locks. At
  /// most ``heartbeatInterval``.
  public var commitNoticeDelay: Duration = .milliseconds(1)
  /// For how long each append asks its receiver neither to vote for other nodes nor to campaign.
  ///
  /// ``ReadPolicy/lease`` depends on it. At most ``electionTimeoutMin``.
  ///
  /// `nil`, the default, stands for three ``heartbeatInterval`` and one ``heartbeatMinInterval``,
  /// or for ``electionTimeoutMin`` if that is shorter. After the promise, a follower still expects
  /// its leader until ``electionTimeoutMin`` has passed and rejects other candidates, unless the
  /// leader's connection ended (``RaftNode/connectionEnded(with:)``): a leader whose process ended
  /// is replaced as soon as the promises end. If you set a value, a follower rejects other
  /// candidates for this time only.
  public var promise: Duration?
  /// By how much the clocks of members may run too fast or too slow, in millionths; default 1000,
  /// from 0 to 500,000.
  ///
  /// Leases are shortened by it. Quartz drifts by less than 100, and a clock that is being
  /// corrected by about 500.
  public var clockDriftPerMillion = 1000
  /// How many entries one append carries at most; default 1024, at least 1.
  public var appendEntriesMax = 1024
  /// How many bytes of payload fill an append; default 1 MiB.
  ///
  /// An append can always carry one entry, whatever its size.
  public var appendBytesMax = 1 << 20
  /// How many appends to one peer may wait for their responses; at most 4096, or 0, the default, to
  /// adapt to each peer's round trip and bandwidth.
  ///
  /// A peer with low latency then gets one append at a time, and one with high latency up to 512. A
  /// connection that is not ``AppendStreaming`` always gets one.
  public var appendWindow = 0
  /// How many unacknowledged bytes of entries a leader sends to one peer before it waits; default
  /// 16 MiB.
  ///
  /// One append is always sent, whatever its size, so at most this many bytes and one append are
  /// kept for a peer.
  public var inflightBytesMax = 16 << 20
  /// The timeout of an append or heartbeat.
  ///
  /// The default is 1 s on a `RaftServer` or `RaftHost`, and 500 ms on a bare node.
  public var appendTimeout: Duration = .milliseconds(500) {
    didSet { self.choices.hasAppendTimeout = true }
  }
  /// The timeout of a whole snapshot, sent or received; default 5 minutes.
  ///
  /// For a ``DurableStateMachine`` it limits the restore of each GiB after the transfer. Over an
  /// application's own ``PeerConnection``, it also includes the transfer of that GiB.
  public var snapshotTimeout: Duration = .seconds(300)
  /// The longest pause between two pieces of a snapshot that is being received; default 10 s.
  ///
  /// After a longer pause the node gives up the transfer, so that another sender gets its turn.
  public var snapshotPauseMax: Duration = .seconds(10)
  /// How long a stopping node waits for its machine and its connections; default 5 s.
  ///
  /// After that, writers whose commands the machine still has get ``WriteError/outcomeUnknown``,
  /// and the tasks that hang are cancelled and abandoned. The log store is flushed and closed in
  /// any case.
  public var shutdownTimeout: Duration = .seconds(5)
  /// How long a transfer of leadership may take before the leader gives it up and takes commands
  /// again; `nil`, the default, stands for ``electionTimeoutMax``.
  ///
  /// At most a minute.
  public var transferTimeout: Duration?
  /// Whether a stopping leader transfers its leadership first; default `true`.
  ///
  /// The other members then need not wait for an election timeout. The transfer takes at most
  /// ``transferTimeout``, and at most half of ``shutdownTimeout``.
  public var isHandoverAtShutdownEnabled = true
  /// How long writes may wait without a completion from the log store before its disk counts as
  /// hanging; default 3 s, at least 10 ms, `nil` for no limit.
  ///
  /// It must be longer than the largest write takes. A leader with a hanging disk transfers its
  /// leadership, or steps down if no voter takes over: a quorum commits without its disk, but its
  /// own writes wait, and it cannot read older entries for its peers. It does not campaign until
  /// the disk works again. If no other member could lead, it continues to lead.
  public var diskStallLimit: Duration? = .seconds(3)
  /// How long a linearizable read waits for a quorum.
  ///
  /// The default is 1 s on a `RaftServer` or `RaftHost`, and 300 ms on a bare node.
  public var readTimeout: Duration = .milliseconds(300) {
    didSet { self.choices.hasReadTimeout = true }
  }
  /// How long a leader without quorum contact keeps writers waiting before they get
  /// ``WriteError/outcomeUnknown``; default 3 s.
  public var abandonWritesAfter: Duration = .seconds(3)
  /// The first pause after a failed request to a peer; default 50 ms.
  ///
  /// The pause doubles while the peer is unreachable or fails. If the peer rejects this node, the
  /// pause is ``backoffMax`` at once. Any response ends the pause.
  public var backoffMin: Duration = .milliseconds(50)
  /// The first pauses, if they shall not double from ``backoffMin`` on; empty by default, which
  /// stands for ``backoffMin`` alone.
  ///
  /// Each is at least as long as the one before; after the last one, the pause doubles.
  public var backoffSteps: [Duration] = []
  /// The longest pause after a failed request to a peer; default 1 s, at most an hour.
  public var backoffMax: Duration = .seconds(1)
  /// After how many applied entries a snapshot is built; default 10 million, `nil` for no such
  /// limit.
  ///
  /// With the default, a snapshot is also built when the log after the last snapshot is at least 16
  /// MiB and twice as long as that snapshot; each entry counts 32 bytes in addition to its payload.
  /// The cost of snapshots then depends on what is written, not on the size of the state, the log
  /// takes about twice the space of a snapshot, and a start applies no more than that.
  ///
  /// With any other number, only entries count; with `nil`, neither entries nor the log's length.
  ///
  /// A snapshot is due as soon as this limit, ``snapshotAfterBytes`` or ``snapshotInterval`` is
  /// reached.
  public var snapshotAfter: Int? = Self.snapshotAfterAtMost
  /// After how many applied bytes of commands a snapshot is built; default `nil`, for no such
  /// limit.
  ///
  /// Commands that are applied again at a start count, too.
  public var snapshotAfterBytes: Int?
  /// How long after the last snapshot, or the start, the next one is built if entries were applied
  /// since; default `nil`, for no such limit.
  public var snapshotInterval: Duration?
  /// How many applied entries before a snapshot stay in the log; default 1000.
  ///
  /// Unless this or ``entriesKeptForPeers`` is above its default, the kept entries have at most
  /// about 64 MiB, or twice the length of the snapshot if that is more. With the default, a
  /// ``DurableStateMachine`` also keeps about 32 MiB and a tenth of its size, and a nearly full
  /// disk keeps none.
  public var entriesKept = Self.defaultEntriesKept
  static let defaultEntriesKept = 1000
  /// How many more entries stay in a leader's log while a peer that responds needs them; default
  /// 10,000.
  ///
  /// Without them, such a peer could need one snapshot after the other. Unless this is 0, a
  /// ``DurableStateMachine`` keeps up to 256 MiB and twice its size for them. Unless it is lowered,
  /// another machine keeps up to 64 MiB, or twice its snapshot if that is more.
  public var entriesKeptForPeers = 10_000
  /// How many snapshots a leader sends at the same time; default 2.
  ///
  /// Other peers wait.
  public var snapshotsSentMax = 2
  /// What a leader does with a peer whose log lacks entries that it had acknowledged; default
  /// `LogReversionPolicy.refused`.
  ///
  /// A node that keeps its log in memory loses it at each start.
  public var logReversion = LogReversionPolicy.refused
  /// The smallest number of entries that is purged at once; default 1.
  public var purgeBatch = 1
  /// How many committed entries a learner may lack when the leader promotes it; default 100.
  ///
  /// This concerns learners marked with `Member.isPromotedWhenCaughtUp`. They must also have
  /// responded within ``electionTimeoutMax``. A voter that lacks many entries may be needed for a
  /// quorum before it can help to commit.
  public var promotionLag = 100
  /// Bare nodes compare their states after each entry whose index is a multiple of this number;
  /// default 256, 0 for never.
  ///
  /// Use the same number on all nodes; with different ones, states are compared at common
  /// multiples. Servers, and `Codable` machines without a ``StateMachine/digest``, are compared by
  /// time instead, unless this is 0; see `docs/guide/state.md`.
  public var digestInterval = 256
  /// How many entries a ``SynchronousStateMachine`` applies at most in one turn of the core,
  /// without a change of tasks; default 16,384, 0 for none.
  ///
  /// After a millisecond the core leaves the remaining entries, and those of the following turns,
  /// to the machine's worker for a while, whatever this number is.
  public var inlineApplyEntriesMax = 16_384
  /// The longest payload of one command, in bytes; default 16 MiB, from 1 byte to 1 GiB.
  public var writeBytesMax = 16 << 20
  /// How many bytes of writes may wait here to become durable, committed and applied; default 64
  /// MiB, at least ``writeBytesMax``.
  ///
  /// Further writes are rejected as ``WriteError/overloaded``. Each write counts 32 bytes in
  /// addition to its payload. A follower whose machine lags by more reads the entries from its log
  /// store again.
  public var pendingBytesMax = 64 << 20
  /// How many bytes of recent entries stay in memory for replication and the machine; default 8
  /// MiB.
  public var tailBytesMax = 8 << 20
  /// How many steps of the engine the flight recorder keeps, at 256 bytes each; default 8192, 0 for
  /// none.
  ///
  /// An idle node takes tens of steps a second, a busy one tens of thousands. If the records do not
  /// fit into the processor's cache, each step takes some tens of nanoseconds longer.
  public var flightRecords = 8192
  /// The file in which the flight recorder keeps its steps, so that they survive the end of the
  /// process, also a crash; `nil`, the default, for memory only.
  ///
  /// The node creates the file, or continues it if it is this node's. It must not be changed while
  /// the node runs. A step may wait for a busy disk; a file system in memory, such as `/dev/shm`,
  /// also outlives the process and never waits.
  public var flightRecording: String?
  /// A file in which the node notes the entry that it is applying; `nil`, the default, for none.
  ///
  /// If the state machine traps twice in one entry, the next start pauses before it. `RaftServer` uses
  /// `APPLYING` in its directory. To tell traps from kills, the node installs handlers for the signals of
  /// traps, which pass each one on to the handler that was installed before.
  public var applyMarker: String?
  /// The newest version of the state machine that this node supports, if that is less than
  /// ``StateMachine/version``; `nil`, the default, for no such limit.
  ///
  /// While one member has this limit, the cluster's version is not raised above it.
  public var machineVersionMax: Int?
  /// When the engine's invariants are checked after every step; default in debug builds.
  ///
  /// A violated invariant ends the process and prints the evidence.
  public var invariantChecks = InvariantChecks.inDebugBuilds

  /// The defaults.
  public init() {}

  /// What the application has set, since a server has other defaults; it does not count for equality.
  package struct Choices: Hashable, Sendable {
    package var (hasElectionTimeouts, hasReadTimeout, hasAppendTimeout) = (false, false, false)

    package static func == (_: Self, _: Self) -> Bool { true }
    package func hash(into hasher: inout Hasher) {}
  }

  package private(set) var choices = Choices()

  /// The promise in effect: ``promise`` or its default.
  package var effectivePromise: Duration {
    self.promise
      ?? min(self.heartbeatInterval * 3 + self.heartbeatMinInterval, self.electionTimeoutMin)
  }

  /// After how many entries a snapshot is built even if the log has not outgrown the last one; it
  /// bounds what a start has to apply.
  private static let snapshotAfterAtMost = 10_000_000

  var effectiveTransferTimeout: Duration { self.transferTimeout ?? self.electionTimeoutMax }

  /// The part that the engine's rules depend on.
  package var engine: EngineConfiguration {
    var engine = EngineConfiguration()
    engine.electionTimeoutMin = self.electionTimeoutMin.nanoseconds
    engine.electionTimeoutMax = self.electionTimeoutMax.nanoseconds
    engine.role = self.role
    engine.isPreVoteEnabled = self.isPreVoteEnabled
    engine.isTickEnabled = self.isTickEnabled
    engine.isHeartbeatEnabled = self.isHeartbeatEnabled
    engine.isElectionEnabled = self.isElectionEnabled
    engine.electionPriority = self.electionPriority
    engine.heartbeatInterval = self.heartbeatInterval.nanoseconds
    engine.heartbeatMinInterval = self.heartbeatMinInterval.nanoseconds
    engine.commitNoticeDelay = self.commitNoticeDelay.nanoseconds
    engine.promise = self.effectivePromise.nanoseconds
    engine.leaderStickiness = (self.promise ?? self.electionTimeoutMin).nanoseconds
    engine.appendEntriesMax = self.appendEntriesMax
    engine.appendBytesMax = self.appendBytesMax
    engine.entryOverhead = EntryChunk.entryOverhead
    engine.appendWindow = self.appendWindow
    engine.inflightBytesMax = self.inflightBytesMax
    engine.appendLostAfter = (self.appendTimeout * 2).nanoseconds
    engine.backoffMin = self.backoffMin.nanoseconds
    engine.backoffSteps = self.backoffSteps.map(\.nanoseconds)
    engine.backoffMax = self.backoffMax.nanoseconds
    engine.transferTimeout = self.effectiveTransferTimeout.nanoseconds
    engine.clockDriftPerMillion = self.clockDriftPerMillion
    engine.diskStallLimit = self.diskStallLimit?.nanoseconds
    engine.abandonAfter = self.abandonWritesAfter.nanoseconds
    engine.promotionLag = self.promotionLag
    engine.snapshotAfter = self.snapshotAfter
    engine.snapshotAfterBytes = self.snapshotAfterBytes
    engine.snapshotGrowth =
      self.snapshotAfter == Self.snapshotAfterAtMost ? SnapshotGrowth() : nil
    engine.snapshotInterval = self.snapshotInterval?.nanoseconds
    engine.entriesKept = self.entriesKept
    engine.entriesKeptForPeers = self.entriesKeptForPeers
    let defaults = Configuration()
    if self.entriesKept <= defaults.entriesKept,
      self.entriesKeptForPeers <= defaults.entriesKeptForPeers
    {
      engine.keptBytesMax = 64 << 20
    }
    engine.keepsEntriesBySize = self.entriesKept == defaults.entriesKept
    engine.snapshotsSentMax = self.snapshotsSentMax
    engine.logReversion = self.logReversion
    engine.purgeBatch = self.purgeBatch
    return engine
  }
}

/// When a node checks its engine's invariants.
public enum InvariantChecks: Hashable, Sendable {
  /// In debug builds.
  case inDebugBuilds
  /// Always; it costs a step about 90 ns.
  case always

  /// Whether this build checks.
  var areOn: Bool {
    #if DEBUG
    true
    #else
    self == .always
    #endif
  }
}
