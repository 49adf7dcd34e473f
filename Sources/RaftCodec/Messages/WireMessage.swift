public import RaftEngine

/// The messages between servers, as they travel over a connection.
@nonexhaustive
public enum WireMessage: Hashable, Sendable {
  /// The response to a rejected message.
  case refusal(Refusal)
  /// An append with entries.
  case append(AppendMessage)
  /// The response to an append or heartbeat.
  case appendReply(AppendReplyMessage)
  /// A heartbeat: an append without entries.
  case heartbeat(AppendHeader)
  /// A candidate's request for a vote.
  case vote(VoteRequest)
  /// The response to a vote request.
  case voteReply(VoteResponse)
  /// A pre-vote request, which changes nothing.
  case preVote(VoteRequest)
  /// The response to a pre-vote request.
  case preVoteReply(VoteResponse)
  /// A transfer request: the receiver is to take over.
  case transfer(TransferRequest)
  /// The response to a transfer request.
  case transferReply(TransferResponse)
  /// A follower's request for a read position.
  case readIndex(ReadIndexRequest)
  /// The response to a request for a read position.
  case readIndexReply(ReadIndexReply)
  /// A piece of a snapshot.
  case snapshotPiece(SnapshotPiece)
  /// The response to a piece: how many bytes of the content the receiver has.
  case snapshotProgress(UInt64)
  /// The response to the last piece, or to any piece if the receiver does not need the snapshot.
  case snapshotReply(SnapshotResponse)
  /// A service call between hosts, with its name and body.
  case call(String, [UInt8])
  /// The body of the response to a service call.
  case callReply([UInt8])

  /// The numbers of the kinds in the format; 80, 81, 96 and 97 are reserved.
  @nonexhaustive
  public enum Kind: UInt8, Hashable, Sendable, CaseIterable {
    /// See ``WireMessage/refusal(_:)``.
    case refusal = 2
    /// See ``WireMessage/append(_:)``.
    case append = 16
    /// See ``WireMessage/appendReply(_:)``.
    case appendReply = 17
    /// See ``WireMessage/heartbeat(_:)``.
    case heartbeat = 18
    /// See ``WireMessage/vote(_:)``.
    case vote = 32
    /// See ``WireMessage/voteReply(_:)``.
    case voteReply = 33
    /// See ``WireMessage/preVote(_:)``.
    case preVote = 34
    /// See ``WireMessage/preVoteReply(_:)``.
    case preVoteReply = 35
    /// See ``WireMessage/transfer(_:)``.
    case transfer = 36
    /// See ``WireMessage/transferReply(_:)``.
    case transferReply = 37
    /// See ``WireMessage/readIndex(_:)``.
    case readIndex = 48
    /// See ``WireMessage/readIndexReply(_:)``.
    case readIndexReply = 49
    /// See ``WireMessage/snapshotPiece(_:)``.
    case snapshotPiece = 64
    /// See ``WireMessage/snapshotProgress(_:)``.
    case snapshotProgress = 65
    /// See ``WireMessage/snapshotReply(_:)``.
    case snapshotReply = 66
    /// A ``WireMessage/appendReply(_:)`` with the member's status.
    case appendReplyWithStatus = 19
    /// See ``WireMessage/call(_:_:)``.
    case call = 98
    /// See ``WireMessage/callReply(_:)``.
    case callReply = 99
    /// A ``WireMessage/appendReply(_:)`` with the member's status and the room on its disk.
    case appendReplyWithRoom = 20
  }
}
