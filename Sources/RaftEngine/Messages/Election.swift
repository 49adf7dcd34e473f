/// A candidate's request for a vote (thesis §3.4).
public struct VoteRequest: Hashable, Sendable {
  /// The vote that the candidate asks for; durable on the candidate.
  public var vote: Vote
  /// The end of the candidate's log.
  public var lastLogID: LogID?
  /// In a transfer: the vote of the leader that asked the candidate to take over; otherwise `nil`.
  ///
  /// Only a receiver that holds exactly this vote ignores its promise. With a plain flag, a late
  /// request could depose a later leader.
  public var transferredFrom: Vote?

  /// Makes a vote request.
  public init(vote: Vote, lastLogID: LogID?, transferredFrom: Vote? = nil) {
    self.vote = vote
    self.lastLogID = lastLogID
    self.transferredFrom = transferredFrom
  }
}

/// The response to a vote request.
public struct VoteResponse: Hashable, Sendable {
  /// The receiver's vote after the request; durable if it was granted.
  public var vote: Vote
  /// Whether the receiver votes for the candidate.
  public var isGranted: Bool
  /// The end of the receiver's log.
  public var lastLogID: LogID?
  /// The receiver's incarnation; `nil` if it states none.
  public var incarnation: Incarnation?
  /// In a rejection: the committed membership entry, if it does not contain the candidate.
  ///
  /// A removed node that missed its removal learns of it here.
  public var excludedBy: LogID?

  /// A response.
  public init(
    vote: Vote, isGranted: Bool, lastLogID: LogID?, incarnation: Incarnation? = nil,
    excludedBy: LogID? = nil
  ) {
    self.vote = vote
    self.isGranted = isGranted
    self.lastLogID = lastLogID
    self.incarnation = incarnation
    self.excludedBy = excludedBy
  }
}

/// A leader's request that a follower take over at once (thesis §3.10).
public struct TransferRequest: Hashable, Sendable {
  /// The leader's vote.
  public var from: Vote
  /// The node that is to take over.
  public var to: NodeID
  /// The end of the leader's log; the target must hold all of it durably.
  public var lastLogID: LogID?

  /// Makes a transfer request.
  public init(from: Vote, to: NodeID, lastLogID: LogID?) {
    self.from = from
    self.to = to
    self.lastLogID = lastLogID
  }
}

/// The response to a transfer request.
public enum TransferResponse: Hashable, Sendable {
  /// The target campaigns; a receiver that is not the target only confirms the receipt.
  case accepted
  /// The receiver holds another vote.
  case voteChanged(expected: Vote, actual: Vote)
  /// The receiver's log is not durable through the end of the leader's.
  case logNotFlushed(expected: LogID?, actual: LogID?)
}
