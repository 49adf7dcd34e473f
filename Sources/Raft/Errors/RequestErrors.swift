/// The leader that the asked node knows, to which the request can be sent instead.
public struct LeaderHint: Hashable, Sendable, Codable {
  /// The leader.
  public let id: NodeID
  /// The leader's description in the membership; `nil` if it is no member.
  public let member: Member?

  /// Makes a hint.
  public init(id: NodeID, member: Member?) {
    self.id = id
    self.member = member
  }
}

extension LeaderHint {
  /// The leader that an error names; `nil` if it names none.
  ///
  /// It knows all errors of ``RaftNode``, so a server can redirect a client in one expression:
  ///
  /// ```swift
  /// catch { redirect(to: LeaderHint(in: error)?.member) }
  /// ```
  public init?(in error: any Error) {
    let hint: LeaderHint? =
      switch error {
      case WriteError.notLeader(let hint), ReadError.notLeader(let hint),
        MembershipChangeError.notLeader(let hint), TransferError.notLeader(let hint),
        LogReversionError.notLeader(let hint):
        hint
      case WriteError.transferring(let hint), MembershipChangeError.transferring(let hint): hint
      default: nil
      }
    guard let hint else { return nil }
    self = hint
  }
}

/// A write failed, or its outcome is unknown.
@nonexhaustive
public enum WriteError: Error, Hashable, Sendable, Codable {
  /// Another node leads, or none is known to; the command did not take effect. Send it to the
  /// leader.
  ///
  /// If the write was bound to a leadership, that leadership has ended; then the hint may name this
  /// node itself, which leads again.
  case notLeader(LeaderHint?)
  /// This node leads without quorum contact; the command did not take effect. Retry later.
  case noQuorum
  /// This node is handing its leadership over to that one; the command did not take effect. Send it
  /// there, or try again: a transfer that fails ends soon.
  case transferring(to: LeaderHint)
  /// Leadership or the quorum was lost before the response. The command may or may not take effect:
  /// retry it only if executing it twice does no harm.
  case outcomeUnknown
  /// Too many bytes wait to be durable, committed, applied or acknowledged; the command did not
  /// take effect. Retry later.
  case overloaded
  /// The command does not fit the disk of the leader, or those of a majority; it did not take
  /// effect. Free some space, then try again.
  case storageFull
  /// The command, or all commands of one call together, have more bytes than the limit; nothing
  /// took effect. Trying again does not help.
  case tooLarge(bytes: Int, limit: Int)
  /// A command cannot be encoded, or not decoded again, for this reason; nothing took effect.
  /// Trying again does not help.
  case notEncodable(String)
  /// ``StateMachine/validate(_:)`` rejected a command for this reason; nothing took effect.
  case invalid(String)
  /// A command needs a version of the state machine that not all members support; nothing took
  /// effect. Retry when they are upgraded.
  case unsupportedVersion(VersionShortfall)
  /// The node does not run, or has paused applying; the command did not take effect.
  case stopped(NodeFailure)
}

/// A read failed; trying again does no harm.
@nonexhaustive
public enum ReadError: Error, Hashable, Sendable, Codable {
  /// Another node leads, or none is known to; or this node lags behind the leader, or did not reach
  /// it in time. Ask the leader.
  case notLeader(LeaderHint?)
  /// No quorum confirmed in time that this node still leads; only these nodes did.
  case noQuorum(heard: [NodeID])
  /// This node is a witness and has no state to read. Ask a replica.
  case witness
  /// The node does not run.
  case stopped(NodeFailure)
}

