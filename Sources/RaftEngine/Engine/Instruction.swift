/// An instruction of the engine; the runtime carries out all of them, in order.
package enum Instruction: Hashable, Sendable {
  // To the log: one ordered sequence of writes.

  /// Store the vote.
  case saveVote(Vote, IOID)
  /// Bind the store to the cluster.
  case adoptCluster(ClusterID, IOID)
  /// Store new entries of this leader: the open batch, or the one entry that the run describes.
  case appendProposed(EntryRun, IOID)
  /// Store these entries of the message that is being handled.
  case appendReceived(first: LogIndex, through: LogIndex, IOID)
  /// Remove the entries after this position.
  case truncate(after: LogID?)
  /// Remove the entries through this position.
  case purge(through: LogID)
  /// Store how far the log is committed.
  case noteCommitted(LogID)

  // To writers.

  /// Reject the open batch.
  case rejectProposed(ProposalRejection)
  /// Notify the writers of all entries after this position that their outcome is unknown.
  case abandonWrites(after: LogID?)

  // To peers.

  /// Send the entries after the header's previous position through this index, or fewer if they
  /// have too many bytes.
  ///
  /// The runtime reports what it sent with ``Input/appendSent(through:byteCount:_:)``; if
  /// `isSized`, only when it sent fewer entries.
  case sendAppend(
    to: NodeID, through: LogIndex, message: UInt64, AppendHeader, isSized: Bool = false)
  /// Send a heartbeat, which does not count toward the window of appends in flight.
  case sendHeartbeat(to: NodeID, message: UInt64, AppendHeader)
  /// Send a heartbeat whose response may be left out; only a group on a host has such.
  case sendCommitNotice(to: NodeID, message: UInt64, AppendHeader)
  /// Ask for a vote.
  case requestVote(to: NodeID, VoteRequest)
  /// Ask in a pre-vote whether the peer would vote for this node.
  case requestPreVote(to: NodeID, VoteRequest)
  /// Ask the peer to take over.
  case sendTransfer(to: NodeID, TransferRequest)
  /// Send the newest snapshot.
  case sendSnapshot(to: NodeID, Vote, session: UInt64, message: UInt64)

  // To the machine.

  /// Apply everything through this position.
  case apply(through: LogID)
  /// Build a snapshot of the state as it is.
  case buildSnapshot
  /// Receive the offered snapshot into the store.
  case receiveSnapshot(SnapshotMeta, RequestID)
  /// Replace the machine's state by this snapshot.
  case installSnapshot(SnapshotMeta)

  // To callers.

  /// Respond to a request.
  case respond(RequestID, Response)

  /// Stop the node, for a reason that no rule of the protocol can resolve.
  case stop(StopReason)
}

/// The response to a request.
package enum Response: Hashable, Sendable {
  case append(AppendOutcome)
  case vote(VoteResponse)
  case transfer(TransferResponse)
  case snapshot(Vote)
  case rejected(MessageRejection)
  case bootstrapped
  case bootstrapRejected(BootstrapRejection)
  case membershipChanged(LogID, Membership)
  case membershipRejected(MembershipRejection)
  /// This node has adopted the target's vote.
  case leadershipTransferred(to: NodeID)
  case transferRejected(TransferRejection)
  /// The caller may read when this position is applied; if a lease confirmed it, only before
  /// `while`.
  case readable(from: LogID, while: Instant?)
  case readRejected(ReadRejection)
  case reversionAllowed
  case reversionRejected(ReversionRejection)
}

/// Why a batch of writes was rejected; none of it takes effect.
package enum ProposalRejection: Hashable, Sendable {
  /// Another node leads, or none does.
  case notLeader
  /// This node leads without quorum contact.
  case noQuorum
  /// This node is handing its leadership over.
  case transferring(to: NodeID)
}

/// Why a message was rejected.
package enum MessageRejection: Hashable, Sendable {
  /// No correct peer sends such a message.
  case malformed
  /// Another snapshot is being received, or this node is too unhealthy to take over the leadership.
  case busy
  /// The message makes this node stop.
  case stopping(StopReason)
}

/// Why a bootstrap was rejected.
package enum BootstrapRejection: Hashable, Sendable {
  /// The node has entries or a vote already.
  case notAllowed(last: LogID?, vote: Vote)
  /// The membership does not make this node a voter.
  case notVoter
  /// The node is a witness, or would be one, and a witness cannot lead.
  case witness
}

/// Why a membership change was rejected.
package enum MembershipRejection: Hashable, Sendable {
  /// Another node leads, or none does; the change did not begin.
  case notLeader
  /// This node leads without quorum contact; the change did not begin.
  case noQuorum
  /// This node is handing its leadership over; the change did not begin.
  case transferring(to: NodeID)
  /// Another change is not finished.
  case inProgress(committed: LogID?, effective: LogID?)
  /// The effective membership is not the one that the change expects.
  case preconditionFailed(expected: LogID, actual: LogID?)
  /// The requested membership is not valid.
  case invalid(MembershipError)
  /// Leadership was lost during the change; the next leader finishes or undoes it.
  case outcomeUnknown
}

/// Why a linearizable read was rejected.
package enum ReadRejection: Hashable, Sendable {
  /// Another node leads, or none does.
  case notLeader
  /// No quorum confirmed in time that this node still leads; only these nodes did.
  case noQuorum(responders: [NodeID])
}

/// Why a peer's progress was not reset after a loss of data.
package enum ReversionRejection: Hashable, Sendable {
  /// Another node leads, or none does.
  case notLeader
  /// This leader knows of no lost data on the peer.
  case nothingLost(NodeID)
}

/// Why a node stopped by itself.
@nonexhaustive
public enum StopReason: Hashable, Sendable, Codable {
  /// A leader's message contradicts an entry that this node knows to be committed.
  ///
  /// Some node lost data that it had acknowledged. Nothing was overwritten here; compare the logs
  /// of the members before anything is restarted.
  case diverged(at: LogID)
  /// The leader treats this node as another kind of member than the one it was started as.
  ///
  /// Nothing was stored. Start the node with the role that the membership gives it, on empty stores
  /// if they were used in the other role.
  case otherRole(than: Member.Role)
}
