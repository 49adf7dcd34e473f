import Raft

extension Setting {
  /// All fields of the configuration except the role and the file of the flight recording, which
  /// have options of their own.
  static let all: [Setting] =
    Self.elections + Self.sending + Self.requests + Self.snapshots + Self.stopping + Self.looking

  private static let elections: [Setting] = [
    .time(
      "heartbeatInterval", \.heartbeatInterval, .elections,
      "How often a leader sends heartbeats."),
    .time(
      "heartbeatMinInterval", \.heartbeatMinInterval, .elections, from: 0,
      "A server that responded within this time gets no regular heartbeat; 0: always one."),
    .time(
      "electionTimeoutMin", \.electionTimeoutMin, .elections,
      "The shortest time without a leader before an election. Also the default for "
        + "--read-timeout and --append-timeout, if it is given."),
    .time("electionTimeoutMax", \.electionTimeoutMax, .elections, "The longest such time."),
    .word(
      "electionPriority", \.electionPriority, .elections,
      of: [("usual", .usual), ("reluctant", .reluctant), ("never", .never)],
      "How soon this server starts an election, compared with the others."),
    .choice(
      "isPreVoteEnabled", \.isPreVoteEnabled, .elections,
      "Whether the server asks before an election whether it could win."),
    .choice(
      "isElectionEnabled", \.isElectionEnabled, .elections,
      "Whether the server starts elections by itself."),
    .choice(
      "isHeartbeatEnabled", \.isHeartbeatEnabled, .elections,
      "Whether the server sends heartbeats by itself when it leads."),
    .choice(
      "isTickEnabled", \.isTickEnabled, .elections,
      "Off: --election and --heartbeat are off, too."),
    .time(
      "promise", \.promise, .elections,
      "How long followers promise to elect no other leader, so that theirs can read without asking "
        + "them. They also wait so long when its process ends. 0, the default: three heartbeat "
        + "intervals."),
    .number(
      "clockDriftPerMillion", \.clockDriftPerMillion, "N", .elections,
      "How much clocks may run too fast or too slow, in millionths."),
  ]

  private static let sending: [Setting] = [
    .number(
      "appendEntriesMax", \.appendEntriesMax, "N", .sending, from: 1,
      "The maximum number of entries in one message."),
    .number(
      "appendBytesMax", \.appendBytesMax, "BYTES", .sending, from: 1,
      "The number of bytes after which a message is full."),
    .number(
      "appendWindow", \.appendWindow, "N", .sending, from: 0,
      "The maximum number of messages in flight to one server; 0: by its distance."),
    .number(
      "inflightBytesMax", \.inflightBytesMax, "BYTES", .sending, from: 1,
      "The number of bytes in flight after which a server gets no further messages."),
    .time(
      "commitNoticeDelay", \.commitNoticeDelay, .sending, from: 0,
      "How long the notice of a commit waits for the next message; 0: not at all."),
    .time("appendTimeout", \.appendTimeout, .sending, "The timeout of an append or heartbeat."),
    .time(
      "backoffMin", \.backoffMin, .sending, "The first backoff after a failed message; doubles."),
    .times(
      "backoffSteps", \.backoffSteps, .sending,
      "A list of the first backoff delays, instead of --backoff-min."),
    .time("backoffMax", \.backoffMax, .sending, "The longest backoff."),
    .word(
      "logReversion", \.logReversion, .sending, of: [("refused", .refused), ("allowed", .allowed)],
      "Whether a server that lost acknowledged entries may receive them again."),
    .number(
      "machineVersionMax", \.machineVersionMax, "N", .sending,
      "The newest machine version to support; 1: only Set and CompareAndSet; 0: no limit."),
    .number(
      "digestInterval", \.digestInterval, "N", .sending,
      "The number of entries between two comparisons of the servers' states; 0: never."),
    .number(
      "inlineApplyEntriesMax", \.inlineApplyEntriesMax, "N", .sending,
      "How many entries are applied at once without a switch to another task; 0: none."),
    .number(
      "promotionLag", \.promotionLag, "N", .sending,
      "How many entries a learner may lack when it becomes a voter."),
  ]

  private static let requests: [Setting] = [
    .time("readTimeout", \.readTimeout, .requests, "How long a read waits for a quorum."),
    .time(
      "abandonWritesAfter", \.abandonWritesAfter, .requests,
      "How long writes wait at a leader that has lost its quorum."),
    .number(
      "writeBytesMax", \.writeBytesMax, "BYTES", .requests, from: 1, "The longest command."),
    .number(
      "pendingBytesMax", \.pendingBytesMax, "BYTES", .requests, from: 1,
      "How many bytes of writes may wait before further writes are rejected."),
    .number(
      "tailBytesMax", \.tailBytesMax, "BYTES", .requests,
      "How many bytes of recent entries stay in memory."),
  ]

  private static let snapshots: [Setting] = [
    .number(
      "snapshotAfter", \.snapshotAfter, "N", .snapshots,
      "Entries between two snapshots; 0: not counted. By default, a snapshot is also due when the "
        + "log has become twice as long as the last one."),
    .number(
      "snapshotAfterBytes", \.snapshotAfterBytes, "BYTES", .snapshots,
      "Bytes of commands between two snapshots; 0: not counted."),
    .time(
      "snapshotInterval", \.snapshotInterval, .snapshots,
      "The time between two snapshots; 0, the default: none."),
    .number(
      "entriesKept", \.entriesKept, "N", .snapshots,
      "How many entries stay in the log although a snapshot contains them."),
    .number(
      "entriesKeptForPeers", \.entriesKeptForPeers, "N", .snapshots,
      "How many more entries a leader keeps for servers that lag."),
    .number(
      "purgeBatch", \.purgeBatch, "N", .snapshots, from: 1,
      "The minimum number of entries that a purge removes."),
    .number(
      "snapshotsSentMax", \.snapshotsSentMax, "N", .snapshots, from: 1,
      "The maximum number of snapshots that are sent at once."),
    .time(
      "snapshotTimeout", \.snapshotTimeout, .snapshots,
      "The timeout for sending a whole snapshot."),
    .time(
      "snapshotPauseMax", \.snapshotPauseMax, .snapshots,
      "The longest pause between two chunks of a received snapshot."),
  ]

  private static let stopping: [Setting] = [
    .time(
      "diskStallLimit", \.diskStallLimit, .stopping,
      "How long the disk of a leader may stall before it transfers leadership; 0: no limit. "
        + "Default: 3000."),
    .time(
      "transferTimeout", \.transferTimeout, .stopping,
      "The timeout of a leadership transfer; 0, the default: --election-timeout-max."),
    .choice(
      "isHandoverAtShutdownEnabled", \.isHandoverAtShutdownEnabled, .stopping,
      "Whether a leader transfers leadership before it stops."),
    .time(
      "shutdownTimeout", \.shutdownTimeout, .stopping,
      "How long a stopping server waits for its state machine and its connections."),
  ]

  private static let looking: [Setting] = [
    .number(
      "flightRecords", \.flightRecords, "N", .looking,
      "How many steps the flight recording keeps; 0: none."),
    .word(
      "invariantChecks", \.invariantChecks, .looking,
      of: [("debug", .inDebugBuilds), ("always", .always)],
      "When every step is checked: in debug builds only, or always."),
  ]
}