/// A membership change failed, or its outcome is unknown.
@nonexhaustive
public enum MembershipChangeError: Error, Hashable, Sendable, Codable {
  /// Another node leads, or none is known to; nothing was changed. Ask the leader.
  case notLeader(LeaderHint?)
  /// This node leads without quorum contact; nothing was changed. Retry later.
  case noQuorum
  /// This node is handing its leadership over to that one; nothing was changed. Ask there, or try
  /// again: a transfer that fails ends soon.
  case transferring(to: LeaderHint)
  /// Another change is in flight; nothing was changed. Retry when it is committed.
  case inProgress(committed: LogID?, effective: LogID?)
  /// The effective membership is not the one that the change expects; nothing was changed. Read it
  /// and decide again.
  case preconditionFailed(expected: LogID, actual: LogID?)
  /// The requested membership is not valid; nothing was changed, except that a server which
  /// `addVoter` finds outdated stays a learner.
  case invalid(MembershipError)
  /// Leadership was lost during the change. The next leader finishes or undoes it: read the
  /// membership before you retry the change.
  case outcomeUnknown
  /// The member did not catch up in time, or does not respond. It is a learner; if it was to become
  /// a voter, the leader promotes it when it has caught up.
  case notCaughtUp(NodeID)
  /// The node does not run.
  case stopped(NodeFailure)
}

/// A transfer of leadership failed, or its outcome is unknown.
@nonexhaustive
public enum TransferError: Error, Hashable, Sendable, Codable {
  /// Another node leads, or none is known to; nothing was changed. Ask the leader.
  case notLeader(LeaderHint?)
  /// The target is the node that was asked, which leads already.
  case alreadyLeads
  /// The target is no member. Add it first.
  case notMember(NodeID)
  /// The target has no vote. Make it a voter first.
  case notVoter(NodeID)
  /// The target is a witness, which never leads. Choose a replica.
  case witness(NodeID)
  /// No other voter could lead.
  case noOtherVoter
  /// No other voter responded within the last election timeout. Retry when one does.
  case noneHeard
  /// Another transfer, to this node, was requested before this one had ended.
  case replaced(by: NodeID)
  /// The target did not take over in time. This node continues to lead and accepts writes again;
  /// find out why the target is slow, or try another one. It may still take over if the request
  /// reaches it late.
  case givenUp(NodeID)
  /// This node no longer leads, and it was not known in time whether the target does. Check which
  /// node leads.
  case outcomeUnknown
  /// The node does not run.
  case stopped(NodeFailure)
}

/// Bootstrapping a cluster failed.
@nonexhaustive
public enum BootstrapError: Error, Hashable, Sendable, Codable {
  /// The node has a log or a vote already: it belongs to a cluster, or has bootstrapped one.
  case notAllowed(last: LogID?, vote: Vote)
  /// The members do not make this node a voter.
  case notVoter(NodeID, [Member])
  /// The node is a witness, or would be one, and a witness cannot lead.
  case witness(NodeID)
  /// The members are not a valid membership.
  case invalid(MembershipError)
  /// The node does not run.
  case stopped(NodeFailure)
}

/// A peer was not allowed to start over.
@nonexhaustive
public enum LogReversionError: Error, Hashable, Sendable, Codable {
  /// Another node leads, or none is known to. Ask the leader.
  case notLeader(LeaderHint?)
  /// This leader knows of no lost data on the peer.
  case nothingLost(NodeID)
  /// The node does not run.
  case stopped(NodeFailure)
}

/// A peer's message was rejected.
@nonexhaustive
public enum RequestError: Error, Hashable, Sendable {
  /// The message was rejected because of its header.
  case refused(ContactRefusal)
  /// No correct peer sends such a message.
  case malformed
  /// The node is starting, or busy with other requests of this kind. Retry later.
  case busy
  /// The node takes no such message until a fault is over, such as a full disk; the text names it.
  case unavailable(String)
  /// The snapshot could not be received.
  case interrupted(StorageError)
  /// The node does not run.
  case stopped(NodeFailure)
}

/// The condition of a wait was not reached.
@nonexhaustive
public enum WaitError: Error, Hashable, Sendable {
  /// It was not reached in time; the condition in words, and the last metrics.
  case timedOut(awaited: String, Metrics)
  /// The waiting task was cancelled.
  case cancelled(awaited: String, Metrics)
  /// The node does not run, and stopped before the condition was reached.
  case stopped(NodeFailure, awaited: String, Metrics)
}
