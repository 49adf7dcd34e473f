/// What a node counts and measures for a ``MetricsRecorder``.
///
/// The raw values are names for monitoring systems, such as `raft.log.index.last`; `docs/operating/diagnosing.md`
/// lists them. The leader, quorum contact and the positions of peers are in ``RaftNode/metrics``.
public enum Measure {
  /// The number of times that something has happened.
  public enum Counter: String, Hashable, Sendable, CaseIterable {
    /// This node began a campaign.
    case elections = "raft.elections.total"
    /// It sent a vote request or a pre-vote.
    case voteRequests = "raft.requests.vote.total"
    /// It sent a heartbeat.
    case heartbeats = "raft.requests.heartbeat.total"
    /// It sent entries to a peer.
    case appends = "raft.requests.append.total"
    /// It sent a snapshot to a peer.
    case snapshotsSent = "raft.snapshots.sent.total"
    /// It built a snapshot.
    case snapshotsBuilt = "raft.snapshots.built.total"
    /// Its machine was restored from a received snapshot.
    case snapshotsInstalled = "raft.snapshots.installed.total"
    /// It rejected a batch of writes: it does not lead, has no quorum contact, is transferring
    /// leadership, or has a disk that is nearly full.
    ///
    /// Writes rejected with ``WriteError/overloaded`` do not reach the node's core and are not
    /// counted.
    case refusals = "raft.writes.refused.total"
    /// As leader, it found that a replica's state differs from that of others.
    case stateDivergences = "raft.states.diverged.total"
  }

  /// A value that is reported when it changes.
  public enum Gauge: String, Hashable, Sendable, CaseIterable {
    /// The term.
    case term = "raft.term"
    /// The raw value of the node's `ServerState`.
    case serverState = "raft.server.state"
    /// The index of the last entry in the log.
    case lastLogIndex = "raft.log.index.last"
    /// The last index that is durable on this node.
    case flushedIndex = "raft.log.index.flushed"
    /// The last index known to be committed.
    case committedIndex = "raft.log.index.committed"
    /// The last index that the machine applied.
    case appliedIndex = "raft.log.index.applied"
    /// The last index in a snapshot.
    case snapshotIndex = "raft.snapshot.index"
    /// The last index purged from the log.
    case purgedIndex = "raft.log.index.purged"
  }

  /// The size of something, reported each time.
  public enum Histogram: String, Hashable, Sendable, CaseIterable {
    /// Commands that the core took from the mailbox at once.
    case writeBatch = "raft.write.batch_size"
    /// Entries given to the log store at once, on leaders and followers.
    case appendBatch = "raft.storage.append.batch_size"
    /// Entries in one append to a peer; if they are read from the store, the number that was
    /// requested.
    case replicationBatch = "raft.replication.batch_size"
    /// Entries that the machine applied at once.
    case applyBatch = "raft.log.apply.batch_size"
    /// Events, such as messages and reports of stores, that the core handled in one turn.
    case turnEvents = "raft.turn.events"
  }
}

/// Receives what a node counts and measures, for a monitoring system.
///
/// Set it with ``RaftNode/setMetricsRecorder(_:)``. The node's core makes all calls, one at a time
/// and in order. They delay it, so they should only change values in memory. Without a recorder,
/// nothing is counted.
public protocol MetricsRecorder: Sendable {
  /// Adds to a counter.
  func add(_ count: Int, to counter: Measure.Counter)

  /// Reports a new value; indices are reported when there is an entry.
  func set(_ gauge: Measure.Gauge, to value: UInt64)

  /// Reports one size.
  func record(_ size: Int, in histogram: Measure.Histogram)
}

extension RaftNode {
  /// Reports to this recorder from now on, first all gauges; `nil` ends it.
  public func setMetricsRecorder(_ recorder: (any MetricsRecorder)?) {
    self.core.instruments.set(recorder)
    // A quiet node needs a turn to notice the change.
    self.core.post(.watched)
  }

  /// Reports to this recorder beside the application's; call it before the node runs.
  package func setServerRecorder(_ recorder: any MetricsRecorder) {
    self.core.instruments.set(recorder, ofServer: true)
  }
}

/// Several recorders as one.
struct Recorders: MetricsRecorder {
  let all: [any MetricsRecorder]

  func add(_ count: Int, to counter: Measure.Counter) {
    for recorder in self.all { recorder.add(count, to: counter) }
  }

  func set(_ gauge: Measure.Gauge, to value: UInt64) {
    for recorder in self.all { recorder.set(gauge, to: value) }
  }

  func record(_ size: Int, in histogram: Measure.Histogram) {
    for recorder in self.all { recorder.record(size, in: histogram) }
  }
}
