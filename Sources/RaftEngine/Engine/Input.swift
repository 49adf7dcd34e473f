/// The ID of a request, by which the runtime routes the response to the caller.
package struct RequestID: Hashable, Sendable {
  package let number: UInt64

  package init(_ number: UInt64) {
    self.number = number
  }
}

/// A request sent to a peer; it is returned to the engine with the response or the failure.
package struct SentRequest: Hashable, Sendable {
  /// The peer.
  package let peer: NodeID
  /// The replication session that the request belonged to.
  package let session: UInt64
  /// The request's number, which only grows within one process.
  package let message: UInt64
  /// When the request was sent.
  package let at: Instant
  /// The promise that the request asked for, in nanoseconds.
  package let promise: Int64
  /// Whether the connection pipelines appends, without waiting for each response.
  package var overlaps = true

  package init(
    peer: NodeID, session: UInt64, message: UInt64, at: Instant, promise: Int64 = 0
  ) {
    self.peer = peer
    self.session = session
    self.message = message
    self.at = at
    self.promise = promise
  }
}

/// How the application wants a read to be confirmed.
package struct ReadOptions: Hashable, Sendable {
  /// The maximum age of the quorum contact for a lease read, in nanoseconds; `nil` if a quorum must
  /// confirm the read.
  package var ageMax: Int64?
  /// Whether to send heartbeats at once if the lease is not enough, instead of waiting for the
  /// regular ones.
  package var requestsQuorum: Bool
  /// How long to wait, in nanoseconds.
  package var timeout: Int64

  package init(ageMax: Int64?, requestsQuorum: Bool, timeout: Int64) {
    self.ageMax = ageMax
    self.requestsQuorum = requestsQuorum
    self.timeout = timeout
  }
}

/// The sender of a message.
package struct Sender: Hashable, Sendable {
  package let node: NodeID
  package let cluster: ClusterID?
  /// `nil` if the sender states none; only votes depend on it.
  package let incarnation: Incarnation?

  package init(node: NodeID, cluster: ClusterID?, incarnation: Incarnation? = nil) {
    self.node = node
    self.cluster = cluster
    self.incarnation = incarnation
  }
}

/// An event for the engine, which learns about the outside world in no other way.
package enum Input: Hashable, Sendable {
  // From the application.

  /// Writers put this many commands into the open batch.
  case proposed(count: Int, byteCount: Int, timestamp: Timestamp)
  /// The application wants to bootstrap a cluster with this membership.
  case bootstrapRequested(Membership, timestamp: Timestamp, RequestID)
  /// The application wants another membership; if `expected` is given, only while the effective
  /// membership is that entry.
  case membershipChangeRequested(
    MembershipChange, retainingRemoved: Bool, expected: LogID? = nil, timestamp: Timestamp,
    RequestID)
  /// The application wants a read index: the position to apply before a linearizable read.
  case readRequested(ReadOptions, RequestID)
  /// The application wants this leader to hand over to this node, or to the best voter if it is
  /// `nil`, within so many nanoseconds; `nil` stands for the configured time.
  case transferWanted(to: NodeID?, within: Int64?, RequestID)
  /// A client wants a blank entry in the log, and waits until it is applied.
  case barrierProposed(timestamp: Timestamp)
  /// The application wants this node to campaign now.
  case electionRequested
  /// The application wants this node to campaign now, without a pre-vote.
  case campaignRequested
  /// The application wants this leader to send heartbeats now.
  case heartbeatRequested
  /// A test's clock has skipped a time in which a quorum would have responded to this leader.
  case timeSkipped
  /// The application wants a snapshot now.
  case snapshotRequested
  /// The application wants the log to be purged through this index, as far as a snapshot contains
  /// it.
  case purgeRequested(through: LogIndex)
  /// The application turns exactly these switches on.
  case switched(EngineSwitches)
  /// The application allows one reset of the progress of a peer that lost acknowledged entries.
  case reversionAllowed(NodeID, RequestID)
  /// The application, or a command, needs this version of the state machine.
  case versionWanted(Int)
  /// Writers, possibly at other servers, wait for the membership that allows envelopes, and perhaps for the
  /// one from which failed operations are undone.
  case envelopesWanted(undoing: Bool)
  /// Readers at this peer wait for the current commit index, or writers for the commit of the next
  /// entries, so its commit notices must not be delayed.
  case commitAwaited(at: NodeID, byWriters: Bool)

  // From peers.

  /// A leader sent an append or heartbeat.
  case appendReceived(AppendHeader, [EntryRun], from: Sender, RequestID)
  /// A candidate asked for a vote.
  case voteRequested(VoteRequest, from: Sender, RequestID)
  /// A peer asked in a pre-vote whether this node would vote for it.
  case preVoteRequested(VoteRequest, from: Sender, RequestID)
  /// A leader asked this node, or another one, to take over.
  case transferRequested(TransferRequest, RequestID)
  /// A leader offered a snapshot.
  case snapshotOffered(Vote, SnapshotMeta, from: Sender, RequestID)
  /// A peer responded to an append or heartbeat; `by` is the incarnation that it reports.
  case appendResponded(AppendOutcome, SentRequest, by: Incarnation? = nil)
  /// A peer responded to the request for this vote.
  case voteResponded(VoteResponse, from: NodeID, under: Vote)
  /// A peer responded to the pre-vote about this vote.
  case preVoteResponded(VoteResponse, from: NodeID, under: Vote)
  /// A peer responded to a snapshot ending at this position; `by` is the incarnation that it
  /// reports.
  case snapshotResponded(Vote, through: LogID, SentRequest, by: Incarnation? = nil)
  /// An append was sent with the entries through this index, of so many bytes. Reported if the
  /// engine did not know the size, or if fewer entries were sent than it asked for.
  case appendSent(through: LogIndex, byteCount: Int, SentRequest)
  /// A peer rejected a message that was meant for another incarnation.
  case contactRejected(by: NodeID, reached: Incarnation)
  /// A peer responded to the transfer request of this leadership; `nil` if the request failed.
  case transferResponded(TransferResponse?, from: NodeID, under: Vote)
  /// A request to a peer failed.
  case peerFailed(PeerFailure, SentRequest)
  /// A connection over which this peer sent messages ended, and this node did not close it.
  case connectionEnded(with: NodeID)
  /// A peer's response reported a change of its supported version or its pause.
  case supportLearned(PeerSupport, of: NodeID)

  // From the store, the state machine and the clock.

  /// This write and all before it are durable.
  case flushed(IOID)
  /// The machine applied all entries through this position; `byteCount` since the last report.
  case applied(through: LogID, byteCount: Int = 0)
  /// A snapshot of the machine is durable.
  case snapshotBuilt(SnapshotMeta)
  /// Building a snapshot failed; the node continues without it.
  case snapshotBuildFailed
  /// The offered snapshot has arrived and is durable.
  case snapshotReceived(SnapshotMeta, RequestID)
  /// The transfer of the offered snapshot failed.
  case snapshotReceptionFailed(RequestID)
  /// The machine has replaced its state by a snapshot.
  case snapshotInstalled(through: LogID)
  /// The disk became nearly full, or has space again.
  case shortageChanged(isShort: Bool)
  /// The machine does not understand the log, and applies no more entries.
  case applyingPaused
  /// The host reaches exactly these servers, and their disks work; this server is missing if its
  /// own disk is stalled.
  case presenceChanged([NodeID])
  /// The host or a failed request wakes a quiescent group, so that it checks its leader.
  case woken
  /// Time has passed.
  case elapsed
}
