/// The header of an append or heartbeat.
public struct AppendHeader: Hashable, Sendable {
  /// The leader's committed vote.
  public var vote: Vote
  /// For how long, in nanoseconds from receipt, the receiver shall neither vote for others nor
  /// campaign.
  ///
  /// 0 in a probe, which asks for no promise and does not restart the election timeout.
  public var promise: Int64
  /// The replication session.
  ///
  /// The leader begins a new one whenever it begins to track the peer, so that responses from
  /// before a removal are ignored (etcd-io/raft#349).
  public var session: UInt64
  /// The position before the first entry; `nil` if the entries begin the log.
  public var previous: LogID?
  /// The last position that the leader knows to be committed.
  public var committed: LogID?

  /// Makes a header.
  public init(
    vote: Vote, previous: LogID?, committed: LogID?, promise: Int64, session: UInt64
  ) {
    self.vote = vote
    self.previous = previous
    self.committed = committed
    self.promise = promise
    self.session = session
  }
}

/// The result of an append.
public enum AppendOutcome: Hashable, Sendable {
  /// The receiver's log agrees with the leader's through this position, and is durable so far.
  case matched(through: LogID?)
  /// The receiver's log does not contain `rejected`; the two logs agree at most through `hint`.
  case conflict(rejected: LogID?, hint: LogID?)
  /// The receiver holds this later vote.
  case higherVote(Vote)
}

/// A digest of the machine's state after one entry; equal on all replicas unless their states
/// differ.
public struct StateDigest: Hashable, Sendable {
  /// The index of that entry.
  public var index: LogIndex
  /// The digest that the machine computed.
  public var value: UInt64

  /// A digest after an entry.
  public init(index: LogIndex, value: UInt64) {
    self.index = index
    self.value = value
  }
}

/// The response to an append.
public struct AppendResponse: Hashable, Sendable {
  /// The result.
  public var outcome: AppendOutcome
  /// The receiver's incarnation; `nil` if it states none.
  public var incarnation: Incarnation?
  /// The newest digest of the receiver's state; `nil` if it computes none.
  public var digest: StateDigest?
  /// Reserved: how long, in microseconds, the receiver's oldest unfinished write has been waiting
  /// for its disk; 0 if none waits.
  public var flushAge: UInt32
  /// The receiver's clock and version; `nil` if its library or the transport does not report them.
  ///
  /// Without it, the member counts as supporting version 1 only, and its clock is not compared.
  public var status: MemberStatus?

  /// A response.
  public init(
    outcome: AppendOutcome, incarnation: Incarnation? = nil, digest: StateDigest? = nil,
    flushAge: UInt32 = 0
  ) {
    self.outcome = outcome
    self.incarnation = incarnation
    self.digest = digest
    self.flushAge = flushAge
  }
}
