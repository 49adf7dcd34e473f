/// What a node does in the protocol now, with the state that belongs to it.
///
/// A leader's state is in ``Engine/leaderships``, where a step changes it without a copy.
package enum Role: Hashable, Sendable {
  /// It follows a leader or waits for one; this includes learners.
  case following(Following)
  /// It asks for votes.
  case campaigning(Campaign)
  /// It leads.
  case leading
  /// It leads, but the leader's state is temporarily moved out; never the case between two steps.
  case transitioning
}

/// The state that only a follower or learner has.
package struct Following: Hashable, Sendable {
  /// The request that offered the snapshot which is being received.
  var receiving: RequestID?
  /// The request that offered the snapshot which is being installed.
  var installing: RequestID?

  package init() {}
}

/// The state that only a candidate has.
package struct Campaign: Hashable, Sendable {
  /// The voters that granted their vote, including the candidate when its own vote is durable.
  package internal(set) var granted: [NodeID] = []
  /// Those of them that stated no incarnation.
  var anonymous: [NodeID] = []
  /// When the requests were sent, which is when the candidate's own vote became durable.
  var askedAt: Instant
  /// The number of the write that makes the candidate's own vote durable.
  let voteWrite: UInt64
}

/// The state of a server in the protocol, as metrics show it.
public enum ServerState: UInt8, Hashable, Sendable, CaseIterable {
  /// It receives the log and has no vote.
  case learner = 0
  /// It follows a leader or waits for one.
  case follower = 1
  /// It campaigns.
  case candidate = 2
  /// It leads.
  case leader = 3
  /// It has stopped.
  case shutdown = 4
}
